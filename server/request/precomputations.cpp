// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/precomputations.h"

#include <algorithm>
#include <utility>

#include "conf/settings/observation.h"
#include "server/core/stream_share.h"
#include "server/request/precomputation_job.h"
#include "server/server.h"

namespace keel {

namespace {

// A readmitted request normally comes in the next iteration. If it is refused, it never does.
constexpr int kMaxIdleIterations = 16;
// For a request that has to wait for something else.
constexpr std::int64_t kResultKeptUs = 1'000'000;

// A plan assumes short elements. Long ones take time by their bytes.
std::uint64_t estimated_ns(const Precomputation& computation, const PrecomputationInputs& inputs) {
    constexpr std::uint64_t kShortElementBytes = 128;
    constexpr std::uint64_t kMaxByteNs = 2;
    std::uint64_t bytes = 0;
    std::uint64_t elements = 0;
    for (const PrecomputationInputs::Input& input : inputs.all()) {
        if (input.entry == nullptr || type_ops(input.entry->type()).count == nullptr) continue;
        bytes += estimated_bytes(input.entry->value());
        elements += type_ops(input.entry->type()).count(input.entry->value());
    }
    const std::uint64_t planned_ns = computation.estimated_ns();
    const std::uint64_t factor = bytes / std::max<std::uint64_t>(elements, 1) / kShortElementBytes;
    return std::max(planned_ns, std::min(planned_ns * factor, kMaxByteNs * bytes));
}

}  // namespace

Precomputations::Slot::Slot(Server& server)
    : pacer(server.clock, server.keyspace.background_time, server.settings.debug.slice_delay_us,
            slices::kPrecomputationUs) {}

bool Precomputations::Slot::is_running() const { return job && job->state() == PrecomputationJob::State::running; }

Precomputations::Precomputations(Server& server) : server_(server), client_(server), stream_(server) {}

Precomputations::~Precomputations() = default;

// ---- Requests

bool Precomputations::may_be_long(const Call& call, int db) {
    constexpr std::size_t kMinBytes = std::size_t{32} * 1024;
    if (const LongTest test = call.command->spec().may_be_long) return test(call.words);
    const KeyTable& table = server_.keyspace.db(db).table();
    std::size_t bytes = 0;
    const auto add = [&](std::size_t index) {
        const Bytes key = call.words[index];
        const Entry* const entry = table.find(key, index == call.first_key_at ? call.first_key_hash : hash_key(key));
        if (entry != nullptr && !entry->is_string()) bytes += estimated_bytes(entry->value());
    };
    if (call.command->spec().keys.count == 1 && !call.command->is(Flag::movablekeys) &&
        call.command->first_key() == call.command->last_key()) {
        add(call.first_key_at);
    } else if (call.command->find_keys(call.words, keys_)) {
        for (const KeyPosition& key : keys_.all()) add(key.index);
    }
    return bytes >= kMinBytes;
}

Context Precomputations::context_for(Session& session, const Call& call, int db) const {
    Context cx = server_.dispatcher.context();
    cx.args = Args{call.words, 1, session.is_obeyed};
    cx.command = call.command;
    cx.caller = &session;
    cx.out = &session.reply;
    cx.database = &server_.keyspace.db(db);
    cx.first_key_at = 0;
    cx.list = call.list;
    return cx;
}

bool Precomputations::has_job_for(const Slot& slot, const Session& session, const Context& cx) {
    PrecomputationInputs inputs{cx};
    return slot.belongs_to(session) && slot.job &&
           slot.job->is_for(cx, [&](const Key& key) { return inputs.read(key); });
}

std::unique_ptr<Precomputation> Precomputations::plan(Session& session, Context& cx, PrecomputationInputs& inputs,
                                                      std::uint64_t min_ns) {
    auto computation = session.precomputations < kMaxAttempts ? cx.command->spec().precompute(cx, inputs) : nullptr;
    if (computation && estimated_ns(*computation, inputs) >= std::max(min_ns, kMinPrecomputedNs)) return computation;
    session.precomputations = 0;
    return nullptr;
}

void Precomputations::start(Slot& slot, Session& session, Context& cx, const PrecomputationInputs& inputs,
                            std::unique_ptr<Precomputation> computation) {
    clear(slot);
    slot.session = &session;
    slot.session_id = session.id;
    slot.job = std::make_unique<PrecomputationJob>(cx, inputs, std::move(computation), server_.lazy_free);
    slot.is_awaited = true;
    if (session.precomputations++ == 0) ++server_.stats.sliced_commands;
}

Result<Ran> Precomputations::admit(Session& session, const Call& call) {
    if (session.deny_blocking || session.is_obeyed || session.in_transaction()) return Ran::done;
    const bool is_known = client_.belongs_to(session);
    if (!is_known && !may_be_long(call, session.db_index)) [[likely]] {
        session.precomputations = 0;
        return Ran::done;
    }
    Context cx = context_for(session, call, session.db_index);
    if (has_job_for(client_, session, cx)) return Ran::done;
    const bool has_turn = is_known && !client_.job;
    const bool is_too_large = is_known && client_.job && client_.job->has_given_up(cx);
    if (is_known) clear(client_);
    if (is_too_large) {
        session.precomputations = 0;
        return kNoMemoryForRead;
    }
    PrecomputationInputs inputs{cx};
    // A command that is short beside the other work of an iteration is not worth a place in the queue.
    const bool is_behind_job = client_.is_running();
    const auto min_ns =
        static_cast<std::uint64_t>(is_behind_job ? 1000 * std::min(2 * load_us(), slices::kMaxPrecomputationUs) : 0);
    auto computation = plan(session, cx, inputs, min_ns);
    if (!computation) return Ran::done;
    SliceLane& lane = server_.sliced_replies.use_value_lane();
    if (has_turn || lane.is_free()) {
        start(client_, session, cx, inputs, std::move(computation));
        lane.take();
        client_.has_lane = true;
    } else {
        lane.enqueue(
            session, [this, id = session.id] { invite(id); }, call.command->is(Flag::write));
    }
    server_.waiters.defer(session, WaitReason::precomputation);
    return Ran::parked;
}

// The request passes all checks again before its job starts.
void Precomputations::invite(std::uint64_t session_id) {
    const Session* const session = server_.clients.find(session_id);
    if (session == nullptr || session->closing) return;
    clear(client_);
    client_.session = session;
    client_.session_id = session_id;
    client_.invited_us = server_.clock.steady_us();
    server_.sliced_replies.use_value_lane().take();
    client_.has_lane = true;
    server_.waiters.readmit(session_id);
}

bool Precomputations::must_stream_wait(Session& primary, const Call& call, int db, bool is_in_transaction) {
    Context cx = context_for(primary, call, db);
    if (has_job_for(stream_, primary, cx)) return stream_.is_running();
    // There is one result, and it must last until EXEC.
    if (is_in_transaction && stream_.belongs_to(primary) && stream_.job && !stream_.is_running()) return false;
    clear(stream_);
    PrecomputationInputs inputs{cx};
    auto computation = plan(primary, cx, inputs, 1000 * static_cast<std::uint64_t>(stream_time_left_us()));
    if (!computation) return false;
    server_.sliced_replies.use_value_lane().prolong_pause();
    start(stream_, primary, cx, inputs, std::move(computation));
    static_cast<void>(stream_.job->stop_delaying_writers());
    return true;
}

// Of the share that the clients' commands of this iteration have earned it.
std::int64_t Precomputations::stream_time_left_us() {
    if (server_.settings.debug.slice_delay_us != 0) return 0;
    const std::int64_t now_us = server_.clock.steady_us();
    if (stream_until_us_ == 0) stream_until_us_ = now_us + stream_share_us(server_.stats.loop.clients_us);
    return std::max<std::int64_t>(stream_until_us_ - now_us, 0);
}

void Precomputations::note_request(const Session& session) {
    if (client_.belongs_to(session) && client_.job) release_lane(client_);
}

std::shared_ptr<Precomputation> Precomputations::take(Context& cx) {
    Session& session = session_of(cx);
    Slot& slot = stream_.belongs_to(session) ? stream_ : client_;
    if (!slot.belongs_to(session) || !slot.job) [[likely]]
        return nullptr;
    const bool is_of_other_command =
        cx.caller->in_script || (&slot == &client_ ? cx.caller->deny_blocking : !slot.job->has_words(cx));
    if (is_of_other_command) return nullptr;
    std::shared_ptr<Precomputation> result;
    if (!slot.is_running() && slot.job->is_for(cx, [&cx](const Key& key) { return cx.db().peek(key); })) {
        session.sliced_ns = CycleClock::ns(slot.job->ticks());
        result = slot.job->release();
    }
    session.precomputations = 0;
    clear(slot);
    return result;
}

// ---- Slices

void Precomputations::run_slices() {
    if (client_.is_running()) {
        const Session* const session = server_.clients.find(client_.session_id);
        if (session == nullptr || session->closing) {
            ++server_.stats.sliced_commands_cancelled;
            clear(client_);
        }
    }
    if (client_.session != nullptr) advance(client_, std::min(load_us(), slices::kMaxPrecomputationUs));
    if (stream_.session != nullptr) {
        server_.sliced_replies.use_value_lane().prolong_pause();
        advance(stream_, std::max(stream_share_us(load_us()), stream_time_left_us()));
    }
}

std::int64_t Precomputations::load_us() const { return server_.keyspace.background_time.load_us(); }

void Precomputations::advance(Slot& slot, std::int64_t slice_us) {
    const auto has_memory = [&] {
        return &slot == &stream_ || slot.job->admit_slice(server_.sliced_replies.budget(), slot.session_id);
    };
    const bool is_of_stream = &slot == &stream_;  // which must keep up with the primary
    if (slot.is_running() && has_memory())
        slot.job->run_slice(slot.pacer, is_of_stream ? 0 : slice_us, is_of_stream ? slice_us : 0);
    if (slot.is_running()) return;
    resume_request(slot);
    if (slot.job && slot.job->state() == PrecomputationJob::State::spoiled) return clear(slot);
    if (slot.expires_us == kNeverUs) {
        if (++slot.idle_iterations < kMaxIdleIterations) return;
        if (!slot.job) return is_on_its_way(slot) ? void() : end_invitation(slot);
        release_lane(slot);
        slot.expires_us = server_.clock.steady_us() + kResultKeptUs;
    } else if (server_.clock.steady_us() >= slot.expires_us) {
        clear(slot);
    }
}

// On a busy server, an invited request waits behind other clients for many iterations, and would miss every turn.
bool Precomputations::is_on_its_way(const Slot& slot) const {
    constexpr std::int64_t kMaxQueuedUs = 250'000;
    const Session* const session = server_.clients.find(slot.session_id);
    return session != nullptr && ClientSet::is_queued(*session) &&
           server_.clock.steady_us() < slot.invited_us + kMaxQueuedUs;
}

// If a round of all clients takes longer than that, the request must finally run without slices.
void Precomputations::end_invitation(Slot& slot) {
    Session* const session = server_.clients.find(slot.session_id);
    if (session != nullptr && ClientSet::is_queued(*session)) ++session->precomputations;
    clear(slot);
}

void Precomputations::resume_request(Slot& slot) {
    if (!std::exchange(slot.is_awaited, false)) return;
    if (&slot == &client_) return server_.waiters.readmit(slot.session_id);
    ReadViewState& views = server_.keyspace.views;
    views.has_waiting_writer = true;
    views.release();
}

void Precomputations::release_lane(Slot& slot) {
    if (!std::exchange(slot.has_lane, false)) return;
    server_.sliced_replies.use_value_lane().release(slot.job && slot.job->stop_delaying_writers());
}

void Precomputations::clear(Slot& slot) {
    resume_request(slot);
    release_lane(slot);
    slot.job.reset();
    slot.pacer.restart();
    slot.session = nullptr;
    slot.idle_iterations = 0;
    slot.expires_us = kNeverUs;
}

std::int64_t Precomputations::next_slice_us() const {
    constexpr std::int64_t kMemoryPollUs = 1000;
    const auto next_us = [this](const Slot& slot) -> std::int64_t {
        if (slot.session == nullptr) return kNeverUs;
        if (slot.is_running() && slot.job->waits_for_memory()) return server_.clock.steady_us() + kMemoryPollUs;
        if (slot.is_running()) return slot.pacer.next_us();
        return slot.expires_us == kNeverUs ? 0 : slot.expires_us;
    };
    return std::min(next_us(client_), next_us(stream_));
}

}  // namespace keel
