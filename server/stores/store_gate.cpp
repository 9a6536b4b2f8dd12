// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/store_gate.h"

#include <algorithm>

#include "protocol/resp/errors.h"
#include "server/core/request_tracer.h"
#include "server/replication/replicator.h"
#include "server/stores/delete_marker.h"

namespace keel::stores {

namespace {

constexpr unsigned kMaxRounds = 4;  // for a request whose keys do not fit in the cache together

}  // namespace

bool StoreGate::admits_at_once(const Session& session, const Call& call) {
    const Command& command = *call.command;
    if (command.first_key() != command.last_key() || command.is(Flag::movablekeys) ||
        command.spec().find_database != nullptr)
        return false;
    const Key key{call.words[call.first_key_at], call.first_key_hash};
    Store* const store = keys_.store_of(session.db_index, key.text);
    if (store == nullptr) return !has_marker_prefix(key.text);
    if (!command.is(Flag::readonly) || (!waits_.empty() && waits_.contains(session.id))) return false;
    deps_.keyspace.db(session.db_index).expected.set(call.entry, call.entry_version);
    const KeyState state = store->cache.state_of(key);
    const bool is_behind = store->settings.mode == StoreMode::write_behind;
    if ((state != KeyState::fresh && (state != KeyState::pending || !is_behind)) || store->lacks_fence()) return false;
    if (state == KeyState::pending && store->needs_refresh(key.text)) return false;
    if (deps_.replicator.asks_again()) return false;
    ++store->counters.hits;
    return true;
}

Result<Ran> StoreGate::admit(Session& session, Footprint& footprint) {
    needs_.clear();
    Status status;
    for (const Footprint::Step& step : footprint.steps()) {
        if (!status || !footprint.runs()) break;
        status = keys_.each(step, [this](Store& store, Bytes key, Access access) {
            if (access != Access::invalidate)
                needs_.push_back({&store, key, access, store.state_for_request(key, access)});
        });
    }
    if (status) status = check_writes();
    for (const Need& need : needs_) {
        if (status) status = prepare(session, need);
    }
    if (status && is_loading_for(session)) {
        begin_round(waits_.at(session.id));
        deps_.waiters.defer(session, WaitReason::store_load);
        return Ran::parked;
    }
    for (const Footprint::Step& step : footprint.steps()) {
        if (status && !needs_.empty()) status = keys_.check_fields(step.db, *step.call);
    }
    if (status) return Ran::done;
    end_request(session, false);
    return std::move(status).error();
}

Status StoreGate::check_writes() const {
    const Store* through = nullptr;
    for (const Need& need : needs_) {
        if (!is_write(need.access)) continue;
        if (need.store->settings.mode == StoreMode::write_through) {
            if (through != nullptr && through != need.store) return kTwoWriteThroughStores;
            through = need.store;
        }
        if (need.state == KeyState::pending || need.store->lacks_fence()) continue;
        KEEL_TRY(need.store->writes->writer.check_capacity());
    }
    return {};
}

// Forgets the loads of later requests. Those that still follow look ahead again.
void StoreGate::begin_round(Wait& wait) const {
    if (std::ranges::any_of(wait.awaited, [this](const auto& load) { return load != progress_; })) ++wait.rounds;
    auto earlier = std::exchange(wait.loads, {});
    for (const Need& need : needs_) wait.loads.insert(earlier.extract({need.store, std::string{need.key}}));
}

void StoreGate::end_request(const Session& session, bool runs) {
    const auto wait = waits_.find(session.id);
    for (Store& store : stores_) store.serves_stale = store.admits_writes = false;
    for (const Need& need : needs_) {
        // Before its load, and with that the row, is released.
        if (runs && need.state == KeyState::fresh) need.store->cache.lend(need.key);
        const bool was_miss =
            wait != waits_.end() && wait->second.loads.erase({need.store, std::string{need.key}}) != 0;
        if (!runs) continue;
        if (session.tracker) need.store->note_tracked_read(need.key);
        if (is_write(need.access) && need.state != KeyState::pending) need.store->admits_writes = true;
        if (need.access == Access::overwrite || need.access == Access::migrate) continue;
        Store::Counters& counters = need.store->counters;
        if (need.state == KeyState::stale || need.store->lacks_fence()) {
            need.store->serves_stale = true;
            ++counters.stale_reads;
        } else if (!was_miss) {
            ++(need.state == KeyState::absent ? counters.absent_hits : counters.hits);
        }
    }
    if (wait == waits_.end()) return;
    wait->second.awaited.clear();
    wait->second.started_us = 0;
    wait->second.rounds = 0;
    if (wait->second.loads.empty()) waits_.erase(wait);
}

Status StoreGate::prepare(const Session& session, const Need& need) {
    Store& store = *need.store;
    const Step step = store.step_for(need.key, need.state, need.access);
    if (step != Step::run && step != Step::await_refresh && deps_.loading.active()) return errors::kLoading;  // WATCH
    if (deps_.role.is_replica) return store.check_on_replica(need.state, need.access);
    if (step == Step::run) return {};
    if (step == Step::await_refresh) {
        if (session.deny_blocking || !await_progress(session, need, step)) store.writes->writer.give_up_refreshes();
        return {};
    }
    if (session.deny_blocking) return store.miss_error(true);
    Status status = step == Step::load ? load(session, need) : await_progress(session, need, step);
    if (step == Step::load && session.trace) trace_load(session, need);
    const bool may_be_stale = step == Step::load || (step == Step::await_fence && !store.is_fenced());
    if (may_be_stale && may_run_stale(store.settings.mode, need.state, need.access)) return {};
    return status;
}

StoreGate::Wait& StoreGate::wait_of(const Session& session, std::int64_t now_us) {
    Wait& wait = waits_[session.id];
    if (wait.started_us == 0) wait.started_us = now_us;
    return wait;
}

Status StoreGate::await_progress(const Session& session, const Need& need, Step step) {
    constexpr std::int64_t kSlackUs = 10'000;  // each timeout resumes all of these clients, so they expire in groups
    Store& store = *need.store;
    StoreWriter& writer = store.writes->writer;
    writer.want_fence();
    if (step == Step::await_save || step == Step::await_refresh) {
        KEEL_TRY(writer.expedite(need.key));
    }
    const std::int64_t now_us = deps_.clock.steady_us();
    Wait& wait = wait_of(session, now_us);
    const std::int64_t deadline_us = wait.started_us + std::int64_t{store.settings.timeout_ms} * 1000;
    if (now_us >= deadline_us || writer.is_breaker_open() || store.is_fenced()) return store.wait_error(step);
    wait.rounds = 0;  // the save may drop a key that this request has loaded
    if (!progress_) progress_ = std::make_shared<KeyLoad>();
    wait.awaited.push_back(progress_);
    next_timeout_us_ = std::min(next_timeout_us_, deadline_us + kSlackUs);
    return {};
}

// Adds the key's load to what the client awaits, unless that has failed.
Status StoreGate::load(const Session& session, const Need& need) {
    Store& store = *need.store;
    const std::int64_t now_us = deps_.clock.steady_us();
    Wait& wait = wait_of(session, now_us);
    std::shared_ptr<const KeyLoad>& held = wait.loads[{&store, std::string{need.key}}];
    if (!held) ++store.counters.misses;
    if (!held || (held->is_done && held->status)) {
        if (held &&
            (wait.rounds >= kMaxRounds || now_us - wait.started_us >= std::int64_t{store.settings.timeout_ms} * 1000))
            return store.loads.down_error("the keys were evicted or invalidated before the request could run");
        held = store.loads.request(need.key, now_us);
    }
    if (!held->is_done) wait.awaited.push_back(held);
    return held->status;
}

void StoreGate::trace_load(const Session& session, const Need& need) const {
    const std::optional<TraceContext> context = trace_context_of(session);
    if (!context) return;
    const auto& load = waits_.at(session.id).loads.at({need.store, std::string{need.key}});
    if (!load->is_done) need.store->traces.follow_load(need.key, *context, load);
}

bool StoreGate::is_loading_for(const Session& session) const {
    const auto wait = waits_.find(session.id);
    return wait != waits_.end() && !wait->second.awaited.empty();
}

void StoreGate::look_ahead(const Session& session, const Call& call) {
    static_cast<void>(keys_.each(session.db_index, call, [&](Store& store, Bytes key, Access access) {
        const KeyState state = store.state_for_request(key, access);
        if (store.step_for(key, state, access) == Step::load && may_cache(store.slots.of(key), state, false))
            static_cast<void>(load(session, {&store, key, access, state}));
    }));
}

void StoreGate::note_progress() {
    if (progress_) next_timeout_us_ = 0;
}

// Oldest first, since only one of the writers of a key continues under write-through.
void StoreGate::work(std::int64_t now_us) {
    std::uint64_t ended_count = 0;
    for (const Store& store : stores_) ended_count += store.loads.ended_count();
    if (std::exchange(seen_ended_count_, ended_count) == ended_count && now_us < next_timeout_us_) return;
    if (now_us >= next_timeout_us_) {
        std::exchange(progress_, nullptr)->is_done = true;
        next_timeout_us_ = kNeverUs;
    }
    std::vector<std::pair<std::int64_t, std::uint64_t>> resumed;
    for (auto& [id, wait] : waits_) {
        if (wait.awaited.empty()) continue;
        while (!wait.awaited.empty() && wait.awaited.back()->is_done) wait.awaited.pop_back();
        if (!wait.awaited.empty()) continue;
        wait.resumed_us = now_us;
        resumed.emplace_back(wait.started_us, id);
    }
    std::ranges::sort(resumed);
    for (const auto& [started_us, id] : resumed) deps_.waiters.readmit(id);
}

void StoreGate::drop_unused() {
    constexpr std::int64_t kUnusedUs = 100'000;
    const std::int64_t now_us = deps_.clock.steady_us();
    for (auto at = waits_.begin(); at != waits_.end();) {
        const Session* const session = deps_.clients.find(at->first);
        if (session != nullptr && session->parked == Parked::deferred) at->second.resumed_us = now_us;
        at = now_us - at->second.resumed_us > kUnusedUs ? waits_.erase(at) : std::next(at);
    }
}

}  // namespace keel::stores
