// SPDX-License-Identifier: BSD-3-Clause
//
// The messages of VERIFY. Numbers are hexadecimal, and lists are separated by commas.
//
//     Query, in the replication stream:
//         PING "keel1 verify <kind> <round> <primary> <replicas> <salt> <prefix bits> <prefixes>"
//     Answer, from a replica:
//         REPLCONF keel-verify "<round> scanning"
//         REPLCONF keel-verify "<round> done <Summary::encode()>"
//
// Servers are named by their run ids.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::repl::verify {

// REPLCONF capa. It names the version of the messages and of the digests.
inline constexpr Bytes kCapability = "keel-verify1";
// The number of differing keys that a check lists and repairs for one replica.
inline constexpr std::size_t kMaxKeys = 1000;

// The keys whose name hash begins with one of the prefixes. By default, all keys.
struct Ranges {
    static constexpr unsigned kMaxBits = 60;

    unsigned bits = 0;
    std::vector<std::uint64_t> prefixes{0};  // ascending; at most kMaxKeys
};

struct Query {
    enum class Kind : std::uint8_t {
        sums,    // split the ranges, and sum the digests in each part
        keys,    // list the keys of the ranges with their digests
        cancel,  // stop scanning
        resync,  // request a full resynchronization
    };

    Kind kind = Kind::sums;
    std::uint64_t round = 0;  // unique within the primary's process
    std::string primary{};
    std::vector<std::string> replicas{};
    std::uint64_t salt = 0;
    Ranges ranges{};

    // What follows "verify " in the record.
    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<Query> parse(Bytes text);
};

struct Answer {
    std::uint64_t round = 0;
    std::optional<Bytes> summary{};  // none: the replica is still scanning

    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<Answer> parse(Bytes text);
};

}  // namespace keel::repl::verify
