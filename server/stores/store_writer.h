// SPDX-License-Identifier: BSD-3-Clause
//
// Saves the pending keys of one backing store in batches, behind its fence. A state machine without sockets or a clock.
//
//     on_write() ─> PendingWrites ─ take() ─> batch ─┬─ on_saved() ────> the keys are clean, unless they changed again
//                                                    ├─ on_rejected() ─> smaller batches, until one write is left
//                                                    `─ on_failure() ──> backoff, an empty batch, and the keys again
//
// Invariants:
//   1. One job runs at a time, and batch numbers grow. So after a commit, no earlier batch can commit.
//   2. A key stays pending while a batch with its value could still commit.
//   3. A load of a key never outlives a write of it, nor the end of its pending state.
//   4. A write-through reply is decided within the timeout, and succeeds only after the commit.
//
// Not here: changed fields and their age (pending_hashes.h); what follows a rejection (retry_schedule.h, replay_plan.h).
#pragma once

#include <absl/functional/function_ref.h>

#include <deque>

#include "conf/settings/stores.h"
#include "server/stores/fence.h"
#include "server/stores/load_queue.h"
#include "server/stores/pending_hashes.h"
#include "server/stores/replay_plan.h"
#include "server/stores/retry_schedule.h"

namespace keel::stores {

class StoreWriter {
  public:
    // A write that has failed so often in a batch of its own is set aside, and later gets one attempt at a time.
    static constexpr std::uint8_t kMaxLoneFailures = 8;

    class Host : public PendingHashes::Host {
      public:
        [[nodiscard]] virtual const repl::History& history() const = 0;
        // The replication offset at which the next change begins.
        [[nodiscard]] virtual std::uint64_t offset() const = 0;
        // 0 without cluster mode.
        [[nodiscard]] virtual std::uint64_t config_epoch() const = 0;
        // These keys will be encoded or changed next.
        static constexpr std::size_t kMaxPrefetchedKeys = 16;
        virtual void prefetch(std::span<const Bytes> /*keys*/) const {}
        // Each is a replicated change of a pending key: it becomes clean, or leaves memory.
        virtual void mark_saved(Bytes key, UnixMs stale_at) = 0;  // INT64_MAX: as after a load
        virtual void discard(Bytes key) = 0;
        virtual void make_all_stale() = 0;

      protected:
        ~Host() = default;
    };
    StoreWriter(const StoreSettings& settings, Host& host, LoadQueue& loads, Random& random, std::uint64_t& last_job);

    // ---- The role

    void adopt(const FoundKey& found, std::int64_t now_us);
    // On a primary, once all pending keys are adopted and its replication id would survive a crash.
    void start();
    void set_doubts_pending(bool doubts) { fence_.set_doubts_pending(doubts); }
    // Forgets everything, and changes no data. Returns the old index, which may take long to free.
    PendingWrites stop();

    // ---- Requests

    // One needs the fence.
    void want_fence() { fence_.want(); }
    [[nodiscard]] bool has_fence() const { return fence_.phase() == Fence::Phase::held; }
    // Whether a request may make further keys pending.
    [[nodiscard]] Status check_capacity() const;
    // Before the change enters the replication stream. Requires has_fence().
    void on_write(Bytes key, const KeyChange& change, std::int64_t now_us);
    // What the reply must wait for; null if nothing. An error drops the write-through writes, and replaces the reply.
    [[nodiscard]] std::shared_ptr<const KeyLoad> end_request(const Status& accepted = {});
    [[nodiscard]] bool is_written_by_request(Bytes key) const { return request_ && writes_.find(key) == request_; }
    // A request waits for the key to be saved. Fails if it was rejected.
    Status expedite(Bytes key);
    // Whether the key is a pending hash with stale fields, and its save, which a load needs, is likely soon.
    [[nodiscard]] bool needs_refresh(Bytes key) const;
    // A request has waited for that in vain. No further one does until a row has been saved.
    void give_up_refreshes() { is_slow_ = true; }
    void invalidate(Bytes key);
    void invalidate_all();

    // ---- Operators

    // Saves all writes so far without delay, until end_syncs(). Returns the argument of the next two. Requires has_fence().
    std::uint64_t begin_sync() { return sync_offset_ = end_offset_; }
    [[nodiscard]] bool is_synced(std::uint64_t offset) const { return has_fence() && saved_offset_ >= offset; }
    // Some of those writes are left, and all of them are rejected, or in one of their endless retries.
    [[nodiscard]] bool is_sync_stuck(std::uint64_t offset) const;
    void end_syncs() { sync_offset_ = 0; }
    // `delay` has become shorter. O(N)
    void end_delays() {
        for (const auto write : writes_.in(State::queued)) write->due_us = 0;
    }
    // Both return false if the key is not listed as rejected.
    bool retry(Bytes key);
    Result<bool> discard(Bytes key);
    Status take_over(bool drops_pending);

    // ---- Connectors

