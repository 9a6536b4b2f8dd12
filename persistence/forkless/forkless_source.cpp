// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/forkless/forkless_source.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <tuple>
#include <utility>

#include "conf/settings/observation.h"
#include "conf/settings/snapshot.h"
#include "datatypes/encodings/used_memory.h"
#include "persistence/forkless/recorder.h"
#include "persistence/tier/timed_read.h"
#include "protocol/base/background.h"
#include "protocol/base/log.h"
#include "protocol/base/memory_use.h"

namespace keel {

namespace {
constexpr ErrorText kCancelled{"the snapshot was cancelled"};
constexpr ErrorText kAlreadyLogged{"the snapshot has failed"};
}  // namespace

struct ForklessSource::Job {
    Job(rdb::SnapshotPlan plan, std::uint64_t limit) : stream(std::move(plan)), limit_bytes(limit) {}

    [[nodiscard]] bool has_ended(std::chrono::seconds patience = {}) const {
        return succeeded.wait_for(patience) == std::future_status::ready;
    }
    [[nodiscard]] bool can_be_joined() const {
        return has_ended() && !(has_abandoned_reads && tier::has_abandoned_reads());
    }

    forkless::TapeStream stream;
    const std::uint64_t limit_bytes;
    std::optional<forkless::Recorder> recorder;  // until the snapshot fails or is stopped
    std::string failure_text;
    std::shared_future<bool> succeeded;
    std::uint64_t progress = 0;
    std::int64_t progress_us = 0;
    bool has_work = true;
    bool is_stopped = false;
    bool is_stalled = false;
    bool has_abandoned_reads = false;      // set by the thread before it ends
    Background thread{[] {}, "snapshot"};  // last: its destructor waits for the sink
};

ForklessSource::ForklessSource(Keyspace& keyspace, const SettingsView& settings, const Clock& clock)
    : keyspace_(keyspace),
      settings_(settings),
      clock_(clock),
      pacer_(clock, keyspace.background_time, settings.debug.slice_delay_us) {}

ForklessSource::~ForklessSource() {
    stop(last_id_);
    static_cast<void>(wait(last_id_));
    for (std::unique_ptr<Job>& job : abandoned_) {
        if (!job->can_be_joined()) std::ignore = job.release();  // its thread ends with the process
    }
}

std::uint64_t ForklessSource::buffer_limit_bytes() const {
    constexpr std::uint64_t kMinBytes = std::uint64_t{64} << 20;
    constexpr std::uint64_t kPercent = 2;
    if (job_ != nullptr) return job_->limit_bytes;
    const std::uint64_t configured = settings_.snapshot.buffer_limit_bytes;
    if (configured != 0) return configured;
    return std::min(std::max(kMinBytes, used_memory() / 100 * kPercent), keyspace_.pool.size_bytes / 4);
}

Result<int> ForklessSource::start(const rdb::SnapshotContent& content, const SnapshotTask& task) {
    std::erase_if(abandoned_, [](const std::unique_ptr<Job>& job) { return job->can_be_joined(); });
    const std::uint64_t limit_bytes = buffer_limit_bytes();
    rdb::SnapshotPlan plan = rdb::plan_snapshot(content);
    plan.options.max_squeezed_bytes = limit_bytes;
    auto job = std::make_unique<Job>(std::move(plan), limit_bytes);
    if (!job->thread.started()) return Error{job->thread.started().error()};
    const std::chrono::seconds max_wait{task.needs_event_loop ? 0 : settings_.snapshot.stall_timeout_s};
    job->recorder.emplace(keyspace_, job->stream, limit_bytes, max_wait);
    job->failure_text = task.failure_text;
    job->progress_us = clock_.steady_us();
    std::promise<bool> result;
    job->succeeded = result.get_future();
    const int id = --last_id_;
    job->thread.submit([own = task, id, &job = *job, result = std::move(result)]() mutable {
        own.in_thread();
        const Status done = own.sink(id, job.stream);
        const bool is_known = !done && (done.error().is(kCancelled) || done.error().is(kAlreadyLogged));
        if (!done && !is_known && !own.failure_text.empty())
            log_warning("{}: {}", own.failure_text, done.error().text());
        if (!done) job.stream.abort(kAlreadyLogged);  // the recorder must not wait for this sink
        own = {};                                     // closes what the sink owns
        job.has_abandoned_reads = tier::has_this_thread_abandoned_reads();
        result.set_value(done.has_value());
    });
    figures_ = {.told_us = job->progress_us};
    job_ = std::move(job);
    return int{id};
}

void ForklessSource::run_slice() {
    Job& job = *job_;
    if (!job.recorder) return;
    forkless::Recorder& recorder = *job.recorder;
    job.has_work = pacer_.run([&recorder] { return recorder.step(); });
    recorder.update_state();
    figures_ = {.keys_written = job.stream.keys_read(),
                .copied_bytes = recorder.buffer_bytes(),
                .copied_peak = recorder.peak_bytes(),
                .told_us = clock_.steady_us()};
    check_progress();
    // Writers must not wait for a sink that has failed.
    if (job.stream.is_aborted() || (!job.has_work && job.has_ended())) job.recorder.reset();
}

void ForklessSource::check_progress() {
    constexpr std::int64_t kPatienceWithoutWriters = 6;
    Job& job = *job_;
    const std::uint64_t progress = job.stream.progress();
    const bool is_idle = job.stream.queued_bytes() == 0 && !job.recorder->has_ended();
    if (std::exchange(job.progress, progress) != progress || is_idle || (!job.has_work && job.has_ended())) {
        job.progress_us = figures_.told_us;
        return;
    }
    const std::int64_t stalled_s = (figures_.told_us - job.progress_us) / 1'000'000;
    // Writers also wait for the memory of the buffer.
    const bool delays_writers = keyspace_.views.has_waiting_writer || allocatable_bytes() == 0;
    const std::int64_t factor = delays_writers ? 1 : kPatienceWithoutWriters;
    if (stalled_s < factor * settings_.snapshot.stall_timeout_s || !job.stream.try_abort(kAlreadyLogged)) return;
    if (!job.failure_text.empty()) {
        log_warning("{}: its disk or replica has accepted no data for {} s (`snapshot-stall-timeout`)",
                    job.failure_text, stalled_s);
    }
    job.is_stalled = true;
}

std::optional<std::int64_t> ForklessSource::next_work_us(std::int64_t now_us) const {
    constexpr std::int64_t kSinkPollUs = 1000;
    if (job_ == nullptr || !job_->recorder) return std::nullopt;
    return job_->has_work ? pacer_.next_us() : now_us + kSinkPollUs;
}

void ForklessSource::stop(int id) {
    if (!running(id)) return;
    job_->is_stopped = true;
    job_->stream.abort(kCancelled);
    job_->recorder.reset();
}

std::optional<SnapshotSource::End> ForklessSource::poll(int id) {
    if (!running(id) || !(job_->has_ended() || job_->is_stalled)) return std::nullopt;
    return end();
}

std::optional<SnapshotSource::End> ForklessSource::wait(int id) {
    if (!running(id)) return std::nullopt;
    if (!job_->is_stalled && !job_->has_ended(std::chrono::seconds{1}))
        log_warning("The snapshot thread was cancelled, but is still waiting for the disk");
    return end();
}

SnapshotSource::End ForklessSource::end() {
    std::unique_ptr<Job> job = std::move(job_);
    const bool has_ended = job->has_ended();
    End result{job->is_stopped ? Outcome::stopped : Outcome::failed, 0, std::exchange(figures_, {}).copied_peak};
    job->stream.abort(kCancelled);
    job->recorder.reset();
    if (has_ended && job->succeeded.get()) result.outcome = Outcome::good;
    if (!job->can_be_joined()) abandoned_.push_back(std::move(job));
    return result;
}

}  // namespace keel
