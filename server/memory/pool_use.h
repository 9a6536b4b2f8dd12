// SPDX-License-Identifier: BSD-3-Clause
//
// The allocated memory that is not data, by consumer. `other` is the remainder, so no consumer can be forgotten.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "protocol/base/bytes.h"

namespace keel {

struct PoolUse {
    std::uint64_t connections = 0;     // what clients cost while they are idle
    std::uint64_t client_buffers = 0;  // their input, output, transactions and subscriptions
    std::uint64_t replication = 0;
    std::uint64_t aof = 0;
    std::uint64_t long_reads = 0;  // snapshots, queries and sliced commands, and deleted data that they still read
    std::uint64_t scripts = 0;
    std::uint64_t tracking = 0;
    std::uint64_t features = 0;  // the buffers of the tier, search, sites, traces, SLOWLOG and slot migration
    std::uint64_t other = 0;

    struct Consumer {
        Bytes name;
        std::uint64_t bytes;
    };
    [[nodiscard]] std::array<Consumer, 9> consumers() const {
        return {{{"connections", connections},
                 {"client_buffers", client_buffers},
                 {"replication", replication},
                 {"aof", aof},
                 {"long_reads", long_reads},
                 {"scripts", scripts},
                 {"tracking", tracking},
                 {"features", features},
                 {"other", other}}};
    }
    [[nodiscard]] std::uint64_t total() const {
        std::uint64_t sum = 0;
        for (const Consumer& consumer : consumers()) sum += consumer.bytes;
        return sum;
    }
    [[nodiscard]] Consumer largest() const { return std::ranges::max(consumers(), {}, &Consumer::bytes); }
};

}  // namespace keel
