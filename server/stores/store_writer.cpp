// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/store_writer.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "persistence/tier/log_file.h"

namespace keel::stores {

namespace {
using Phase = Fence::Phase;
constexpr std::int64_t kFenceCheckUs = 1'000'000;
constexpr std::int64_t kFirstSaveBackoffUs = 50'000;
constexpr std::int64_t kHungDiskBackoffUs = 500'000;
constexpr std::size_t kMaxBatchBytes = std::size_t{1} << 20;
constexpr ErrorText kStrayHash{
    "the key was written while the server had no such store, and would erase the row's other columns. Use STORE "
    "DISCARD"};

// Keys that were pending when the server became a primary are from before this offset.
std::uint64_t first_own_offset(const repl::History& history) { return std::max<std::uint64_t>(history.first(), 1); }

// A holder keeps its own if the row has vanished or gone back. After another server, an older release may have written
// keys that have markers of that generation.
std::uint64_t generation_after(const FenceRow& row, std::uint64_t own, const repl::History& history, Random& random) {
    const FenceState state = FenceState::parse(row.state).value_or(FenceState{});
    const std::string writer = state.ids.substr(0, state.ids.find(','));
    if (own != 0 && (writer.empty() || history.contains({writer, 0}))) return own;
    return state.generation != 0 ? state.generation : random.next() | 1U;
}

// For a loop that has taken `taken` writes from the front of the list. A backlog does not fit in the CPU's caches.
void prefetch_next(const StoreWriter::Host& host, const std::list<PendingWrites::Position>& writes, std::size_t taken) {
    constexpr std::size_t kGroup = StoreWriter::Host::kMaxPrefetchedKeys;
    if (taken % kGroup != 0 || writes.size() < 2) return;
    std::array<Bytes, kGroup> keys;
    std::size_t count = 0;
    for (auto write = writes.begin(); write != writes.end() && count < kGroup; ++write)
        keys[count++] = (*write)->keys.front().name;
    host.prefetch({keys.data(), count});
}
}  // namespace

StoreWriter::StoreWriter(const StoreSettings& settings, Host& host, LoadQueue& loads, Random& random,
                         std::uint64_t& last_job)
    : settings_(settings),
      host_(host),
      loads_(loads),
      random_(random),
      last_job_(last_job),
      fence_(settings.mode == StoreMode::write_through, random) {}

// ---- The role

void StoreWriter::adopt(const FoundKey& found, std::int64_t now_us) {
    if (writes_.find(found.name)) return;
    const auto write = writes_.add(found.name, 0, now_us, now_us);
    if (settings_.holds_hashes) hashes_.adopt(write->keys.front(), found);
}

void StoreWriter::start() {
    KEEL_CHECK(fence_.phase() == Phase::off);
    end_offset_ = first_own_offset(host_.history());
    fence_.start();
}

PendingWrites StoreWriter::stop() {
    expire_replies(INT64_MAX, "the server is no longer a primary");
    end_job();
    fence_.stop();
    request_.reset();
    saved_offset_ = sync_offset_ = 0;
    may_commit_late_ = drops_pending_ = must_check_ = is_slow_ = false;
    backoff_until_us_ = 0;
    failures_in_a_row_ = 0;
    PendingWrites index = std::exchange(writes_, {});
    hashes_.stop();
    journal_.clear();
    replays_.clear();
    return index;
}

// ---- Requests

Status StoreWriter::check_capacity() const {
    if (settings_.mode == StoreMode::write_through) {
        if (is_breaker_open()) return wait_error("can't save");
        // While the fence row notes adopted keys, a successor saves its pending keys, even over later commits.
        const bool has_adopted = !writes_.all().empty() && !writes_.all().front().commit;
        if (has_adopted || saved_offset_ < first_own_offset(host_.history()))
            return wait_error("must first save older pending keys (STORE FAILED lists any rejected ones)");
    }
    if (std::cmp_less(writes_.key_count(), settings_.max_pending)) return {};
    return Error{fmt::format("STOREFULL backing store '{}' has reached max-pending, with {} unsaved keys",
                             settings_.name, writes_.key_count())};
}

void StoreWriter::on_write(Bytes key, const KeyChange& change, std::int64_t now_us) {
    KEEL_CHECK(has_fence());
    loads_.cancel(key);
    // Offset 0 stands for the adopted keys, and may count as saved already. A write is longer than one byte.
    const std::uint64_t offset = std::max({host_.offset(), end_offset_ - 1, std::uint64_t{1}});
    end_offset_ = offset + 1;
    if (settings_.mode == StoreMode::write_behind) {
        const auto write = writes_.add(key, offset, now_us, now_us + std::int64_t{settings_.delay_ms} * 1000);
        const bool is_created = settings_.holds_hashes && hashes_.on_write(write->keys.front(), change);
        return journal_.add(write->keys.front(), change, is_created);
    }
    if (request_) {
        writes_.join(*request_, key);
    } else {
        KEEL_CHECK(!writes_.find(key));
        const auto write = writes_.add(key, offset, now_us, 0);
        write->commit = std::make_shared<KeyLoad>();
        replies_.push_back({0, write->commit, write});
        request_ = write;
    }
    if (settings_.holds_hashes) hashes_.on_write(*writes_.find_key(key), change);
}

std::shared_ptr<const KeyLoad> StoreWriter::end_request(const Status& accepted) {
    const std::optional<Position> write = std::exchange(request_, std::nullopt);
    if (!write) return nullptr;
    (*write)->keys.reverse();  // into the order of their first writes, which foreign keys may need
    if (!accepted && (*write)->state == State::queued) {
        *(*write)->commit = {true, Error{accepted.error()}};
        writes_.abandon(*write);
        ++progress_;
    }
    return (*write)->commit;
}

Status StoreWriter::expedite(Bytes key) {
    const std::optional<Position> write = writes_.find(key);
    if (!write) return {};
    if ((*write)->state == State::rejected)
        return Error{"STOREREJECTED an earlier write of the key was rejected. See STORE FAILED " + settings_.name};
    writes_.expedite(*write);
    return {};
}

bool StoreWriter::needs_refresh(Bytes key) const {
    const PendingWrites::Key* const found = writes_.find_key(key);
    if (found == nullptr || !found->hash || found->hash->is_deleted) return false;
    return hashes_.stale_at(*found->hash) <= host_.now_ms() && has_fence() && failures_in_a_row_ == 0 && !is_slow_ &&
           !writes_.rejections().contains(key);
}

// A save replaces a string, but not all fields of a hash. Replicas and client-side caches learn of those after it.
void StoreWriter::invalidate(Bytes key) {
    const PendingWrites::Key* const found = writes_.find_key(key);
    if (found == nullptr) return;
    found->write->is_invalidated = true;
    if (!found->hash || found->hash->is_deleted) return;
    found->hash->stale_at = 0;
    writes_.expedite(found->write);
}

void StoreWriter::invalidate_all() {
    hashes_.invalidate_all();
    for (const State state : {State::running, State::saved}) {
        for (const auto write : writes_.in(state)) write->is_invalidated = true;
    }
}

Error StoreWriter::wait_error(Bytes what) const {
    if (fence_.phase() == Phase::refused) {
        return Error{fmt::format("STOREFENCED this server may not use backing store '{}': {}. See STORE TAKEOVER",
                                 settings_.name, fence_.refusal())};
    }
    return Error{fmt::format("STOREDOWN backing store '{}' {}{}", settings_.name, what,
                             failures_in_a_row_ == 0 ? "" : ": " + last_failure_)};
}

Error StoreWriter::uncertain_error(Bytes cause) const {
    return Error{
        fmt::format("UNCERTAIN backing store '{}' may or may not have saved the write: {}", settings_.name, cause)};
}

// ---- Operators

bool StoreWriter::is_sync_stuck(std::uint64_t offset) const {
    if (replays_.is_open_before(offset)) return false;
    const auto& all = writes_.all();
    const auto other = std::ranges::find_if(all, [](const auto& write) {
        return write.state != State::rejected && (!write.is_repeat || write.state == State::saved);
    });
    return !all.empty() && all.front().offset < offset && (other == all.end() || other->offset >= offset);
}

bool StoreWriter::retry(Bytes key) {
    const std::optional<Position> write = writes_.find(key);
    if (!write || !writes_.rejections().contains(key)) return false;
    writes_.retry(*write);
    return true;
}

Result<bool> StoreWriter::discard(Bytes key) {
    clean_saved();
    const std::optional<Position> write = writes_.find(key);
    if (!write || !writes_.rejections().contains(key)) return false;
    if ((*write)->state != State::rejected && (may_commit_late_ || running_.is_save))
        return Error{"TRYAGAIN the key is being saved again"};
    finish(*write, false, {});
    return true;
}

Status StoreWriter::take_over(bool drops_pending) {
    if (fence_.phase() != Phase::refused)
        return Error{fmt::format("ERR backing store '{}' has not been refused the fence", settings_.name)};
    end_job();  // a check, whose result would be taken for that of the claim
    fence_.take_over(drops_pending, host_.history());
    return {};
}

// ---- Jobs

std::uint64_t StoreWriter::offset_saved_by_batch() const {
    const PendingWrites::Write* const oldest = writes_.oldest_waiting();
    return std::max(saved_offset_, oldest != nullptr ? oldest->offset : end_offset_);
}

std::int64_t StoreWriter::next_batch_us() const {
    if (may_commit_late_ || (saved_offset_ < sync_offset_ && offset_saved_by_batch() >= sync_offset_)) return 0;
    if (replays_.has_group() || hashes_.is_marked_offset_due()) return 0;
    const std::list<Position>& queued = writes_.in(State::queued);
    if (settings_.mode == StoreMode::write_through && writes_.all().empty())
        return saved_offset_ < first_own_offset(host_.history()) ? 0 : INT64_MAX;  // for check_capacity()
    if (queued.empty()) return INT64_MAX;
    const bool is_full =
        queued.size() >= kMaxBatchWrites || std::cmp_greater_equal(2 * writes_.key_count(), settings_.max_pending);
    return is_full || saved_offset_ < sync_offset_ ? 0 : queued.front()->due_us;
}

std::int64_t StoreWriter::next_job_us() const {
    if (running_.id != 0) return INT64_MAX;
    switch (fence_.phase()) {
        case Phase::off:
        case Phase::released: return INT64_MAX;
        case Phase::reading:
        case Phase::claiming: return backoff_until_us_;
        case Phase::claimed: return has_keys_to_drop() ? INT64_MAX : backoff_until_us_;
        case Phase::refused: return std::max(backoff_until_us_, next_check_us_);
        case Phase::held: break;
    }
    return std::max(backoff_until_us_, std::min(next_check_us_, next_batch_us()));
}

StoreWriter::Job StoreWriter::take(std::uint64_t connector, bool allows_repeats, std::int64_t now_us, Encoder encode) {
    KEEL_CHECK(has_job(now_us) && !request_ && writes_.in(State::running).empty());
    fence_.follow(host_.history());
    end_offset_ = std::max(end_offset_, first_own_offset(host_.history()));
    const bool is_claimed = fence_.phase() == Phase::claimed;
    Job job{.id = ++last_job_,
            .is_save = !must_check_ && (is_claimed || (has_fence() && next_batch_us() <= now_us)),
            .token = fence_.token(),
            .expected = fence_.expected()};
    running_ = {job.id, connector, job.is_save, allows_repeats};
    job_deadline_us_ = now_us + 2 * timeout_us();  // the connector's own limit comes first, and names the cause
    if (!job.is_save) return job;

    // A successor that has missed the drops must repeat them.
    if (is_claimed && drops_pending_) end_offset_ = std::max(end_offset_, host_.offset());
    if (!allows_repeats) replays_.clear();
    if (hashes_.is_marked_offset_due())
        hashes_.set_marked_offset(host_.offset());  // in an empty batch, which no row can spoil
    else if (!is_claimed && !may_commit_late_ && !fill_replay(job, encode))
        fill_batch(job, encode, now_us);
    const PendingWrites::Write* const oldest = writes_.oldest_waiting();
    const bool has_acknowledged = settings_.mode == StoreMode::write_behind || (oldest != nullptr && !oldest->commit);
    running_.saved_offset = offset_saved_by_batch();
    job.batch = ++last_batch_;
    const FenceState state{has_acknowledged,       running_.saved_offset, host_.history().ids(),
                           host_.config_epoch(),   hashes_.generation(),  job.batch,
                           hashes_.marked_offset()};
    job.state = state.text();
    return job;
}

void StoreWriter::fill_batch(Job& job, Encoder encode, std::int64_t now_us) {
    const std::list<Position>& queued = writes_.in(State::queued);
    std::size_t cost = 0;
    for (std::size_t i = 0; i < batch_limit_ && !queued.empty(); ++i) {
        prefetch_next(host_, queued, i);
        const auto write = queued.front();
        if (cost >= kMaxBatchBytes || job.row_count >= kMaxBatchWrites || (write->is_isolated && i > 0)) return;
        if (write->lone_failures == kMaxLoneFailures) {
            // Empty batches have committed between its failures, so the cause may be this row: locked, or too slow.
            --write->lone_failures;
            writes_.reject(write, last_failure_ + " (retried automatically)");
            retries_.set_aside(write->keys.front().name, now_us);
            continue;
        }
        const std::size_t old_size = job.rows.size();
        const auto encode_all = [&]() -> Status {
            for (const PendingWrites::Key& key : write->keys) {
                if (key.hash && key.hash->is_stray) return kStrayHash;
                KEEL_TRY(const std::size_t bytes, encode(key, nullptr, job.rows));
                cost += bytes;
            }
            return {};
        };
        if (const Status encoded = encode_all(); !encoded) {
            job.rows.resize(old_size);
            if (encoded.error().text().ends_with(tier::kDiskTimeout.text)) {  // the value is intact
                backoff_until_us_ = now_us + kHungDiskBackoffUs;
                return;
            }
            write->commit ? give_up(write, encoded.error().text()) : writes_.reject(write, encoded.error().text());
            continue;
        }
        job.row_count += static_cast<std::size_t>(std::ranges::distance(write->keys));
        writes_.start(write);
        if (write->is_isolated) return;
    }
}

// Returns false, and leaves the job empty, if there is nothing to replay.
bool StoreWriter::fill_replay(Job& job, Encoder encode) {
    const std::vector<WriteJournal::Step> steps = replays_.take_group();
    std::size_t cost = 0;
    for (const WriteJournal::Step& step : steps) {
        const Result<std::size_t> bytes = encode(step.write->keys.front(), step.is_last ? nullptr : &step, job.rows);
        cost += bytes ? *bytes : kMaxBatchBytes;
        if (cost < kMaxBatchBytes) continue;
        job.rows.clear();
        return false;
    }
    job.row_count = steps.size();
    for (const WriteJournal::Step& step : steps) {
        if (!step.is_last) continue;
        running_.replayed.emplace(&*step.write, step.write->state);
        writes_.start(step.write);
    }
    return !steps.empty();
}

// ---- Results

void StoreWriter::end_job() {
    running_ = {};
    job_deadline_us_ = INT64_MAX;
    ++progress_;
}

void StoreWriter::on_row(const FenceRow& row, std::int64_t now_us) {
    KEEL_CHECK(running_.id != 0 && !running_.is_save);
    end_job();
    was_check_forced_ = std::exchange(must_check_, false);
    next_check_us_ = now_us + kFenceCheckUs;
    fence_.set_config_epoch(host_.config_epoch());
    if (fence_.lacks_batch(row, committed_batch_)) {
        ++counters.losses;
        loads_.invalidate_all();
        invalidate_all();
        host_.make_all_stale();
        may_commit_late_ = true;  // a copy of a lost batch. The empty batch also brings the state up to date
    }
    const bool had_fence = has_fence();
    if (const auto succession = fence_.on_row(row, host_.history(), writes_.key_count() != 0)) {
        drops_pending_ = succession->drops_pending;
        saved_offset_ = std::max(saved_offset_, succession->saved_offset);  // a holder may have claimed again
        may_commit_late_ = false;
        const std::uint64_t own = hashes_.generation();
        const std::uint64_t generation =
            settings_.holds_hashes ? generation_after(row, own, host_.history(), random_) : 0;
        if (generation != own) {
            hashes_.start(generation, succession->has_markers);
            const bool is_marked = (own == 0 && succession->has_markers) || !hashes_.lacks_markers();
            hashes_.set_marked_offset(is_marked ? std::optional{host_.history().first()} : std::nullopt);
        }
    }
    if (had_fence && !has_fence()) {
        may_commit_late_ = false;
        expire_replies(INT64_MAX, "another server has taken the fence");
    }
    if (!may_commit_late_) failures_in_a_row_ = 0;
}

void StoreWriter::on_saved(std::int64_t now_us) {
    KEEL_CHECK(running_.is_save && running_.saved_offset >= saved_offset_);
    saved_offset_ = running_.saved_offset;
    committed_batch_ = last_batch_;
    was_check_forced_ = false;
    end_job();
    may_commit_late_ = drops_pending_ = false;
    next_check_us_ = now_us + kFenceCheckUs;
    clean_saved();
    if (!has_fence()) {  // the previous holder may have changed any row
        fence_.on_commit();
        loads_.invalidate_all();
        hashes_.invalidate_all();
        host_.make_all_stale();
    }
    const std::list<Position>& batch = writes_.in(State::running);
    // An empty batch does not show that rows can be saved.
    if (!batch.empty() || writes_.in(State::queued).empty()) failures_in_a_row_ = 0;
    if (batch.empty()) return;
    ++counters.batches;
    is_slow_ = false;
    batch_limit_ = std::min(2 * batch_limit_, kMaxBatchWrites);
    while (!batch.empty()) {
        counters.saved += static_cast<std::uint64_t>(std::ranges::distance(batch.front()->keys));
        writes_.commit(batch.front());
    }
    retries_.on_commit();
    retries_.tick(now_us);
    // Otherwise the keys become clean while the database works on the next batch.
    if (settings_.mode == StoreMode::write_through || writes_.in(State::queued).empty()) clean_saved();
}

void StoreWriter::clean_saved() {
    const std::list<Position>& saved = writes_.in(State::saved);
    for (std::size_t i = 0; !saved.empty(); ++i) {
        prefetch_next(host_, saved, i);
        finish(saved.front(), !saved.front()->is_invalidated, {});
    }
}

// The connector may have repeated a batch that had committed, so the row decides.
void StoreWriter::on_fenced(std::int64_t now_us) {
    on_failure("the fence row did not match", now_us);
    if (failures_in_a_row_ == 1) backoff_until_us_ = 0;
    must_check_ = true;
}

void StoreWriter::on_rejected(Bytes message, std::int64_t now_us) {
    const std::list<Position>& batch = writes_.in(State::running);
    if (batch.empty()) return on_failure(message, now_us);
    KEEL_CHECK(!may_commit_late_);
    const Running job = std::move(running_);
    end_job();
    ++counters.errors;
    failures_in_a_row_ = 0;
    if (!job.replayed.empty()) {
        for (const auto write : std::vector<Position>{batch.begin(), batch.end()}) {
            const bool was_rejected = job.replayed.at(&*write) == State::rejected;
            was_rejected ? writes_.reject_again(write) : writes_.requeue(write, false);
            if (was_rejected) retries_.resume(*write, now_us);
        }
        return replays_.on_group_rejected(now_us);
    }
    if (batch.size() > 1) return requeue_batch(false);
    const auto write = batch.front();
    if (write->commit) {
        return finish(write, false,
                      write->may_be_saved ? uncertain_error(message) : Error{fmt::format("STOREREJECTED {}", message)});
    }
    if (write->rejection_count < UINT8_MAX) ++write->rejection_count;
    write->lone_failures = 0;  // the database has answered, so the row is neither locked nor too slow
    writes_.reject(write, message);
    retries_.add(*write, now_us);
    if (job.allows_repeats) replays_.on_rejected(*write);
}

void StoreWriter::on_failure(Bytes cause, std::int64_t now_us) {
    KEEL_CHECK(running_.id != 0);
    may_commit_late_ = may_commit_late_ || running_.is_save;
    end_job();
    requeue_batch(true);
    const std::int64_t backoff_us = std::min(kFirstSaveBackoffUs << failures_in_a_row_, kFenceCheckUs);
    const auto jitter_us = static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(backoff_us / 4)));
    backoff_until_us_ = now_us + backoff_us - jitter_us;
    note_failure(cause);
}

