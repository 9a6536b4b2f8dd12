// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/sliced_replies.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "conf/settings/observation.h"
#include "conf/settings/search.h"
#include "datatypes/keyspace/unfreed_bytes.h"
#include "protocol/base/memory_meter.h"
#include "replication/node.h"
#include "server/core/workers.h"
#include "server/server.h"

namespace keel {

namespace {
constexpr ErrorText kDemotedDuringRead{"TRYAGAIN This server became a replica during the read"};
constexpr ErrorText kQueryDelayedVoter{
    "TRYAGAIN The query delayed replication on this voter. Send it to the primary or to a replica that does not vote"};

bool is_voting_replica(const Server& server) {
    return server.role.is_replica && server.replicator.node().voters().is_voter();
}
}  // namespace

class SlicedReplies::Job final : public ValuePin {
  public:
    Job(Session& client, ReplyKind kind, ReadViewState& views, SliceLane& turns)
        : session(client), lane(turns), kind_(kind), reply_(elements, client.reply.protocol()), views_state_(views) {
        reply_.set_muted(client.reply.muted());
    }
    ~Job() {
        recall_from_worker();
        output_.worker_steps = {};  // they may refer to the frame of the other steps
        views_state_.retained_bytes -= held_bytes_;
    }

    void begin(Database& db, const Entry* entry, absl::FunctionRef<Steps(SlicedOutput&)> start) {
        if (entry != nullptr) pin(db.read_views(), entry->value());
        steps_ = start(output_);
    }
    // Returns false if the command has ended.
    bool run_slice(SlicePacer& pacer) {
        recall_from_worker();
        return run_measured([&] { return pacer.run([this] { return step(); }); });
    }
    bool step() {
        const std::uint64_t started = CycleClock::ticks();
        const bool has_more = output_.worker_steps.step() || steps_.step();
        ticks += CycleClock::ticks() - started;
        if (!has_more) unpin();
        return has_more;
    }
    void hurry() override {
        has_waiting_writer = true;
        lane.pause_for_writer();
    }
    // A query can have seconds of work left, so it starts again after the write instead.
    void finish() override {
        constexpr int kMaxRestarts = 2;
        recall_from_worker();
        must_restart = !output_.worker_steps.has_ended() && !has_written() && restarts < kMaxRestarts;
        if (must_restart) return drop_steps();
        if (is_on_voter) abort_query();
        run_measured([this] {
            for (output_.worker_steps.finish(); steps_.step();) output_.worker_steps.finish();
            return false;
        });
        unpin();
    }

    // Does nothing unless it has unfinished steps for a worker.
    void abort_query() {
        recall_from_worker();
        if (output_.worker_steps.has_ended()) return;
        drop_steps();
        reply_.error(kQueryDelayedVoter);
    }

    // Returns false if it has no steps for a worker, or no worker is idle.
    bool assign_to(Workers& workers, const SettingsView& settings) {
        if (output_.worker_steps.has_ended() || output_.avoids_workers) return false;
        workers.set_step_delay(settings.debug.slice_delay_us);
        assignment_ = workers.assign(output_.worker_steps, settings.search.workers);
        assigned_ticks_ = CycleClock::ticks();
        return assignment_ != nullptr;
    }
    [[nodiscard]] bool is_on_worker() const { return assignment_ != nullptr && !assignment_->has_ended(); }

    // For client-output-buffer-limit and maxmemory-clients.
    void charge_client() {
        session.held_bytes = elements.memory_bytes();
        session.waiting_bytes = held_bytes_ - std::min(held_bytes_, session.held_bytes);
    }

    // The first byte of the reply, which does not depend on its length.
    void write_first_byte(Reply& out) {
        out.raw(header().substr(0, 1));
        written_bytes_ = 1;
    }
    [[nodiscard]] bool has_written() const { return written_bytes_ != 0; }
    // An error could not follow the first byte of a bulk string.
    [[nodiscard]] bool may_write_first_byte() const {
        return !has_written() && !must_restart && !reply_.muted() && kind_ != ReplyKind::bulk;
    }
    void write_reply(Reply& out) {
        if (reply_.errors_written() != 0) return write_error(out);
        out.raw(header().substr(written_bytes_));
        out.output().append(std::move(elements));
        if (kind_ == ReplyKind::bulk) out.raw("\r\n");
    }

