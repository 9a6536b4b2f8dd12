// SPDX-License-Identifier: BSD-3-Clause
//
// How far the stream of one epoch has been acknowledged by a majority of the voters, or must be before a reply may leave.
#pragma once

#include <cstdint>

namespace keel::repl {

struct Watermark {
    std::uint64_t epoch = 0;   // 0: this server leads none
    std::uint64_t memory = 0;  // replication offsets
    std::uint64_t disk = 0;

    // An epoch that has ended never covers anything again.
    [[nodiscard]] bool covers(const Watermark& needed) const {
        return epoch != 0 && epoch == needed.epoch && memory >= needed.memory && disk >= needed.disk;
    }
    bool operator==(const Watermark&) const = default;
};

}  // namespace keel::repl
