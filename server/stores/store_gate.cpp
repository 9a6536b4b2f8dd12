// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/store_gate.h"
#include "protocol/resp/errors.h"

#include <fmt/core.h>

#include <algorithm>

#include "server/core/request_calls.h"

namespace keel::stores {

namespace {

using State = RowCache::State;
constexpr unsigned kMaxRounds = 4;  // for a request whose keys do not fit in the cache together

bool is_current(State state) { return state == State::fresh || state == State::absent; }

Error miss_error(const Store& store, bool is_replica) {
    return Error{fmt::format("STOREMISS the key is not loaded from backing store '{}'. {}", store.settings.name,
                             is_replica ? "Read it from the primary"
                                        : "Declare it as a key of the script, and do not delete it before reading it")};
}

}  // namespace

bool StoreGate::admits_at_once(const Session& session, const Call& call) {
    const Command& command = *call.command;
    if (command.first_key() != command.last_key() || command.is(Flag::movablekeys) || command.name() == "move")
        return false;
    const Key key{call.words[call.first_key_at], call.first_key_hash};
    Store* const store = keys_.store_of(session.db_index, key.text);
    if (store == nullptr) return true;
    if (!command.is(Flag::readonly) || (!waits_.empty() && waits_.contains(session.id))) return false;
    deps_.keyspace.db(session.db_index).expected.set(call.entry, call.entry_version);
    if (store->cache.state_of(key) != State::fresh) return false;
    ++store->counters.hits;
    return true;
}

Result<Ran> StoreGate::admit(Session& session, const Call& call) {
    reads_.clear();
    Status status;
    each_call_of(session, call, deps_.keyspace.count(), [&](int db, const Call& one) {
        if (!status) return;
        status = keys_.each(db, one, [this](Store& store, Bytes key, Access access) {
            if (access == Access::read) reads_.push_back({&store, key, store.cache.state_of(key)});
        });
    });
    for (const Read& read : reads_) {
        if (status && !is_current(read.state)) status = prepare(session, read);
    }
    if (status && is_loading_for(session)) {
        begin_round(waits_.at(session.id));
        deps_.waiters.defer(session, WaitReason::key_load);
        return Ran::parked;
    }
    if (status) return Ran::done;
    end_request(session, false);
    return std::move(status).error();
}

// Forgets the loads of later requests. Those that still follow look ahead again.
void StoreGate::begin_round(Wait& wait) const {
    ++wait.rounds;
    auto earlier = std::exchange(wait.loads, {});
    for (const Read& read : reads_) wait.loads.insert(earlier.extract({read.store, std::string{read.key}}));
}

void StoreGate::end_request(const Session& session, bool runs) {
    const auto wait = waits_.find(session.id);
    for (Store& store : stores_) store.serves_stale = false;
    is_tracked_ = static_cast<bool>(session.tracker);
    for (const Read& read : reads_) {
        const bool was_miss =
            wait != waits_.end() && wait->second.loads.erase({read.store, std::string{read.key}}) != 0;
        if (runs && is_tracked_) read.store->cache.note_tracked_read(read.key);
        Store::Counters& counters = read.store->counters;
        if (runs && read.state == State::stale) {
            read.store->serves_stale = true;
            ++counters.stale_reads;
        } else if (runs && !was_miss) {
            ++(read.state == State::absent ? counters.absent_hits : counters.hits);
        }
    }
    if (wait == waits_.end()) return;
    wait->second.awaited.clear();
    wait->second.started_us = 0;
    wait->second.rounds = 0;
    if (wait->second.loads.empty()) waits_.erase(wait);
}

Status StoreGate::prepare(const Session& session, const Read& read) {
    if (deps_.loading.active()) return errors::kLoading;  // WATCH
    if (deps_.role.is_replica || session.deny_blocking) {
        ++read.store->counters.misses;
        return miss_error(*read.store, true);
    }
    Status loaded = load(session, read);
    if (read.state == State::stale) return {};
    return loaded;
}

// Adds the key's load to what the client awaits, unless that has failed.
Status StoreGate::load(const Session& session, const Read& read) {
    Store& store = *read.store;
    const std::int64_t now_us = deps_.clock.steady_us();
    Wait& wait = waits_[session.id];
    if (wait.started_us == 0) wait.started_us = now_us;
    std::shared_ptr<const KeyLoad>& held = wait.loads[{&store, std::string{read.key}}];
    if (!held) ++store.counters.misses;
    if (!held || (held->is_done && held->status)) {
        if (held &&
            (wait.rounds >= kMaxRounds || now_us - wait.started_us >= std::int64_t{store.settings.timeout_ms} * 1000))
            return store.loads.down_error("the keys were evicted or invalidated before the request could run");
        held = store.loads.request(read.key, now_us);
    }
    if (!held->is_done) wait.awaited.push_back(held);
    return held->status;
}

bool StoreGate::is_loading_for(const Session& session) const {
    const auto wait = waits_.find(session.id);
    return wait != waits_.end() && !wait->second.awaited.empty();
}

void StoreGate::look_ahead(const Session& session, const Call& call) {
    static_cast<void>(keys_.each(session.db_index, call, [&](Store& store, Bytes key, Access access) {
        const State state = store.cache.state_of(key);
        if (access == Access::read && !is_current(state)) static_cast<void>(load(session, {&store, key, state}));
    }));
}

Status StoreGate::before_command(const Session& session, const Call& call, bool is_nested) {
    if (!is_nested) end_request(session, true);
    const int db = session.db_index;
    const Bytes name = call.command->name();
    for (Store& store : stores_) {
        if (name == "flushall" || (name == "flushdb" && db == store.settings.db)) store.invalidate_all();
    }
    if (!is_nested && !call.command->is(Flag::write)) return {};
    if (call.command->spec().group == Group::scripting) return {};
    Status status;
    KEEL_TRY(keys_.each(db, call, [&](Store& store, Bytes key, Access access) {
        if (access == Access::invalidate) return store.forget(key);
        if (is_tracked_) store.cache.note_tracked_read(key);
        const State state = store.cache.state_of(key);
        if (is_current(state) || (state == State::stale && (store.serves_stale || store.loads.is_breaker_open())))
            return;
        ++store.counters.misses;
        if (!deps_.role.is_replica) store.loads.request(key, deps_.clock.steady_us());  // for the client's next attempt
        status = miss_error(store, deps_.role.is_replica);
    }));
    return status;
}

void StoreGate::work() {
    std::uint64_t ended_count = 0;
    for (const Store& store : stores_) ended_count += store.loads.ended_count();
    if (std::exchange(seen_ended_count_, ended_count) == ended_count) return;
    for (auto& [id, wait] : waits_) {
        if (wait.awaited.empty()) continue;
        while (!wait.awaited.empty() && wait.awaited.back()->is_done) wait.awaited.pop_back();
        if (!wait.awaited.empty()) continue;
        wait.resumed_us = deps_.clock.steady_us();
        deps_.waiters.readmit(id);
    }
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
