// SPDX-License-Identifier: BSD-3-Clause
//
// A place in the replication stream. The stream is what commands did, as one sequence of bytes.
#pragma once

#include <cstdint>
#include <string>

namespace keel::repl {

// Names one state of the data: the one after `offset` bytes of the history `id`.
struct Position {
    std::string id;  // 40 hexadecimal digits
    std::uint64_t offset = 0;
    bool operator==(const Position&) const = default;
};

struct Address {
    std::string host;
    std::int32_t port = 0;
    [[nodiscard]] bool is_loopback() const { return host.starts_with("127.") || host == "::1"; }
    bool operator==(const Address&) const = default;
};

}  // namespace keel::repl
