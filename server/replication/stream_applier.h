// SPDX-License-Identifier: BSD-3-Clause
//
// Runs the commands of a primary's stream on this server's data. Clients that wait for keys, watch or cache them hear of
// it as of any other command.
//
// The stream waits while a snapshot or a sliced command reads a key that it writes, while the result of a long
// command is precomputed, and during CLIENT PAUSE. A voter queues the commands instead. Their bytes reach the
// backlog and the AOF at once, so it can acknowledge them for QUORUM and STRONG.
//
//     direct ─ a write waits ─> queueing ─ the queue is full, or a command cannot be queued ─> draining
//        ^────────────────────────┴─────────────── the queue is empty ────────────────────────────'
//
// Invariants:
//   1. Commands run in the order of the stream.
//   2. The queue is empty before the data is saved or replaced, before the link is up again, and on a primary.
//   3. Queued commands only change keys or publish. Others may save the data or change the cluster state.
#pragma once

#include <cstdint>

#include "server/core/executor.h"
#include "server/replication/apply_queue.h"
#include "server/storage/log_applier.h"

namespace keel {

struct ReplicationDependencies;

class StreamApplier final : public CommandApplier {
  public:
    explicit StreamApplier(const ReplicationDependencies& deps);
    [[nodiscard]] Outcome apply(ArgumentList& words, std::span<const Request> batch) override;
    // A write waits for the admission checks of Origin::replication (server/request/admission_table.h).
    [[nodiscard]] bool may_wait() const override;
    [[nodiscard]] bool may_take_long(std::span<const Bytes> words, int db) override;
    [[nodiscard]] bool must_wait(std::span<const Bytes> words, int db, bool is_long) override;
    [[nodiscard]] bool look_ahead(std::span<const Bytes> words, int db) override;
    [[nodiscard]] std::uint64_t queued_bytes() const override;

    // Whether the last command had to wait, and nothing has been released since.
    [[nodiscard]] bool is_waiting() const;
    // While off, nothing waits: what was received has to be applied now.
    void allow_waiting(bool allowed);

    // Once per event-loop iteration: starts to queue, or applies a part of the queue. True: call it again at once.
    bool work();
    // Applies the whole queue. That stalls the server until the readers of its keys have finished with them.
    void apply_queued();
    // While the queue is long, but not indefinitely.
    [[nodiscard]] bool postpones_snapshots() const;
    [[nodiscard]] ApplyQueue& queue() { return queue_; }

  private:
    enum class Mode : std::uint8_t { direct, queueing, draining };

    Status run(Call& call) override;
    [[nodiscard]] Outcome apply_now(ArgumentList& words, std::span<const Request> batch);
    [[nodiscard]] bool must_delay(const Call& call, int db, bool is_long);
    [[nodiscard]] bool is_long(const Call& call, int db);
    [[nodiscard]] bool is_still_delayed() const;
    [[nodiscard]] bool may_queue() const;
    [[nodiscard]] bool is_queue_full() const;
    [[nodiscard]] bool must_first_wait();
    void apply_first();

    const ReplicationDependencies& deps_;
    ApplyQueue queue_;
    Mode mode_ = Mode::direct;
    std::int64_t queueing_since_us_ = 0;
    int waiting_db_ = 0;                 // of the last command that had to wait
    bool is_waiting_queueable_ = false;  // that command
    bool allows_waiting_ = true;
    StreamWait wait_ = StreamWait::none;  // of the last command
    bool has_queue_failed_ = false;       // each failure that the link sees lengthens its backoff
    std::uint64_t waits_since_ = 0;       // ReadViewState::releases
};

}  // namespace keel