// Its successor cannot know of a failover of the database, and the next batch would overwrite the evidence.
void StoreWriter::on_connector_lost(std::uint64_t connector, std::int64_t now_us) {
    const bool has_just_checked = was_check_forced_ && now_us < next_check_us_;  // it may reconnect after each job
    if (has_fence() && !has_just_checked) must_check_ = true;
    if (is_running(running_.id, connector)) on_failure("the connector has disconnected", now_us);
}

void StoreWriter::note_failure(Bytes cause) {
    ++counters.errors;
    failures_in_a_row_ = std::min(failures_in_a_row_ + 1, kBreakerFailures);
    last_failure_ = cause;
}

// Halving finds a rejected write, and also a size that a slow database commits in time.
void StoreWriter::requeue_batch(bool may_be_saved) {
    const std::list<Position>& batch = writes_.in(State::running);
    const bool is_alone = batch.size() == 1;
    if (batch.size() > 1) batch_limit_ = batch.size() / 2;
    while (!batch.empty()) {
        const auto write = batch.back();
        write->may_be_saved = write->may_be_saved || may_be_saved;
        write->is_isolated = is_alone;
        if (is_alone && !write->commit) ++write->lone_failures;
        write->due_us = 0;
        writes_.requeue(write, !is_alone);
        if (write->commit && write->commit->is_done) writes_.abandon(write);
    }
}