    struct Job {
        std::uint64_t id = 0;
        bool is_save = false;
        std::string token{};
        std::string expected{};  // of a fence job; the rest is for a save
        std::uint64_t batch = 0;
        std::string state{};
        std::size_t row_count = 0;
        std::string rows{};
    };
    // Appends the present value of a key to `rows`, or else that of `earlier`. Returns its cost in bytes. An error
    // rejects the key.
    using Encoder = absl::FunctionRef<Result<std::size_t>(const PendingWrites::Key& key,
                                                          const WriteJournal::Step* earlier, std::string& rows)>;
    [[nodiscard]] bool has_job(std::int64_t now_us) const { return next_job_us() <= now_us; }
    // Requires has_job(). `allows_repeats`: a key may occur several times in a batch of this connector.
    [[nodiscard]] Job take(std::uint64_t connector, bool allows_repeats, std::int64_t now_us, Encoder encode);
    [[nodiscard]] bool is_running(std::uint64_t job, std::uint64_t connector) const {
        return job != 0 && running_.id == job && running_.connector == connector;
    }
    [[nodiscard]] bool is_saving() const { return running_.is_save; }
    // The results of the running job. on_row() is for a fence job, and the next three are for a save.
    void on_row(const FenceRow& row, std::int64_t now_us);
    void on_saved(std::int64_t now_us);
    void on_fenced(std::int64_t now_us);
    void on_rejected(Bytes message, std::int64_t now_us);
    void on_failure(Bytes cause, std::int64_t now_us);
    void on_connector_lost(std::uint64_t connector, std::int64_t now_us);

    // ---- Time

    // Between requests. `is_paused`: the server takes no results now.
    void tick(std::int64_t now_us, bool is_paused = false);
    [[nodiscard]] std::int64_t next_tick_us() const;
    [[nodiscard]] std::int64_t next_job_us() const;
    // Makes the keys of the last batch clean, if on_saved() has left that for later.
    void clean_saved();
    // Drops some of the keys that are not to be saved, and gives change markers to some hashes that lack one.
    void tidy_some();
    [[nodiscard]] bool has_keys_to_drop() const;

    // ---- State

    [[nodiscard]] const Fence& fence() const { return fence_; }
    [[nodiscard]] const PendingWrites& pending() const { return writes_; }
    [[nodiscard]] const PendingHashes& hashes() const { return hashes_; }
    [[nodiscard]] RetrySchedule& retries() { return retries_; }
    [[nodiscard]] bool is_breaker_open() const { return failures_in_a_row_ >= kBreakerFailures; }
    [[nodiscard]] Bytes last_failure() const { return last_failure_; }
    // Why a request cannot wait any longer for `what`: STOREFENCED or STOREDOWN.
    [[nodiscard]] Error wait_error(Bytes what) const;
    // Grows whenever a waiting request or a held reply may be able to continue.
    [[nodiscard]] std::uint64_t progress() const { return progress_; }

    struct Counters {
        std::uint64_t saved = 0;
        std::uint64_t batches = 0;
        std::uint64_t errors = 0;
        std::uint64_t losses = 0;  // checks that found committed batches gone
    } counters;

  private:
    using Position = PendingWrites::Position;
    using State = PendingWrites::State;
    static constexpr unsigned kBreakerFailures = 5;
    static constexpr std::size_t kMaxBatchWrites = 1000;

    [[nodiscard]] std::int64_t timeout_us() const { return std::int64_t{settings_.timeout_ms} * 1000; }
    [[nodiscard]] std::int64_t next_batch_us() const;
    [[nodiscard]] std::uint64_t offset_saved_by_batch() const;
    void fill_batch(Job& job, Encoder encode, std::int64_t now_us);
    bool fill_replay(Job& job, Encoder encode);
    void end_job();
    void requeue_batch(bool may_be_saved);
    void note_failure(Bytes cause);
    void finish(Position write, bool is_clean, Status reply);
    void give_up(Position write, Bytes cause);
    void expire_replies(std::int64_t until_us, Bytes cause);
    [[nodiscard]] Error uncertain_error(Bytes cause) const;

    const StoreSettings& settings_;
    Host& host_;
    LoadQueue& loads_;
    Random& random_;
    std::uint64_t& last_job_;
    Fence fence_;
    PendingWrites writes_;
    PendingHashes hashes_{settings_, host_, writes_};
    RetrySchedule retries_{writes_};
    WriteJournal journal_;
    ReplayPlan replays_{writes_, journal_, settings_.holds_hashes};
    std::optional<Position> request_;  // under write-through, the write of the running request
    struct HeldReply {
        std::int64_t deadline_us;  // 0 until the next tick, so that the time of a slow script does not count
        std::shared_ptr<const KeyLoad> commit;
        Position write;  // valid until the commit is done
    };
    std::deque<HeldReply> replies_;
    struct Running {
        std::uint64_t id = 0;
        std::uint64_t connector = 0;
        bool is_save = false;
        bool allows_repeats = false;
        std::uint64_t saved_offset = 0;
        std::map<const PendingWrites::Write*, State> replayed{};  // with their states before
    } running_;
    std::int64_t job_deadline_us_ = INT64_MAX;  // for the running job's result, or for a connector to take the next
    std::uint64_t last_batch_ = 0;
    std::uint64_t committed_batch_ = 0;
    std::size_t batch_limit_ = kMaxBatchWrites;
    std::uint64_t end_offset_ = 0;    // all writes begin before it
    std::uint64_t saved_offset_ = 0;  // as in the fence row
    std::uint64_t sync_offset_ = 0;
    bool is_slow_ = false;
    bool may_commit_late_ = false;   // a batch with an unknown outcome
    bool drops_pending_ = false;     // while the fence is claimed
    bool must_check_ = false;        // the fence row, before the next batch
    bool was_check_forced_ = false;  // the last one, and no batch has committed since
    std::int64_t next_check_us_ = 0;
    std::int64_t backoff_until_us_ = 0;
    unsigned failures_in_a_row_ = 0;
    std::string last_failure_;
    std::uint64_t progress_ = 0;
};

}  // namespace keel::stores
