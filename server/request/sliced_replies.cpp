// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/sliced_replies.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conf/settings/memory.h"
#include "conf/settings/observation.h"
#include "conf/settings/search.h"
#include "datatypes/keyspace/unfreed_bytes.h"
#include "replication/node.h"
#include "server/core/workers.h"
#include "server/request/sliced_job.h"
#include "server/server.h"

namespace keel {

namespace {
constexpr ErrorText kDemotedDuringRead{"TRYAGAIN This server became a replica during the read"};
constexpr ErrorText kDemotedDuringWrite{
    "UNCERTAIN This server became a replica during the command. A write may or may not take effect"};
constexpr std::int64_t kWaitingPollUs = 1000;

bool is_voting_replica(const Server& server) {
    return server.role.is_replica && server.replicator.node().voters().is_voter();
}
}  // namespace

SlicedReplies::SlicedReplies(Server& server)
    : server_(server),
      pacer_(server.clock, server.keyspace.background_time, server.settings.debug.slice_delay_us),
      interleaved_pacer_(server.clock, server.keyspace.background_time, server.settings.debug.slice_delay_us),
      workers_(std::make_unique<Workers>([this] { server_.poller.post([this] { wake_waiting(); }); })),
      budget_(std::make_unique<ReadBudget>(
          server.keyspace, server.lazy_free, server.settings.memory, server.clock, [&server] {
              return server.clients.memory_bytes() -
                     std::min(server.clients.memory_bytes(), server.clients.idle_bytes());
          })) {}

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
    auto job = std::make_unique<Job>(session_of(cx), kind, cx.keyspace.views, &lane.turns);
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
    BackgroundTime of_client;  // the first slice is the command's own time
    SlicePacer first_slice{server_.clock, of_client, server_.settings.debug.slice_delay_us, slices::kFirstOfCommandUs};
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

Status SlicedReplies::interleave(Context& cx, absl::FunctionRef<Steps(SlicedOutput&)> start) {
    auto job = std::make_unique<Job>(session_of(cx), ReplyKind::whole, cx.keyspace.views, nullptr);
    job->allow_lending(server_, *workers_);
    job->begin(cx.db(), nullptr, start);
    bool has_more = job->run_steps(server_.settings.debug.slice_delay_us == 0 ? slices::kFirstOfCommandUs : 0);
    // At once, or a burst of commands would hold what each has allocated in its first slice.
    if (has_more && admit_turn(*job) && job->share->is_queued()) has_more = job->run_steps();
    if (!has_more) {
        job->write_reply(cx.reply());
        yield(cx);
        return {};
    }
    ++server_.stats.sliced_commands;
    // For the budget of this iteration. The command itself is counted when it ends.
    job->counted_ns = CycleClock::ns(job->ticks);
    server_.stats.loop.execute_ns += job->counted_ns;
    suspend(cx, *job);
    job->charge_client();
    enqueue_interleaved(std::move(job));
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
    const ErrorText* const demoted = cx.command->is(Flag::write) ? &kDemotedDuringWrite : &kDemotedDuringRead;
    server_.waiters.suspend(session, {.reason = WaitReason::sliced_reply,
                                      .ends_on_role_change = session.holds_reply,
                                      .role_change_error = demoted,
                                      .on_cancel = [this, id = session.id](bool) { cancel(id); }});
}

void SlicedReplies::enqueue(Lane& lane, const std::shared_ptr<Job>& job) {
    lane.turns.enqueue(job->session, [this, &lane, job] { start(lane, job); });
}

void SlicedReplies::wake(std::uint64_t session_id) {
    const auto taken = sleeping_.extract(session_id);
    if (taken.empty()) return;
    interleaved_.push_back(std::move(taken.mapped()));
    has_work_ = true;
}

void SlicedReplies::cancel(std::uint64_t session_id) {
    wake(session_id);
    const auto is_cancelled = [session_id](const auto& job) { return job != nullptr && job->session.id == session_id; };
    for (Lane& lane : lanes_) {
        server_.stats.sliced_commands_cancelled += lane.turns.cancel(session_id);
        server_.stats.sliced_commands_cancelled += std::erase_if(lane.postponed, is_cancelled);
        if (is_cancelled(lane.running)) discard(take_running(lane));
    }
    const auto found = std::ranges::find_if(detached_, is_cancelled);
    if (found != detached_.end()) discard(take_detached(static_cast<std::size_t>(found - detached_.begin())));
    for (Jobs* const jobs : {&interleaved_, &waiting_}) {
        if (const auto job = std::ranges::find_if(*jobs, is_cancelled); job != jobs->end()) discard(take(*jobs, job));
    }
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
    lane.running->share.reset();
    return std::move(lane.running);
}

std::unique_ptr<SlicedReplies::Job> SlicedReplies::take_detached(std::size_t index) {
    std::unique_ptr<Job> job = std::move(detached_[index]);
    detached_.erase(detached_.begin() + static_cast<std::ptrdiff_t>(index));
    job->lane->end_detached();
    job->session.held_bytes = 0;
    return job;
}

std::unique_ptr<SlicedReplies::Job> SlicedReplies::take(Jobs& jobs, const Jobs::iterator& position) {
    std::unique_ptr<Job> job = std::move(*position);
    jobs.erase(position);
    job->session.held_bytes = 0;
    return job;
}

std::int64_t SlicedReplies::next_work_us() const {
    if (!has_work_) return kNeverUs;
    if (std::ranges::any_of(lanes_, &SliceLane::has_work, &Lane::turns)) return 0;
    const bool is_running = std::ranges::any_of(lanes_, [](const Lane& lane) {
        return lane.running != nullptr && !(lane.running->share && lane.running->share->is_stopped());
    });
    const bool needs_slice = is_running || !std::ranges::all_of(detached_, &Job::is_on_worker);
    return std::min({needs_slice ? pacer_.next_us() : requeue_us_,
                     interleaved_.empty() ? kNeverUs : interleaved_pacer_.next_us(),
                     waiting_.empty() ? kNeverUs : poll_us_,
                     budget_->stopped_count() == 0 ? kNeverUs : server_.clock.steady_us() + kWaitingPollUs});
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
    for (Lane& lane : lanes_) {
        if (lane.turns.may_extend_pause() && server_.write_gate.has_queued_writer()) lane.turns.pause_for_writer();
        lane.turns.work(server_.clock.steady_us());
    }
    abort_queries_that_delay_voter();
    if (lanes_[1 - next_lane_].running != nullptr) next_lane_ = 1 - next_lane_;
    if (lanes_[next_lane_].running != nullptr) continue_running(lanes_[next_lane_]);
    continue_detached();
    continue_interleaved();
    budget_->work([this](std::uint64_t session_id) { wake(session_id); });
    has_work_ = requeue_us_ != kNeverUs || !detached_.empty() || interleaved_count() != 0 ||
                budget_->stopped_count() != 0 || !std::ranges::all_of(lanes_, &SliceLane::is_free, &Lane::turns);
}

void SlicedReplies::start(Lane& lane, const std::shared_ptr<Job>& job) {
    constexpr std::int64_t kPostponeUs = 10'000;
    constexpr std::int64_t kThrottledUs = 100'000;  // within the credit of a user, so none of its rate is lost
    const Session& session = job->session;
    const bool is_throttled =
        session.has_ceiling && !session.share.is_shard_link && !session.share.of->admit_queued_read();
    retried_ = job.get();
    const bool is_postponed = is_throttled || server_.waiters.retry(job->session.id, job->request);
    retried_ = nullptr;
    if (!is_postponed) return;
    lane.postponed.push_back(job);
    requeue_us_ = std::min(requeue_us_, server_.clock.steady_us() + (is_throttled ? kThrottledUs : kPostponeUs));
}

// Returns false if the job must skip its turn.
bool SlicedReplies::admit_turn(Job& job) {
    if (!job.share) job.share.emplace(*budget_, job.session.id);
    const ReadBudget::Usage usage = job.usage();
    const ReadBudget::Verdict verdict = job.share->ask(usage);
    const bool is_queued = verdict == ReadBudget::Verdict::queue;
    job.set_queued(is_queued);
    if (verdict == ReadBudget::Verdict::fail) job.fail(kNoMemoryForRead);
    const bool may_run = is_queued ? usage.can_restart : verdict != ReadBudget::Verdict::pause;
    if (!may_run && job.lane == nullptr) job.skip_turn(is_queued);
    return may_run;
}

void SlicedReplies::continue_running(Lane& lane) {
    if (detach_running(lane) || !admit_turn(*lane.running)) return;
    if (!lane.running->run_slice(pacer_)) return complete(lane, take_running(lane));
    account_for(*lane.running);
}

bool SlicedReplies::detach_running(Lane& lane) {
    if (detached_.size() >= server_.settings.search.workers) return false;
    if (!lane.running->assign_to(*workers_, server_.settings)) return false;
    ++server_.stats.worker_queries;
    lane.turns.detach();
    lane.running->share.reset();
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

void SlicedReplies::enqueue_interleaved(std::unique_ptr<Job> job) {
    if (const std::uint64_t id = job->session.id; job->is_sleeping()) {
        job->has_slept = true;
        sleeping_.emplace(id, std::move(job));
        return;
    }
    if (!job->is_waiting()) return interleaved_.push_back(std::move(job));
    if (waiting_.empty()) poll_us_ = server_.clock.steady_us() + kWaitingPollUs;
    waiting_.push_back(std::move(job));
}

// The first job runs until it ends, waits or has used the rest of the slice.
void SlicedReplies::continue_interleaved() {
    const auto resume_waiting = [this] {
        std::ranges::move(waiting_, std::back_inserter(interleaved_));
        waiting_.clear();
    };
    if (!waiting_.empty() && server_.clock.steady_us() >= poll_us_) resume_waiting();
    if (interleaved_.empty()) return;
    const auto end_turn = [this] {
        Job& job = *interleaved_.front();
        enqueue_interleaved(take(interleaved_, interleaved_.begin()));
        account_for(job);
    };
    bool is_in_turn = false;
    interleaved_pacer_.run([&] {
        Job& job = *interleaved_.front();
        const bool has_more = (!is_in_turn && !admit_turn(job)) || job.run_steps();
        is_in_turn = has_more && !job.is_waiting();
        if (!has_more) {
            send_reply(*take(interleaved_, interleaved_.begin()));
            resume_waiting();  // before a new query can freeze the index again
        } else if (!is_in_turn) {
            end_turn();
        }
        return !interleaved_.empty();
    });
    if (is_in_turn) end_turn();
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
    if (!ended->must_restart) return send_reply(*ended);
    ++ended->restarts;
    enqueue(lane, std::move(ended));
}

void SlicedReplies::send_reply(Job& job) {
    Session& session = job.session;
    const std::uint64_t took_ns = CycleClock::ns(job.ticks);
    if (server_.call_recorder.wants(job.request, took_ns, job.elements.bytes()))
        server_.call_recorder.record(session, job.request, took_ns, job.elements.bytes(), /*was_sliced=*/true);
    session.sliced_ns = took_ns;
    server_.waiters.reply(session.id, [&](Reply& out) {
        job.write_reply(out);
        session.paced_until = session.output_end();
        server_.stats.loop.execute_ns -= std::min(server_.stats.loop.execute_ns, job.counted_ns);
    });
}

}  // namespace keel
