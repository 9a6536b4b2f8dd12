// SPDX-License-Identifier: BSD-3-Clause
#include "server/search/search_service.h"

#include "conf/settings/memory.h"
#include "conf/settings/observation.h"
#include "conf/settings/replication.h"
#include "conf/settings/search.h"
#include "datatypes/command/context.h"
#include "datatypes/search/index/catalog.h"
#include "datatypes/search/indexed_keys.h"
#include "datatypes/search/migration/module_data.h"
#include "datatypes/search/saved_definitions.h"
#include "datatypes/search/saved_indexes.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "protocol/base/memory_use.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "server/audit/audit_log.h"
#include "server/core/loading.h"
#include "server/core/own_writes.h"
#include "server/core/role.h"
#include "server/core/scheduler.h"
#include "server/memory/limit.h"
#include "server/memory/memory_guard.h"
#include "server/metrics/metric_sink.h"
#include "server/replication/replicator.h"
#include "server/search/definition_sync.h"
#include "server/session/session.h"
#include "server/storage/snapshots.h"

namespace keel {

SearchService::SearchService(Dependencies deps)
    : Service(deps.services, Order::search),
      deps_(std::move(deps)),
      catalog_(std::make_unique<search::Catalog>(deps_.keyspace, deps_.lazy_free)),
      shared_(std::make_unique<search::SharedDefinitions>(deps_.keyspace)),
      saved_(std::make_unique<search::SavedDefinitions>(deps_.keyspace)),
      module_data_(std::make_unique<search::ModuleData>(deps_.keyspace)),
      pacer_(deps_.clock, deps_.keyspace.background_time, deps_.settings.debug.slice_delay_us) {
    set_enabled(false);
    catalog_->on_create = [this] { set_enabled(true); };
    catalog_->on_backlog = [this] { pace_writers(); };
    catalog_->memory_state = [this] { return memory_state(); };
    catalog_->margin_state = [this] { return margin_state(); };
    catalog_->free_bytes = [this] { return free_bytes(); };
    catalog_->is_out_of_memory = [this] { return deps_.guard.is_overdrawn(); };
    catalog_->on_suspend = [](const search::Index& index) {
        log_warning("The search index {} does not fit in memory-limit. It will scan its keys again when there is room",
                    user_data(keel::quoted(index.definition().name)));
    };
    catalog_->is_starting = [this] { return deps_.loading.is_startup(); };
    catalog_->cursors.user_of = [](const Context& cx) { return session_of(cx).user_name(); };
    catalog_->cursors.watch_reply = [](const Context& cx) {
        Session& session = session_of(cx);
        return session.holds_reply ? session.unconfirmed.watch_next() : nullptr;
    };
}

SearchService::~SearchService() = default;

void SearchService::join_cluster(const ClusterDependencies& deps, FanoutService& fanout) {
    sync_ = std::make_unique<DefinitionSync>(deps, fanout, *shared_);
}

std::uint64_t SearchService::data_bytes() const { return catalog_->data_bytes(); }
std::uint64_t SearchService::pool_bytes() const { return catalog_->uncounted_bytes(); }
std::size_t SearchService::unsupported_count() const { return catalog_->unsupported().all().size(); }
void SearchService::reset_counters() { catalog_->counters = {}; }

std::size_t SearchService::count_lacking_memory() const {
    const bool is_exhausted = memory_state() == search::MemoryState::exhausted;
    return static_cast<std::size_t>(std::ranges::count_if(catalog_->all(), [&](const auto& index) {
        return index->refresh().awaits_memory() || (is_exhausted && (index->is_scanning() || index->awaits_room()));
    }));
}

void SearchService::report(MetricSink& out) const {
    const search::Catalog::Totals totals = catalog_->totals();
    out.field("search_number_of_indexes", totals.indexes);
    out.field("search_documents", totals.documents);
    out.field("search_used_memory_indexes", totals.memory_bytes);
    out.field("search_building_indexes", totals.scanning_indexes);
    out.field("search_pending_keys", totals.pending_keys);
    out.field("search_pending_vectors", totals.pending_vectors);
    out.field("search_indexing_failures", totals.failures);
    out.field("search_total_queries", catalog_->counters.queries);
    out.field("search_query_timeouts", catalog_->counters.timeouts);
    out.field("search_query_restarts", catalog_->counters.restarts);
    out.field("search_unsupported_indexes", unsupported_count());
    out.field("search_overlay_queries", catalog_->counters.overlay_queries);
    out.field("search_skipped_commands", catalog_->counters.skipped_commands);
    if (sync_ != nullptr) sync_->report(out);
}

// ---- Builds

search::MemoryState SearchService::memory_state() const {
    // Eviction stops at the limit. Without a margin, a build would pause after each document.
    constexpr std::uint64_t kMarginBytes = std::uint64_t{128} * 1024;
    const Evictor& evictor = deps_.memory_limit.evictor();
    if (deps_.role.is_replica && deps_.settings.replication.ignore_maxmemory)
        return allocatable_bytes() == 0 ? search::MemoryState::exhausted : search::MemoryState::available;
    if (!evictor.over_limit()) return search::MemoryState::available;
    if (has_eviction_failed_) return search::MemoryState::exhausted;
    return evictor.excess_bytes() < kMarginBytes ? search::MemoryState::available : search::MemoryState::being_freed;
}

search::MemoryState SearchService::margin_state() const {
    const search::MemoryState state = memory_state();
    if (state == search::MemoryState::available) return state;
    const Evictor& evictor = deps_.memory_limit.evictor();
    const std::uint64_t margin = search::Catalog::margin_bytes(deps_.settings.memory.max_bytes);
    const bool is_in_margin = evictor.over_limit() && evictor.excess_bytes() < margin && allocatable_bytes() != 0;
    return is_in_margin ? search::MemoryState::available : state;
}

std::size_t SearchService::free_bytes() const {
    const bool is_limited =
        deps_.settings.memory.max_bytes != 0 && !(deps_.role.is_replica && deps_.settings.replication.ignore_maxmemory);
    const std::uint64_t bytes = std::min<std::uint64_t>(allocatable_bytes(), INT64_MAX / 4);
    return is_limited ? std::min(bytes, deps_.memory_limit.evictor().free_bytes()) : bytes;
}

// A replica's writes come from its primary, and never wait here.
void SearchService::pace_writers() {
    const std::uint64_t maxmemory = deps_.settings.memory.max_bytes;
    const bool is_long = maxmemory != 0 && catalog_->delays_writers(0, maxmemory);  // which saves counting the data
    deps_.memory_limit.set_awaits_indexes(
        is_long && catalog_->delays_writers(deps_.memory_limit.evictor().free_bytes(), maxmemory));
}

bool SearchService::cannot_evict() const {
    const Evictor& evictor = deps_.memory_limit.evictor();
    const bool is_eviction_paused = evictor.may_evict() && !deps_.own_writes.allows(OwnWrite::eviction);
    return evictor.over_limit() && deps_.memory_limit.exceeded() && !deps_.memory_limit.is_evicting() &&
           !is_eviction_paused && !evictor.waits_for_background();
}

// Returns whether it has written something.
bool SearchService::announce_unbuilt_fields() {
    if (!catalog_->has_unannounced() || !deps_.own_writes.allows(OwnWrite::ordinary)) return false;
    // A promoted replica has built its fields without a limit.
    const Evictor& evictor = deps_.memory_limit.evictor();
    if (evictor.over_limit() &&
        evictor.excess_bytes() > search::Catalog::margin_bytes(deps_.settings.memory.max_bytes)) {
        if (!cannot_evict()) return false;
        catalog_->abandon_unconfirmed();
    }
    const std::vector<std::shared_ptr<search::Index>> indexes = catalog_->take_unannounced();
    for (const std::shared_ptr<search::Index>& index : indexes) {
        const OwnWriteScope scope{deps_.own_writes, OwnWrite::ordinary};
        deps_.effects.count(1);
        deps_.effects.replicate_as(0, {"PING", search::unbuilt_fields_record(*index)});
    }
    return !indexes.empty();
}

bool SearchService::work() {
    if (deps_.loading.active()) return false;
    if (!catalog_->has_work()) return announce_unbuilt_fields();
    has_eviction_failed_ = cannot_evict();
    pacer_.run([this] {
        const search::Progress progress = catalog_->step();
        is_waiting_ = progress == search::Progress::waiting;
        return progress == search::Progress::working;
    });
    if (!catalog_->has_work()) {
        has_eviction_failed_ = false;
        deps_.wake_queries();
    }
    return announce_unbuilt_fields();
}

std::int64_t SearchService::next_work_us(std::int64_t now_us) const {
    constexpr std::int64_t kPollUs = 1000;
    if (!catalog_->has_work() || deps_.loading.active()) return kNeverUs;
    if (!is_waiting_) return pacer_.next_us();
    return has_eviction_failed_ ? kNeverUs : now_us + kPollUs;  // requests and periodic tasks also wake the loop
}

// ---- Periodic checks

void SearchService::cron() {
    constexpr std::int64_t kIntervalUs = 500'000;
    constexpr std::int64_t kSliceUs = 1000;
    set_enabled(!catalog_->is_empty() || catalog_->has_work() || pool_bytes() != 0);
    if (deps_.role.is_replica || deps_.loading.active()) primary_since_ms_ = deps_.keyspace.now();
    if (sync_ != nullptr) sync_->cron(deps_.own_writes.allows(OwnWrite::ordinary));
    if (catalog_->is_empty() || deps_.loading.active()) return;
    const std::int64_t now_us = deps_.clock.steady_us();
    catalog_->cursors.close_expired(now_us);
    if (now_us < next_check_us_) return;
    warn_of_replicas();
    const bool is_limited = deps_.settings.memory.max_bytes != 0;
    catalog_->start_fitting_builds(is_limited ? deps_.memory_limit.evictor().free_bytes() : SIZE_MAX,
                                   deps_.settings.search.rebuilds_vectors);
    for (const std::shared_ptr<search::Index>& index : catalog_->all()) {
        drop_if_idle(*index);
        if (index->is_dropped() && deps_.clock.steady_us() - now_us > kSliceUs) return;
    }
    next_check_us_ = now_us + kIntervalUs;
}

void SearchService::drop_if_idle(search::Index& index) {
    const search::Definition& definition = index.definition();
    const std::int64_t idle_ms = deps_.keyspace.now() - std::max(index.last_used_ms, primary_since_ms_);
    if (definition.idle_seconds == 0 || idle_ms / 1000 < definition.idle_seconds) return;
    const auto keep = [&](Bytes cause) {
        log_warning("The temporary index {} is kept for another idle period: {}",
                    user_data(keel::quoted(definition.name)), cause);
        index.last_used_ms = deps_.keyspace.now();
    };
    if (!deps_.own_writes.allows(OwnWrite::ordinary) || deps_.snapshots.refuses_writes() ||
        deps_.audit.refuses_writes())
        return keep("writes are refused or paused, so clients may be unable to use it");
    if (sync_ != nullptr || !deps_.own_writes.allows(OwnWrite::index_drop)) return;
    const bool deletes = search::check_deletable(deps_.keyspace, index, deps_.settings).has_value();
    if (const Status fits = deletes ? search::check_deletion_fits(index) : Status{}; !fits)
        return keep(fits.error().text());
    const Result<std::vector<std::string>> documents =
        deletes ? search::list_documents(deps_.keyspace, index) : std::vector<std::string>{};
    if (!documents) return keep(documents.error().text());
    log_notice("Dropping the temporary index {} of database {} and deleting {} documents: it was not used for {} s",
               user_data(keel::quoted(definition.name)), index.db().index(), documents->size(),
               definition.idle_seconds);
    KEEL_CHECK(!deps_.loading.active() && !deps_.role.is_replica);  // invariants 1 and 3
    const OwnWriteScope scope{deps_.own_writes, OwnWrite::index_drop};
    search::drop_index(deps_.keyspace, deps_.effects, index);
    search::delete_documents(deps_.keyspace.db(index.db().index()), deps_.effects, *documents, /*by_slot=*/false);
}

void SearchService::warn_of_replicas() {
    const std::vector<std::uint64_t> warned = std::exchange(warned_replicas_, {});
    for (const repl::Replica* const replica : deps_.replicator.node().replicas().all()) {
        if (replica->release >= Release::v0_2 || !replica->is_online() || replica->wants_only_snapshot) continue;
        warned_replicas_.push_back(replica->session);
        if (std::ranges::count(warned, replica->session) != 0) continue;
        log_warning(
            "Replica {} cannot load this server's search indexes, so a failover to it can lose them. Replace it with "
            "this "
            "release of keel",
            replica->name());
    }
}

}  // namespace keel
