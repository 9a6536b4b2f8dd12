// SPDX-License-Identifier: BSD-3-Clause
//
// The metrics of backing stores.
#pragma once

#include "server/metrics/metric.h"

namespace keel::catalog {

inline constexpr Metric kStores[] = {
    describe("One line per store, with the numbers below"),
    info_only("store_<name>"),
    describe("`breaker`: `open` (1) while the database is considered down, else `closed`"),
    series(MetricKind::gauge, "keel_store_breaker_open", "store"),
    describe("`connectors`: connections that have asked for jobs; `queued`: keys being loaded; `absent_keys`: keys in "
             "the negative cache"),
    series(MetricKind::gauge, "keel_store_connectors", "store"),
    series(MetricKind::gauge, "keel_store_queued_loads", "store"),
    series(MetricKind::gauge, "keel_store_absent_keys", "store"),
    describe("`hits`, `absent_hits`, `misses`: keys of requests that were fresh, known to have no row, or neither"),
    series(MetricKind::counter, "keel_store_hits_total", "store"),
    series(MetricKind::counter, "keel_store_absent_hits_total", "store"),
    series(MetricKind::counter, "keel_store_misses_total", "store"),
    describe(
        "`coalesced`: misses that joined another's load; `loads`: answered queries; `load_usec`: their total time"),
    series(MetricKind::counter, "keel_store_coalesced_total", "store"),
    series(MetricKind::counter, "keel_store_loads_total", "store"),
    series(MetricKind::counter, "keel_store_load_seconds_total", "store", kMicro),
    describe("`stale_reads`: stale values served; `errors`: failed, rejected and timed-out queries; `invalidations`: "
             "by DEL and STORE INVALIDATE"),
    series(MetricKind::counter, "keel_store_stale_reads_total", "store"),
    series(MetricKind::counter, "keel_store_errors_total", "store"),
    series(MetricKind::counter, "keel_store_invalidations_total", "store"),
    describe("The rest is only for the write modes. `fence`: `held`, `acquiring`, `refused` (STOREFENCED) or `none`"),
    series(MetricKind::gauge, "keel_store_fence_held", "store"),
    series(MetricKind::gauge, "keel_store_fence_refused", "store"),
    describe(
        "`pending`: unsaved keys; `failed`: the rejected ones among them; `oldest_pending_ms`: the age of the first, "
        "at most since the restart or promotion"),
    series(MetricKind::gauge, "keel_store_pending_keys", "store"),
    series(MetricKind::gauge, "keel_store_failed_keys", "store"),
    series(MetricKind::gauge, "keel_store_oldest_pending_seconds", "store", kMilli),
    describe("The store's `max-pending`"),
    series(MetricKind::gauge, "keel_store_max_pending_keys", "store"),
    describe("`saved`: rows written or deleted; `batches`: their transactions; `save_errors`: failed and rejected "
             "batches, and failed fence checks"),
    series(MetricKind::counter, "keel_store_saved_keys_total", "store"),
    series(MetricKind::counter, "keel_store_batches_total", "store"),
    series(MetricKind::counter, "keel_store_save_errors_total", "store"),
};

}  // namespace keel::catalog
