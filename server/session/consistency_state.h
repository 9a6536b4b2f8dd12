// SPDX-License-Identifier: BSD-3-Clause
//
// The consistency that a connection, a transaction and a request have asked for. server/request/consistency_gate.h acts on it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "conf/settings/consistency_level.h"
#include "protocol/base/bytes.h"
#include "replication/voters.h"

namespace keel {

// CONSISTENCY [level] [AFTER token] [MAXAGE ms] [TIMEOUT ms], as the client sent it.
struct ConsistencyPrefix {
    std::optional<ConsistencyLevel> level;
    std::optional<Bytes> token;
    std::optional<std::int32_t> max_age_ms;
    std::int32_t timeout_ms = 0;  // 0: not given
    std::size_t size = 1;         // arguments before the command
};

struct ConsistencyDemand {
    ConsistencyLevel level = ConsistencyLevel::eventual;
    std::int32_t timeout_ms = 0;  // 0: the connection's, or `consistency-timeout`
    std::optional<std::int32_t> max_age_ms;
    std::optional<repl::LogEnd> after;  // {0, 0}: the token names other shards only
    std::size_t after_shard = 0;        // SessionReads::shard_digest() of `after`; 0 after a merge of several shards

    // A transaction has the strictest demand of its commands, and their longest timeout.
    void merge(const ConsistencyDemand& other) {
        level = std::max(level, other.level);
        timeout_ms = std::max(timeout_ms, other.timeout_ms);
        if (other.max_age_ms) max_age_ms = std::min(max_age_ms.value_or(*other.max_age_ms), *other.max_age_ms);
        if (other.after) after_shard = !after || after_shard == other.after_shard ? other.after_shard : 0;
        after = std::max(after, other.after);
    }
    [[nodiscard]] bool is_session_read() const { return after || max_age_ms; }
};

struct ConsistencyState {
    // Of the connection, until RESET.
    std::optional<ConsistencyLevel> level;  // none: the user's
    std::int32_t timeout_ms = 0;

    // Of the request that is running or blocked.
    const ConsistencyPrefix* prefix = nullptr;                // only while it is dispatched
    ConsistencyLevel min_level = ConsistencyLevel::eventual;  // that its namespaces require
    ConsistencyLevel request_level = ConsistencyLevel::eventual;
    std::int32_t request_timeout_ms = 0;
    std::uint64_t reply_at = 0;         // Session::output_end() before its reply
    std::uint64_t stream_position = 0;  // CommandStream::position() before it ran
    std::int64_t arrived_us = 0;        // of a request that waits for AFTER or MAXAGE; 0: none does
};

}  // namespace keel
