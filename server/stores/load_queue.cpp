// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/load_queue.h"

#include <fmt/core.h>

#include <algorithm>

namespace keel::stores {

namespace {
constexpr std::int64_t kFirstBackoffUs = 50'000;
constexpr std::int64_t kMaxBackoffUs = 5'000'000;
constexpr std::int64_t kProbeIntervalUs = 1'000'000;
// One lost connection fails a whole batch of jobs, which counts as one failure.
constexpr std::int64_t kSameFailureUs = 20'000;
constexpr std::size_t kBytesPerLoad = 256;
constexpr std::size_t kMaxQueueBytes = std::size_t{32} << 20;
}  // namespace

Error LoadQueue::down_error(Bytes cause) const {
    return Error{fmt::format("STOREDOWN can't load from backing store '{}': {}", store_name_, cause)};
}

std::shared_ptr<const KeyLoad> LoadQueue::request(Bytes key, std::int64_t now_us) {
    const auto failed = [this](Bytes cause) { return std::make_shared<KeyLoad>(KeyLoad{true, down_error(cause)}); };
    const bool fits = bytes_ + key.size() <= kMaxQueueBytes;
    if (is_breaker_open()) {
        if (fits) probe_key_ = key;  // so that one key that always fails does not keep it open
        return failed(last_failure_);
    }
    if (const auto found = by_key_.find(key); found != by_key_.end()) {
        ++counters.coalesced;
        return found->second->state;
    }
    if (!fits) return failed("too many keys are waiting");
    return start(key, now_us)->state;
}

LoadQueue::Position LoadQueue::start(Bytes key, std::int64_t now_us) {
    const auto load = loads_.insert(loads_.end(), Load{std::string{key}, now_us + timeout_us_});
    const bool is_new = by_key_.emplace(load->key, load).second;
    KEEL_CHECK(is_new);
    bytes_ += key.size() + kBytesPerLoad;
    enqueue(load, now_us);
    return load;
}

void LoadQueue::enqueue(Position load, std::int64_t due_us) {
    running_.erase(std::exchange(load->job, 0));
    load->queued = queued_.emplace(due_us, load);
}

void LoadQueue::end(Position load, Status status) {
    load->state->is_done = true;
    load->state->status = std::move(status);
    if (load->job == 0)
        queued_.erase(load->queued);
    else
        running_.erase(load->job);
    bytes_ -= load->key.size() + kBytesPerLoad;
    by_key_.erase(load->key);
    loads_.erase(load);
    ++ended_count_;
    KEEL_CHECK(loads_.size() == queued_.size() + running_.size());
}

void LoadQueue::invalidate(Bytes key) {
    if (const auto found = by_key_.find(key); found != by_key_.end()) found->second->is_invalidated = true;
}

void LoadQueue::invalidate_all() {
    for (const auto& [job, load] : running_) load->is_invalidated = true;
}

void LoadQueue::cancel(Bytes key) {
    if (const auto found = by_key_.find(key); found != by_key_.end()) end(found->second, {});
}

void LoadQueue::fail_all(const Error& error) {
    while (!loads_.empty()) end(loads_.begin(), error);
}

void LoadQueue::set_timeout(std::int64_t timeout_us) {
    for (Load& load : loads_) load.deadline_us += timeout_us - timeout_us_;
    timeout_us_ = timeout_us;
}

std::vector<LoadQueue::Job> LoadQueue::take(std::uint64_t connector, std::size_t count, std::int64_t now_us) {
    std::vector<Job> jobs;
    while (jobs.size() < count && has_job(now_us)) {
        const Position load = queued_.extract(queued_.begin()).mapped();
        load->job = ++last_job_;
        load->connector = connector;
        load->taken_us = now_us;
        load->is_invalidated = false;
        running_.emplace(load->job, load);
        jobs.push_back({load->job, load->key});
    }
    return jobs;
}

bool LoadQueue::is_running(std::uint64_t job, std::uint64_t connector) const {
    const auto found = running_.find(job);
    return found != running_.end() && found->second->connector == connector;
}

std::optional<std::string> LoadQueue::on_answer(std::uint64_t job, std::int64_t now_us) {
    const Position load = running_.at(job);
    ++counters.answers;
    counters.answer_us += static_cast<std::uint64_t>(now_us - load->taken_us);
    failures_in_a_row_ = 0;
    return key_unless_invalidated(load);
}

// After a rejected probe, the next load decides.
std::optional<std::string> LoadQueue::on_rejection(std::uint64_t job) {
    failures_in_a_row_ = std::min(failures_in_a_row_, kBreakerFailures - 1);
    return key_unless_invalidated(running_.at(job));
}

std::optional<std::string> LoadQueue::key_unless_invalidated(Position load) {
    load->was_answered = true;
    if (!load->is_invalidated) return load->key;
    enqueue(load, 0);
    return std::nullopt;
}

void LoadQueue::finish(std::uint64_t job, Status status, std::shared_ptr<const void> row) {
    if (!status) ++counters.errors;
    const Position load = running_.at(job);
    load->state->row = std::move(row);
    end(load, std::move(status));
}

void LoadQueue::on_failure(std::uint64_t job, Bytes cause, std::int64_t now_us) {
    const Position load = running_.at(job);
    std::string key = load->key;
    const std::int64_t backoff_us = std::min(kFirstBackoffUs << std::min(load->failures++, 16U), kMaxBackoffUs);
    const auto jitter_us = static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(backoff_us / 4)));
    if (const std::int64_t due_us = now_us + backoff_us - jitter_us; due_us < load->deadline_us)
        enqueue(load, due_us);
    else
        end(load, down_error(cause));
    note_failure(std::move(key), std::string{cause}, now_us);
}

void LoadQueue::note_failure(std::string key, std::string cause, std::int64_t now_us) {
    ++counters.errors;
    last_failure_ = std::move(cause);
    if (!is_breaker_open() && now_us >= next_counted_failure_us_) {
        ++failures_in_a_row_;
        next_counted_failure_us_ = now_us + kSameFailureUs;
        probe_key_ = std::move(key);
        next_probe_us_ = now_us + kProbeIntervalUs;
    }
    if (is_breaker_open()) fail_all(down_error(last_failure_));
}

void LoadQueue::on_connector_lost(std::uint64_t connector) {
    for (auto at = running_.begin(); at != running_.end();) {
        const Position load = at++->second;
        if (load->connector == connector) enqueue(load, 0);
    }
}

void LoadQueue::tick(std::int64_t now_us, bool is_paused) {
    while (!loads_.empty() && loads_.front().deadline_us <= now_us) time_out(loads_.begin(), now_us, is_paused);
    if (!is_breaker_open() || !loads_.empty() || now_us < next_probe_us_) return;
    next_probe_us_ = now_us + kProbeIntervalUs;
    start(probe_key_, now_us);
}

void LoadQueue::time_out(Position load, std::int64_t now_us, bool is_paused) {
    if (is_paused) return end(load, down_error("writes are paused"));
    if (load->was_answered) {  // the database works
        ++counters.errors;
        return end(load, down_error("the key was invalidated while it was being loaded"));
    }
    std::string key = load->key;
    const Bytes cause = load->job == 0 ? "no connector took the job in time (keel-store is busy or not running)"
                                       : "the database did not answer in time";
    end(load, down_error(cause));
    note_failure(std::move(key), std::string{cause}, now_us);
}

std::int64_t LoadQueue::next_tick_us() const {
    if (!loads_.empty()) return loads_.front().deadline_us;
    return is_breaker_open() ? next_probe_us_ : INT64_MAX;
}

}  // namespace keel::stores
