// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/partial_flushes.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/namespace_lines.h"
#include "conf/settings/memory.h"
#include "conf/settings/observation.h"
#include "conf/settings/stores.h"
#include "datatypes/keyspace/namespace.h"
#include "datatypes/keyspace/pool_room.h"
#include "datatypes/search/flushed_definitions.h"
#include "replication/flush_marks.h"
#include "server/cluster/cluster_node.h"
#include "server/namespaces/flush_sweep.h"
#include "server/request/consistency_prefix.h"
#include "server/server.h"
#include "server/stores/delete_marker.h"

namespace keel {

namespace {

// Deleting this many keys takes about as long as a slice.
constexpr std::size_t kMaxKeysFlushedAtOnce = 1024;
constexpr std::int64_t kSweepRetryUs = 1000;
// A readmitted request waits behind other clients, and for its user's ceiling. If it is refused, it never returns.
constexpr std::int64_t kSweepKeptUs = 1'000'000;

bool survives_flush(const Keyspace& keyspace, int db, Bytes key) {
    const Namespace* const space = keyspace.named_namespace(db, key);
    return space != nullptr && space->settings().survives_flush;
}

std::string beginning_of_flush(int db) { return fmt::format("{}{}", repl::kFlushBegins, db); }

}  // namespace

PartialFlushes::PartialFlushes(Server& server) : Service(server.services), server_(server) { set_enabled(false); }

PartialFlushes::~PartialFlushes() = default;

// The markers of a backing store's pending writes stay with their keys.
std::unique_ptr<FlushSweep> PartialFlushes::make_sweep(Database& db) const {
    const auto keeps_key = [&keyspace = server_.keyspace, index = db.index()](Bytes key) {
        return survives_flush(keyspace, index, key) ||
               (stores::has_marker_prefix(key) &&
                survives_flush(keyspace, index, stores::key_of_marker(key).value_or(key)));
    };
    return std::make_unique<FlushSweep>(server_.keyspace, db, server_.effects, keeps_key);
}

std::vector<std::string> PartialFlushes::kept_namespaces() const {
    std::vector<std::string> lines;
    for (const NamespaceSettings& space : server_.settings.namespaces.all) {
        if (space.survives_flush)
            lines.push_back(namespace_line({.prefix = space.prefix, .db = space.db, .feed_key = space.feed_key}));
    }
    return lines;
}

// As for any flush: an import could otherwise complete with keys that its source deletes a moment later.
void PartialFlushes::abort_slot_migrations() const {
    if (server_.cluster == nullptr) return;
    cluster::SlotSet slots;
    for (unsigned slot = 0; slot < kSlotCount; ++slot) slots.set(slot);
    server_.cluster->transfers().migrations().on_flush(slots);
}

// ---- Admission

bool PartialFlushes::has_level(const Session& session) const {
    const ConsistencyPrefix* const prefix = session.consistency.prefix;
    const ConsistencyLevel own = server_.consistency.default_level(session);
    const ConsistencyLevel asked = prefix == nullptr ? own : prefix->level.value_or(own);
    return std::max(asked, session.consistency.min_level) != ConsistencyLevel::eventual;
}

bool PartialFlushes::may_sweep(int db) const {
    const NamespaceList& spaces = server_.settings.namespaces;
    const auto is_durable = [db](const NamespaceSettings& space) {
        return space.db == db && !space.survives_flush && space.is_durable();
    };
    const auto saves_flushed_keys = [&](const StoreSettings& store) {
        return store.db == db && store.mode != StoreMode::read_through &&
               !survives_flush(server_.keyspace, db, store.prefix);
    };
    return std::ranges::none_of(spaces.all, is_durable) &&
           std::ranges::none_of(server_.settings.stores.all, saves_flushed_keys) && (db != 0 || !server_.shares_keys);
}

bool PartialFlushes::may_write() const { return server_.own_writes.allows(OwnWrite::ordinary); }

Result<Ran> PartialFlushes::admit(Session& session, const Call& call) {
    if (session.deny_blocking || session.is_obeyed || session.in_transaction()) return Ran::done;
    const std::optional<FlushOptions> options = parse_flush(call.words);
    if (!options || options->is_forced || has_level(session) || !may_write()) return Ran::done;
    std::erase_if(swept_, [this](const auto& one) {
        const Session* const owner = server_.clients.find(one.first);
        return owner == nullptr || owner->commands != one.second;
    });
    if (swept_.contains(session.id)) return Ran::done;  // invariant 3
    std::vector<int> large;
    for (int db = 0; db < server_.keyspace.count(); ++db) {
        if (db != session.db_index && !call.command->is(Flag::all_dbs)) continue;
        if (!may_sweep(db)) return Ran::done;
        if (has_kept_namespace(server_.settings.namespaces, db) &&
            server_.keyspace.db(db).size() > kMaxKeysFlushedAtOnce)
            large.push_back(db);
    }
    const auto is_swept = [this](int db) { return jobs_.contains(db) && !jobs_.at(db).is_running; };
    if (std::ranges::all_of(large, is_swept)) return Ran::done;

    abort_slot_migrations();
    kept_ = kept_namespaces();
    const int flushed = call.command->is(Flag::all_dbs) ? -1 : session.db_index;
    // A backup must not take a half-swept database for the state before a flush.
    if (!jobs_.contains(flushed) || !jobs_.at(flushed).is_running)
        unmarked_db_ = unmarked_db_.value_or(flushed) == flushed ? flushed : -1;
    for (const int db : large) {
        Job& job = jobs_[db];
        if (job.sweep == nullptr) job.sweep = make_sweep(server_.keyspace.db(db));
        job.is_lazy = options->is_lazy.value_or(server_.settings.memory.lazy_user_flush);
        job.is_running = true;
        job.expires_us = kNeverUs;
    }
    set_enabled(true);
    waiting_.push_back(session.id);
    server_.waiters.defer(session, WaitReason::precomputation);
    return Ran::parked;
}

// ---- The handler

bool PartialFlushes::is_empty(const Database& db) const {
    return db.size() == 0 && !search::has_definitions_in(server_.keyspace, db);
}

namespace {

// A flush that has not been swept in slices keeps the records of all its keys until the command ends.
bool fits_at_once(const Server& server, const Database& db) {
    constexpr std::uint64_t kBytesPerKey = 160;
    if (db.size() <= kMaxKeysFlushedAtOnce || server.role.is_applying || server.loading.active()) return true;
    const std::uint64_t copies = server.effects.heard() ? 4 : 1;
    std::uint64_t bytes = 0;
    db.each(KeyScope::stored, [&](const Entry& entry) {
        if (!survives_flush(server.keyspace, db.index(), entry.key()))
            bytes += kBytesPerKey + copies * entry.key().size();
    });
    return bytes <= PoolRoom::free_bytes_for_write();
}

}  // namespace

Status PartialFlushes::check_partial_flush(const Database& db) {
    const auto job = jobs_.find(db.index());
    if ((job == jobs_.end() || job->second.is_running) && !fits_at_once(server_, db))
        return Error{
            "OOM Flushing these keys in one step does not fit in 'memory-limit'. Delete them with SCAN and UNLINK"};
    if (server_.replicator.older_voter(Release::v0_2) == nullptr) return {};
    if (search::FlushedDefinitions{server_.keyspace, db, server_.settings.namespaces}.empty()) return {};
    return Error{"ERR Upgrade all voters first: one of them cannot drop the search indexes that this flush covers"};
}

void PartialFlushes::flush_partly(Context& cx, Database& db, bool lazily) {
    abort_slot_migrations();
    const bool has_begun = std::ranges::any_of(swept_, [&](const auto& one) {
        const Session* const owner = server_.clients.find(one.first);
        return owner == cx.caller && owner->commands == one.second + 1;  // it counts the running one
    });
    cx.effects.replicate_as(db.index(),
                            {"PING", has_begun ? std::string{repl::kFlushEnds} : beginning_of_flush(db.index())});
    search::FlushedDefinitions definitions{server_.keyspace, db, server_.settings.namespaces};
    if (server_.cluster == nullptr) {
        definitions.drop(cx.effects);
    } else if (const cluster::ThisNode& node = server_.cluster->rules();
               node.is_up() && !node.is_silent() && node.nodes().self().slot_count != 0) {
        // Any other node may be a replaced primary or a copy.
        definitions.drop_in_cluster(cx.effects, /*has_all_slots=*/node.nodes().self().slot_count == kSlotCount);
    }
    const auto found = jobs_.find(db.index());
    if (found == jobs_.end() || found->second.is_running) return make_sweep(db)->finish(lazily);
    Job& job = found->second;
    job.sweep->finish(lazily);
    if (job.expected_requests != 0 && --job.expected_requests == 0) job.expires_us = 0;
}

// ---- Slices

void PartialFlushes::apply_settings() {
    if (!jobs_.empty() && kept_ != kept_namespaces()) cancel();  // invariant 2
}

bool PartialFlushes::work() {
    std::erase_if(jobs_, [this](const auto& one) { return server_.clock.steady_us() >= one.second.expires_us; });
    if (jobs_.empty()) set_enabled(false);
    if (std::ranges::none_of(jobs_, [](const auto& one) { return one.second.is_running; })) return false;
    if (!may_write() || !std::ranges::all_of(jobs_, [this](const auto& one) { return may_sweep(one.first); })) {
        cancel();  // invariant 1
        return true;
    }
    if (server_.clock.steady_us() < next_slice_us_ && !has_release()) return false;
    if (!run_slice()) return true;
    std::erase_if(waiting_, [this](std::uint64_t id) { return server_.clients.find(id) == nullptr; });
    for (const std::uint64_t id : waiting_) swept_[id] = server_.clients.find(id)->commands;
    for (auto& [db, job] : jobs_) {
        job.is_running = false;
        job.expected_requests = waiting_.size();
        job.expires_us = waiting_.empty() ? 0 : server_.clock.steady_us() + kSweepKeptUs;
    }
    readmit_all();
    return true;
}

bool PartialFlushes::run_slice() {
    const std::int64_t started_us = server_.clock.steady_us();
    const std::int64_t delay_us = server_.settings.debug.slice_delay_us;
    next_slice_us_ = started_us + std::max(kSweepRetryUs, delay_us);
    seen_releases_.reset();
    if (server_.migrations.has_locks()) return false;
    server_.dispatcher.drain_effects();
    for (auto& [db, job] : jobs_) job.sweep->observe();
    if (const std::optional<int> db = std::exchange(unmarked_db_, std::nullopt)) {
        const OwnWriteScope scope{server_.own_writes, OwnWrite::ordinary};
        server_.effects.replicate_as(jobs_.begin()->first, {"PING", beginning_of_flush(*db)});
    }

    const std::int64_t end_us =
        delay_us != 0 ? started_us : started_us + server_.keyspace.background_time.grant(slices::kPartialFlushUs);
    for (auto& [db, job] : jobs_) {
        for (auto progress = FlushSweep::Progress::working; job.is_running && progress != FlushSweep::Progress::done;) {
            {
                const OwnWriteScope scope{server_.own_writes, OwnWrite::ordinary};
                progress = job.sweep->step(job.is_lazy);
            }
            if (progress == FlushSweep::Progress::waiting) {
                seen_releases_ = server_.keyspace.views.releases;
                return false;
            }
            if (progress == FlushSweep::Progress::working && server_.clock.steady_us() >= end_us) {
                next_slice_us_ = started_us + delay_us;
                return false;
            }
        }
    }
    return true;
}

bool PartialFlushes::has_release() const {
    return seen_releases_ && *seen_releases_ != server_.keyspace.views.releases;
}

std::int64_t PartialFlushes::next_work_us(std::int64_t now_us) const {
    if (has_release()) return now_us;
    std::int64_t next_us = kNeverUs;
    for (const auto& [db, job] : jobs_) next_us = std::min(next_us, job.is_running ? next_slice_us_ : job.expires_us);
    return std::max(now_us, next_us);
}

void PartialFlushes::readmit_all() {
    for (const std::uint64_t id : std::exchange(waiting_, {})) server_.waiters.readmit(id);
}

// The requests pass the admission checks again, which refuse them, delay them or start another sweep.
void PartialFlushes::cancel() {
    jobs_.clear();
    unmarked_db_.reset();
    seen_releases_.reset();
    readmit_all();
}

}  // namespace keel
