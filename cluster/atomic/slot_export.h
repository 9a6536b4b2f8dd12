// SPDX-License-Identifier: BSD-3-Clause
//
// The source of an atomic slot migration. Messages from the target are in upper case; [brackets] are ledger records.
//
//     connecting ─ OK ─> waiting ─> snapshotting ─> streaming ─ REQUEST-PAUSE ─> pausing ─> paused
//                                                                                             │ REQUEST-FAILOVER [granted]
//     success <─ [finished] ─ cleaning <─ [released] ─ COMMITTED ─ granted <─ replicated ─ granting
//                                 ^                                   │ the channel is lost, a restart, a failover
//                                 `────── COMMITTED ───────────── in_doubt ─ ABORTED ─> rolling_back ─ [finished] ─> failed
//
// Before `granted`, any error ends the migration and this node keeps the slots. In doubt, it asks the primary of the target's
// shard. Valkey cannot be asked: its claim to the slots counts as COMMITTED, and a timeout as ABORTED.
//
// Invariants:
//   1. From `paused` until the outcome is known, no request for the slots runs.
//   2. FAILOVER-GRANTED is sent only after [granted] is replicated, so that a successor does not serve the slots either.
//   3. Keys are deleted only after [released], which needs the target's word.
//   4. After a stall or a partition, the handover waits for configuration updates. A successor that was elected meanwhile
//      would lack [granted], and never send the outcome to the target.
#pragma once

#include "cluster/atomic/job.h"

namespace keel::cluster {

class SlotExport final : public MigrationJob {
  public:
    SlotExport(const MigrationContext& context, const std::string& name, const SlotSet& slots, const Node& target);
    // Continues after a restart or a promotion.
    SlotExport(const MigrationContext& context, const MigrationRecord& record);

    // Requests for the slots must wait, and can expect to be answered soon.
    [[nodiscard]] bool is_handing_over() const;

    [[nodiscard]] bool is_active() const override { return state_ != State::ended; }
    [[nodiscard]] bool has_work() const override { return state_ == State::cleaning && barrier_.has_passed(); }
    void poll() override;
    void on_message(Bytes message) override;
    void on_lost(const std::string& why) override;
    bool abort(Outcome outcome, const std::string& why) override;
    void abandon() override;

  private:
    enum class State : std::uint8_t {
        connecting,
        waiting,
        snapshotting,
        streaming,
        pausing,
        paused,
        granting,
        granted,
        in_doubt,
        rolling_back,
        cleaning,
        notifying,  // the outcome is known; the target's shard has yet to receive it
        ended,
    };

    [[nodiscard]] Bytes running_state_name() const override;
    void enter(State state);
    void connect(const Node& target);
    void poll_transfer();
    void poll_outcome();
    void poll_cleaning();
    void poll_notifying();
    [[nodiscard]] bool may_hand_over() const;
    [[nodiscard]] bool is_target_gone() const;
    void roll_back(Outcome outcome, const std::string& why, bool is_certain);
    // Sends RESOLVE to the primary of the target's shard, unless that is under way.
    void ask(const char* outcome);

    State state_;
    bool has_failover_request_ = false;
    bool is_committed_ = false;  // as the target has reported
    bool is_rollback_certain_ = false;
    Outcome rollback_outcome_ = Outcome::failed;
    std::string rollback_reason_;
    std::int64_t paused_us_ = 0;
    std::int64_t asked_us_ = 0;
    std::string asked_node_;
    std::uint64_t save_ = 0;  // of nodes.conf without the slots
};

}  // namespace keel::cluster
