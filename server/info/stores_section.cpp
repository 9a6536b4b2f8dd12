// SPDX-License-Identifier: BSD-3-Clause
//
// INFO stores
#include "server/info/sections.h"
#include "server/server.h"
#include "server/stores/backing_stores.h"

namespace keel::info {

void backing_stores(const Server& server, MetricSink& out) {
    if (!server.stores) return;
    for (const stores::Store& store : server.stores->all()) {
        const Labels labels{{"store", store.settings.name}};
        std::string line = store.is_down() ? "breaker=open" : "breaker=closed";
        out.sample("keel_store_breaker_open", labels, store.is_down());
        const auto add = [&](Bytes name, MetricId id, std::uint64_t value) {
            line += fmt::format(",{}={}", name, value);
            out.sample(id, labels, value);
        };
        add("connectors", "keel_store_connectors", store.connectors.size());
        add("queued", "keel_store_queued_loads", store.loads.size());
        add("absent_keys", "keel_store_absent_keys", store.cache.absent_count());
        add("hits", "keel_store_hits_total", store.counters.hits);
        add("absent_hits", "keel_store_absent_hits_total", store.counters.absent_hits);
        add("misses", "keel_store_misses_total", store.counters.misses);
        add("coalesced", "keel_store_coalesced_total", store.loads.counters.coalesced);
        add("loads", "keel_store_loads_total", store.loads.counters.answers);
        add("load_usec", "keel_store_load_seconds_total", store.loads.counters.answer_us);
        add("stale_reads", "keel_store_stale_reads_total", store.counters.stale_reads);
        add("errors", "keel_store_errors_total", store.loads.counters.errors);
        add("invalidations", "keel_store_invalidations_total", store.counters.invalidations);
        if (store.writes) {
            const stores::StoreWriter& writer = store.writes->writer;
            const auto& writes = writer.pending().all();
            const std::int64_t oldest_us = writes.empty() ? 0 : server.clock.steady_us() - writes.front().since_us;
            line += fmt::format(",fence={}", store.writes->lifecycle.fence_name());
            out.sample("keel_store_fence_held", labels, writer.has_fence());
            out.sample("keel_store_fence_refused", labels, store.is_fenced());
            add("pending", "keel_store_pending_keys", writer.pending().key_count());
            out.sample("keel_store_max_pending_keys", labels, store.settings.max_pending);
            add("failed", "keel_store_failed_keys", writer.pending().rejections().size());
            add("oldest_pending_ms", "keel_store_oldest_pending_seconds", static_cast<std::uint64_t>(oldest_us / 1000));
            add("saved", "keel_store_saved_keys_total", writer.counters.saved);
            add("batches", "keel_store_batches_total", writer.counters.batches);
            add("save_errors", "keel_store_save_errors_total", writer.counters.errors);
        }
        out.line(fmt::format("store_{}", store.settings.name), "{}", line);
    }
}

}  // namespace keel::info
