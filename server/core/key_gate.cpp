// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/key_gate.h"

#include <algorithm>

#include "protocol/base/memory_use.h"

namespace keel {

namespace {
// A request whose keys others keep rewriting then runs with blocking reads.
constexpr unsigned kMaxLoadRounds = 8;
// For a request that was refused after it was resumed, or that waits for something else.
constexpr std::int64_t kUnusedLoadUs = 200'000;
constexpr std::size_t kMaxLoadingClients = 1024;
constexpr int kAdmittedPerIteration = 32;

bool has_timed_out(const KeyLoad& load) { return !load.is_done && !load.status; }
}  // namespace

bool KeyGate::Hold::is_done() const {
    while (done < loads.size() && loads[done]->is_done) ++done;
    return done == loads.size();
}

void KeyGate::each_cold(Footprint& footprint, absl::FunctionRef<void(const Entry&)> visit) {
    if (!footprint.runs()) return;
    for (const Footprint::Step& step : footprint.steps()) {
        ColdKeys::each_of(keyspace_.db(step.db), *step.call, step.keys, [&](const Key&, const Entry& entry, Use) {
            if (!entry.due(keyspace_.now())) visit(entry);
        });
    }
}

bool KeyGate::has_cold_value(Footprint& footprint) {
    bool found = false;
    each_cold(footprint, [&found](const Entry&) { found = true; });
    return found;
}

void KeyGate::add_load(Hold& hold, const Entry& entry) const {
    if (cold::View{entry.payload()}.needs_prefetch())
        hold.loads.push_back(keyspace_.cold_store->prefetch(cold::View{entry.payload()}, entry.key()));
}

bool KeyGate::is_over_budget() const {
    const std::uint64_t budget = std::clamp<std::uint64_t>(settings_.memory.max_bytes / 32, 4 << 20, 256 << 20);
    return keyspace_.cold_store->prefetched_bytes() >= budget;
}

// A pipeline of cheap commands is slow if each rebuilds a large value. The rest of it runs in the next iteration.
bool KeyGate::ends_turn(Session& session) {
    constexpr std::uint64_t kTurnBytes = std::uint64_t{256} << 10;
    const std::uint64_t loaded_bytes = keyspace_.cold_store->loaded_bytes();
    if (std::exchange(turn_session_, session.id) != session.id) turn_start_bytes_ = loaded_bytes;
    if (loaded_bytes - turn_start_bytes_ < kTurnBytes) return false;
    Hold& hold = holds_[session.id];
    hold = {.loads = std::move(hold.loads), .commands = session.commands};
    if (is_over_budget() && !awaiting_budget_.empty()) hold.loads.clear();
    waiters_.defer(session, WaitReason::key_load);
    return true;
}

// A load without references at the end of the iteration is never submitted.
Result<Ran> KeyGate::admit(Session& session, Footprint& footprint) {
    if (session.deny_blocking) return Ran::done;
    if (ends_turn(session)) return Ran::parked;
    if (cold::usage.disk.keys == 0 && cold::usage.large_keys == 0) return Ran::done;
    const cold::Store& store = *keyspace_.cold_store;
    const bool must_queue = is_over_budget() || holds_.size() >= kMaxLoadingClients;
    const std::uint64_t bytes_before = store.prefetched_bytes();
    // The records are followed by the values that are built from them, and those usually by a reply.
    const std::uint64_t max_bytes =
        std::min(max_request_load_bytes(settings_), std::max(allocatable_bytes() / 3, 2 * cold::kMaxSmallValueBytes));
    const auto fits = [&] { return store.prefetched_bytes() - bytes_before <= max_bytes; };
    Hold wanted{.loads = {}, .commands = session.commands};
    each_cold(footprint, [&](const Entry& entry) {
        if (fits()) add_load(wanted, entry);
    });
    if (!fits()) return max_bytes == max_request_load_bytes(settings_) ? kTooManyColdValues : kNoMemoryForColdValues;
    for (const auto& load : wanted.loads) {
        if (load->status) continue;
        holds_.erase(session.id);  // so that the next request reads again
        return load->status.error();
    }
    if (wanted.is_done()) return Ran::done;
    return wait_for(session, std::move(wanted), must_queue);
}

Result<Ran> KeyGate::wait_for(Session& session, Hold wanted, bool must_queue) {
    const auto held = holds_.find(session.id);
    const bool is_retry = held != holds_.end() && held->second.commands == session.commands && held->second.rounds != 0;
    wanted.rounds = is_retry ? held->second.rounds + 1 : 1;
    if (wanted.rounds == kMaxLoadRounds) return Ran::done;
    // A client that has had its turn goes behind those that wait for theirs.
    if (!is_retry && (must_queue || (held != holds_.end() && !awaiting_budget_.empty()))) {
        holds_.erase(session.id);
        awaiting_budget_.push_back(session.id);
    } else {
        holds_.insert_or_assign(session.id, std::move(wanted));
    }
    waiters_.defer(session, WaitReason::key_load);
    return Ran::parked;
}

bool KeyGate::is_loading_for(const Session& session) const {
    const auto held = holds_.find(session.id);
    return held != holds_.end() && held->second.resumed_us == 0 && held->second.rounds != 0;
}

// What is not prefetched is read when its command runs.
bool KeyGate::may_prefetch_for_stream() const {
    return keyspace_.cold_store->prefetched_bytes() < std::min(max_request_load_bytes(settings_), allocatable_bytes());
}

void KeyGate::look_ahead(Hold& hold, int db, const Call& call) {
    if (call.command == nullptr || !call.command->spec().arity.accepts(call.words.size())) return;
    if (!hold.loads.empty() && has_timed_out(*hold.loads.back())) return;
    cold_keys_.each(keyspace_.db(db), call, [&](const Key&, const Entry& entry, Use) {
        // A transaction of the stream is one request, which may exceed the budget.
        const bool is_one_request = &hold == &stream_ && is_stream_in_transaction_;
        if (!is_one_request && cold::View{entry.payload()}.is_large()) return;  // the budget does not cover it
        if (is_one_request ? may_prefetch_for_stream() : !is_over_budget()) add_load(hold, entry);
    });
}

bool KeyGate::must_stream_wait(Footprint& footprint) {
    if (keyspace_.cold_store == nullptr || !has(footprint.flags(), Flag::write)) return false;
    if (keyspace_.cold_store->must_writers_wait()) return true;
    Hold wanted;
    for (const Footprint::Step& step : footprint.steps()) {
        ColdKeys::each_of(keyspace_.db(step.db), *step.call, step.keys,
                          [&](const Key&, const Entry& entry, Use) { add_load(wanted, entry); });
    }
    // Large values that exceed the budget together are never all there.
    wanted.rounds = std::exchange(stream_.rounds, 0) + (stream_.is_done() ? 1 : 0);
    if (!wanted.is_done() && wanted.rounds < kMaxLoadRounds) {
        stream_ = std::move(wanted);
        return true;
    }
    if (may_prefetch_for_stream())
        accepted_loads_.insert(accepted_loads_.end(), wanted.loads.begin(), wanted.loads.end());
    return false;
}

void KeyGate::work() {
    turn_session_ = 0;
    if (!is_stream_in_transaction_) accepted_loads_.clear();
    const std::size_t used = std::min(std::exchange(loads_before_transaction_, 0), accepted_loads_.size());
    accepted_loads_.erase(accepted_loads_.begin(), accepted_loads_.begin() + static_cast<std::ptrdiff_t>(used));
    if (holds_.empty() && awaiting_budget_.empty() && stream_.loads.empty() && accepted_loads_.empty()) return;
    const std::int64_t now_us = clock_.steady_us();
    for (auto at = holds_.begin(); at != holds_.end();)
        at = keeps(at->first, at->second, now_us) ? ++at : holds_.erase(at);
    if (stream_.is_done() && stream_.resumed_us == 0) stream_.resumed_us = now_us;
    if (stream_.is_done() && now_us - stream_.resumed_us > kUnusedLoadUs) {
        stream_ = {};
        accepted_loads_.clear();
    }
    for (int i = 0; i < kAdmittedPerIteration && has_work(); ++i) {
        waiters_.readmit(awaiting_budget_.front());
        awaiting_budget_.pop_front();
    }
}

bool KeyGate::has_work() const {
    return !awaiting_budget_.empty() && !is_over_budget() && holds_.size() < kMaxLoadingClients;
}

bool KeyGate::keeps(std::uint64_t session_id, Hold& hold, std::int64_t now_us) {
    // After a failure the request gets an error, so its other loads must not wait for memory one by one.
    const auto has_failed = [&hold] { return hold.done != 0 && !hold.loads[hold.done - 1]->status; };
    if (!hold.is_done() && !has_timed_out(*hold.loads[hold.done]) && !has_failed()) return true;
    const Session* const session = sessions_.find(session_id);
    if (session == nullptr) return false;
    if (hold.resumed_us == 0) {
        hold.resumed_us = now_us;
        waiters_.readmit(session_id);
        return true;
    }
    if (session->commands == hold.commands) return now_us - hold.resumed_us < kUnusedLoadUs;
    return session->parked == Parked::blocked && session->last_command->name() == "migrate";
}

}  // namespace keel
