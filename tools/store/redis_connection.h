// SPDX-License-Identifier: BSD-3-Clause
//
// What loading from and saving to a server of the Redis protocol share.
#pragma once

#include "tools/store/config.h"

namespace keel::connector {

// The fence is the hash keel:fence:STORE:SHARD. No store loads or saves such a key, whatever its prefix and mode.
inline constexpr Bytes kFenceKeyPrefix = "keel:fence:";
inline constexpr Bytes kReservedKey = "keys that start with keel:fence: are reserved";

[[nodiscard]] inline Result<std::unique_ptr<client::Connection>> connect_redis(const StoreConfig& store,
                                                                               std::int64_t timeout_ms) {
    KEEL_TRY(auto connection, store.place.locate(store.redis.connect(timeout_ms)));
    const auto greeting =
        store.redis_db == 0 ? client::Command{"PING"} : client::Command{"SELECT", std::to_string(store.redis_db)};
    KEEL_TRY(const ReplyValue reply, store.place.locate(connection->send(greeting)));
    if (reply.is_error()) return store.place.error(reply.text);
    return connection;
}

}  // namespace keel::connector