    void keep_request(const Call& call) {
        words_.assign(call.words.begin(), call.words.end());
        views_.assign(words_.begin(), words_.end());
        request = {.words = views_, .request_bytes = call.request_bytes};
    }

    Session& session;
    SliceLane& lane;
    OutputBuffer elements;
    Call request;
    std::uint64_t ticks = 0;  // of all its steps
    bool has_waiting_writer = false;
    bool is_on_voter = false;
    int restarts = 0;
    bool must_restart = false;

  private:
    void drop_steps() {
        output_.worker_steps = {};
        steps_ = {};
        unpin();
    }
    void recall_from_worker() {
        if (std::exchange(assignment_, nullptr) != nullptr) ticks += CycleClock::ticks() - assigned_ticks_;
    }

    // Keeps what the steps allocate out of maxmemory. Writers also add to the reply of a scan, between the steps.
    bool run_measured(absl::FunctionRef<bool()> steps) {
        const bool has_more = memory_.measure(steps);
        views_state_.retained_bytes -= held_bytes_;
        held_bytes_ = std::max<std::size_t>(memory_.bytes(), elements.memory_bytes());
        views_state_.retained_bytes += held_bytes_;
        return has_more;
    }

    // An error that the steps wrote replaces the reply. If the first byte has been sent, it becomes the only element.
    void write_error(Reply& out) {
        if (has_written()) {
            output_.length = 1;
            out.raw(header().substr(written_bytes_));
            if (kind_ == ReplyKind::map) out.bulk("error");
        }
        out.error(reply_.last_error());
    }

    [[nodiscard]] std::string header() const {
        OutputBuffer buffer;
        Reply reply{buffer, reply_.protocol()};
        switch (kind_) {
            case ReplyKind::array: reply.array(output_.length); break;
            case ReplyKind::map: reply.map(output_.length); break;
            case ReplyKind::set: reply.set(output_.length); break;
            case ReplyKind::bulk: reply.raw(fmt::format("${}\r\n", output_.length)); break;
        }
        iovec piece{};
        static_cast<void>(buffer.gather(&piece, 1));
        return {static_cast<const char*>(piece.iov_base), piece.iov_len};
    }