void StoreWriter::finish(Position write, bool is_clean, Status reply) {
    for (const PendingWrites::Key& key : write->keys) {
        if (write->has_successor && key.hash) hashes_.pass_to_successor(key);
        if (write->has_successor) break;
        loads_.cancel(key.name);
        const UnixMs stale_at = key.hash ? hashes_.stale_at_after_save(*key.hash) : INT64_MAX;
        is_clean ? host_.mark_saved(key.name, stale_at) : host_.discard(key.name);
    }
    if (write->commit && !write->commit->is_done) *write->commit = {true, std::move(reply)};
    writes_.remove(write);
    ++progress_;
}

// ---- Time

void StoreWriter::give_up(Position write, Bytes cause) {
    *write->commit = {true, uncertain_error(cause)};
    if (write->state == State::queued) writes_.abandon(write);
    ++progress_;
}

void StoreWriter::expire_replies(std::int64_t until_us, Bytes cause) {
    for (; !replies_.empty(); replies_.pop_front()) {
        const HeldReply& reply = replies_.front();
        if (reply.commit->is_done) continue;
        if (reply.deadline_us > until_us) return;
        give_up(reply.write, cause);
    }
}

void StoreWriter::tick(std::int64_t now_us, bool is_paused) {
    for (auto reply = replies_.rbegin(); reply != replies_.rend() && reply->deadline_us == 0; ++reply)
        reply->deadline_us = now_us + timeout_us();
    expire_replies(now_us, failures_in_a_row_ == 0 ? "the commit was not acknowledged in time" : Bytes{last_failure_});
    if (replays_.tick(now_us)) ++progress_;
    retries_.tick(now_us);
    if (writes_.all().empty()) journal_.clear();
    if (running_.id == 0 && !has_job(now_us)) {
        job_deadline_us_ = INT64_MAX;
    } else if (job_deadline_us_ == INT64_MAX || (is_paused && job_deadline_us_ <= now_us)) {
        job_deadline_us_ = now_us + timeout_us();
    } else if (job_deadline_us_ <= now_us && running_.id != 0) {
        on_failure("the database did not answer in time", now_us);
    } else if (job_deadline_us_ <= now_us) {
        note_failure("no connector took the job in time (keel-store is busy or not running)");
        job_deadline_us_ = now_us + timeout_us();
        ++progress_;
    }
}

std::int64_t StoreWriter::next_tick_us() const {
    return std::min(job_deadline_us_, replies_.empty() ? INT64_MAX : replies_.front().deadline_us);
}

bool StoreWriter::has_keys_to_drop() const {
    if (fence_.phase() == Phase::claimed && drops_pending_) return writes_.key_count() != 0;
    return !may_commit_late_ && !writes_.in(State::abandoned).empty();
}

void StoreWriter::tidy_some() {
    clean_saved();
    const std::list<Position>& abandoned = writes_.in(State::abandoned);
    for (std::size_t i = 0; i < kMaxBatchWrites && has_keys_to_drop(); ++i)
        finish(abandoned.empty() ? writes_.oldest() : abandoned.front(), false, uncertain_error("the fence was lost"));
    if (has_fence() && hashes_.lacks_markers()) hashes_.mark_some();
}

}  // namespace keel::stores
