// SPDX-License-Identifier: BSD-3-Clause
//
// The table keel_fence, in SQL that both SQLite and PostgreSQL accept. SQLite numbers parameters in the order of their
// first use, whatever their names.
#pragma once

#include "tools/store/config.h"

namespace keel::connector::fence_table {

inline constexpr char kCreate[] = R"(CREATE TABLE IF NOT EXISTS keel_fence (
    store text NOT NULL,
    shard text NOT NULL,
    token text NOT NULL,
    batch bigint NOT NULL,
    state text NOT NULL,
    PRIMARY KEY (store, shard)
))";
inline constexpr char kRead[] = "SELECT token, state FROM keel_fence WHERE store = $1 AND shard = $2";
inline constexpr char kAdd[] =
    "INSERT INTO keel_fence (store, shard, token, batch, state) VALUES ($1, $2, '', 0, '') "
    "ON CONFLICT (store, shard) DO NOTHING";
inline constexpr char kClaim[] =
    "UPDATE keel_fence SET token = $1, batch = 0 WHERE store = $2 AND shard = $3 AND token = $4";
inline constexpr char kAdvance[] =
    "UPDATE keel_fence SET batch = $1, state = $2 WHERE store = $3 AND shard = $4 AND token = $5 AND batch < $1";

[[nodiscard]] inline Error unusable(const StoreConfig& store, const Error& cause) {
    return store.place.error(
        fmt::format("cannot create or use the table keel_fence: {}; see keel-store --print-sql", cause.text()));
}

}  // namespace keel::connector::fence_table