    const ReplyKind kind_;
    Reply reply_;
    SlicedOutput output_{reply_};
    ReadViewState& views_state_;
    MemoryMeter memory_;
    std::size_t held_bytes_ = 0;  // scratch space and reply; its part of ReadViewState::retained_bytes
    Steps steps_;
    std::unique_ptr<Workers::Assignment> assignment_;
    std::uint64_t assigned_ticks_ = 0;
    std::size_t written_bytes_ = 0;
    std::vector<std::string> words_;
    std::vector<Bytes> views_;
};

SlicedReplies::SlicedReplies(Server& server)
    : server_(server),
      pacer_(server.clock, server.settings.debug.slice_delay_us),
      workers_(std::make_unique<Workers>([&server] { server.poller.post([] {}); })) {}

SlicedReplies::~SlicedReplies() = default;

// With client-side caching, the invalidation of a key must not overtake the reply that it concerns.
bool SlicedReplies::accepts(const Context& cx) const {
    if (cx.caller->deny_blocking) return false;
    const Session& session = session_of(cx);
    return !session.closing && (session.tracker == nullptr || cx.command->spec().keys.count == 0);
}

Status SlicedReplies::reply(Context& cx, ReplyKind kind, const Entry* entry,
                            absl::FunctionRef<Steps(SlicedOutput&)> start) {
    Lane& lane = lanes_[entry == nullptr ? 0 : 1];
    auto job = std::make_unique<Job>(session_of(cx), kind, cx.keyspace.views, lane.turns);
    const bool has_turn = retried_ != nullptr && &retried_->session == &job->session;
    if (has_turn) job->restarts = retried_->restarts;
    if (!lane.turns.is_free() && !has_turn) {
        if (entry != nullptr) --cx.keyspace.counters.hits;  // its turn looks the key up again
        suspend(cx, *job);
        enqueue(lane, std::move(job));
        return {};
    }
    job->is_on_voter = is_voting_replica(server_);
    job->begin(cx.db(), entry, start);
    // Long enough for most commands to end in it, which saves their suspension.
    constexpr std::int64_t kFirstSliceUs = 200;
    SlicePacer first_slice{server_.clock, server_.settings.debug.slice_delay_us, kFirstSliceUs};
    if (!job->run_slice(first_slice)) {
        job->write_reply(cx.reply());
        return {};
    }
    ++server_.stats.sliced_commands;
    lane.turns.take();
    lane.running = std::move(job);
    suspend(cx, *lane.running);
    detach_running(lane);
    return {};
}

void SlicedReplies::yield(const Context& cx) {
    if (cx.caller->deny_blocking || cx.caller->is_obeyed || retried_ != nullptr) return;
    Session& session = session_of(cx);
    if (cx.command->is(Flag::write)) lanes_[1].turns.prolong_pause_by_time(1);
    if (session.parked == Parked::no && server_.clients.budget().spent()) session.parked = Parked::output;
}

// A QUORUM or STRONG read is confirmed when it ends, which proves nothing if the server was a replica in between.
void SlicedReplies::suspend(Context& cx, Job& job) {
    Session& session = session_of(cx);
    job.keep_request(*server_.dispatcher.running());
    server_.dispatcher.resolve(job.request);
    has_work_ = true;
    server_.waiters.suspend(session, {.reason = WaitReason::sliced_reply,
                                      .ends_on_role_change = session.holds_reply,
                                      .role_change_error = &kDemotedDuringRead,
                                      .on_cancel = [this, id = session.id](bool) { cancel(id); }});
}

void SlicedReplies::enqueue(Lane& lane, const std::shared_ptr<Job>& job) {
    lane.turns.enqueue(job->session.id, [this, &lane, job] { start(lane, job); });
}

void SlicedReplies::cancel(std::uint64_t session_id) {
    const auto is_cancelled = [session_id](const auto& job) { return job != nullptr && job->session.id == session_id; };
    for (Lane& lane : lanes_) {
        server_.stats.sliced_commands_cancelled += lane.turns.cancel(session_id);
        server_.stats.sliced_commands_cancelled += std::erase_if(lane.postponed, is_cancelled);
        if (is_cancelled(lane.running)) discard(take_running(lane));
    }
    const auto found = std::ranges::find_if(detached_, is_cancelled);
    if (found != detached_.end()) discard(take_detached(static_cast<std::size_t>(found - detached_.begin())));
}

void SlicedReplies::discard(std::unique_ptr<Job> job) {
    ++server_.stats.sliced_commands_cancelled;
    const auto garbage = std::make_shared<OutputBuffer>(std::move(job->elements));
    const auto free_reply = [garbage] { garbage->clear(); };
    const std::uint64_t bytes = garbage->memory_bytes();
    server_.lazy_free.submit(0, counted_as_unfreed(bytes, free_reply), bytes);
}

std::unique_ptr<SlicedReplies::Job> SlicedReplies::take_running(Lane& lane) {
    lane.turns.release(false);  // a waiting writer has already paused the lane
    lane.running->session.held_bytes = 0;
    return std::move(lane.running);
}

std::unique_ptr<SlicedReplies::Job> SlicedReplies::take_detached(std::size_t index) {
    std::unique_ptr<Job> job = std::move(detached_[index]);
    detached_.erase(detached_.begin() + static_cast<std::ptrdiff_t>(index));
    job->lane.end_detached();
    job->session.held_bytes = 0;
    return job;
}

std::int64_t SlicedReplies::next_work_us() const {
    if (!has_work_) return kNeverUs;
    if (std::ranges::any_of(lanes_, &SliceLane::has_work, &Lane::turns)) return 0;
    const bool is_running = std::ranges::any_of(lanes_, [](const Lane& lane) { return lane.running != nullptr; });
    return is_running || !std::ranges::all_of(detached_, &Job::is_on_worker) ? pacer_.next_us() : requeue_us_;
}

void SlicedReplies::requeue_postponed() {
    requeue_us_ = kNeverUs;
    for (Lane& lane : lanes_) {
        for (const std::shared_ptr<Job>& job : std::exchange(lane.postponed, {})) enqueue(lane, job);
    }
}

void SlicedReplies::run_slice() {
    if (requeue_us_ != kNeverUs && server_.clock.steady_us() >= requeue_us_) requeue_postponed();
    if (server_.role.is_replica && server_.loop.has_replication_work())
        lanes_[1].turns.prolong_pause_by_time(kStreamShare);
    for (Lane& lane : lanes_) lane.turns.work(server_.clock.steady_us());
    abort_queries_that_delay_voter();
    if (lanes_[1 - next_lane_].running != nullptr) next_lane_ = 1 - next_lane_;
    if (lanes_[next_lane_].running != nullptr) continue_running(lanes_[next_lane_]);
    continue_detached();
    has_work_ = requeue_us_ != kNeverUs || !detached_.empty() ||
                !std::ranges::all_of(lanes_, &SliceLane::is_free, &Lane::turns);
}

void SlicedReplies::start(Lane& lane, const std::shared_ptr<Job>& job) {
    constexpr std::int64_t kPostponeUs = 10'000;
    retried_ = job.get();
    const bool is_postponed = server_.waiters.retry(job->session.id, job->request);
    retried_ = nullptr;
    if (!is_postponed) return;
    lane.postponed.push_back(job);
    requeue_us_ = std::min(requeue_us_, server_.clock.steady_us() + kPostponeUs);
}

void SlicedReplies::continue_running(Lane& lane) {
    if (detach_running(lane)) return;
    if (!lane.running->run_slice(pacer_)) return complete(lane, take_running(lane));
    account_for(*lane.running);
}

bool SlicedReplies::detach_running(Lane& lane) {
    if (detached_.size() >= server_.settings.search.workers) return false;
    if (!lane.running->assign_to(*workers_, server_.settings)) return false;
    ++server_.stats.worker_queries;
    lane.turns.detach();
    detached_.push_back(std::move(lane.running));
    return true;
}

// A voter may have to apply its whole queue at once, or stop acknowledging until it has. So the queue must stay short.
void SlicedReplies::abort_queries_that_delay_voter() {
    constexpr std::int64_t kMaxDelayUs = 300'000;
    if (lanes_[1].turns.waited_us() < kMaxDelayUs || !is_voting_replica(server_)) return;
    const auto abort = [](const std::unique_ptr<Job>& job) {
        if (job != nullptr && job->has_waiting_writer) job->abort_query();
    };
    abort(lanes_[1].running);
    std::ranges::for_each(detached_, abort);
}

// A job may be removed meanwhile. One that is skipped for that reason continues in the next iteration.
void SlicedReplies::continue_detached() {
    workers_->set_step_delay(server_.settings.debug.slice_delay_us);
    for (std::size_t i = 0; i < detached_.size(); ++i) {
        Job& job = *detached_[i];
        if (job.is_on_worker()) {
            if (job.session.ended && job.may_write_first_byte()) account_for(job);
        } else if (job.run_slice(pacer_)) {
            account_for(job);
        } else {
            complete(lanes_[1], take_detached(i));
        }
    }
}

void SlicedReplies::account_for(Job& job) {
    job.charge_client();
    if (job.session.ended) probe_connection(job);
    Session& session = job.session;
    server_.clients.wrote_to(session);      // which also accounts for its memory
    server_.clients.check_output(session);  // which may close it, and so destroy the job
}

// The end of the input does not tell whether the client has gone, or has only shut down its sending side and waits for the
// reply. One that has gone answers any byte with a reset, which closes the connection and cancels the command.
// Requests that it has sent behind this one must still run.
void SlicedReplies::probe_connection(Job& job) {
    Session& session = job.session;
    const bool gets_other_output = session.subscribed() || session.tracker != nullptr || session.monitor;
    if (session.input_bytes != 0) return;
    if (!job.may_write_first_byte() || session.holds_reply || gets_other_output) return;
    job.write_first_byte(session.reply);
}

void SlicedReplies::complete(Lane& lane, std::unique_ptr<Job> ended) {
    Job& job = *ended;
    if (job.must_restart) {
        ++job.restarts;
        return enqueue(lane, std::move(ended));
    }
    Session& session = job.session;
    const std::uint64_t took_ns = CycleClock::ns(job.ticks);
    if (server_.call_recorder.wants(job.request, took_ns, job.elements.bytes()))
        server_.call_recorder.record(session, job.request, took_ns, job.elements.bytes(), /*was_sliced=*/true);
    session.sliced_ns = took_ns;
    server_.waiters.reply(session.id, [&](Reply& out) {
        job.write_reply(out);
        session.paced_until = session.output_end();
    });
}

}  // namespace keel
