// SPDX-License-Identifier: BSD-3-Clause
//
// The target of an atomic slot migration. Messages from the source are in upper case; [brackets] are ledger records.
//
//     (requesting ─>) admitting ─ [importing] ─> receiving ─ SNAPSHOT-EOF ─> syncing ─> awaiting_pause ─ PAUSED ─> awaiting_grant
//                                                    │ any error                                                        │
//     failed <─ [finished] ─ the keys are deleted ─ discarding <─ RESOLVE abort ─ committed <─ [committed] ─ FAILOVER-GRANTED
//                                                                                   │ replicated: takes the slots (success)
//                                                                                   `─ RESOLVE done ─ [finished]
//
// Invariants:
//   1. This node claims the slots only after [committed] is replicated, and so all their keys are.
//   2. After a restart, a promotion, a stall or a partition, it takes them only if the source asks for that or no longer
//      claims them. The source may have given this shard up in the meantime.
//   3. Only keys of slots that this shard does not own are deleted.
//   4. COMMITTED is sent only after nodes.conf has been written with the slots.
//   5. After RESOLVE done, [finished] is written only in a config epoch that beats every claim of the source to the slots.
#pragma once

#include "cluster/atomic/job.h"

namespace keel::cluster {

// The arguments of CLUSTER SYNCSLOTS ESTABLISH, RESOLVE and EXPORT.
struct SyncRequest {
    std::string name;
    std::string node;  // the sender
    SlotSet slots;
    PeerKind kind = PeerKind::other;
    std::uint64_t memory_bytes = 0;
    std::uint64_t epoch = 0;  // a config epoch in which the source may have claimed the slots; 0: not given
    enum class Outcome : std::uint8_t { commit, abort, done } outcome = Outcome::commit;
};

class SlotImport final : public MigrationJob {
  public:
    // Call establish() or request() next.
    SlotImport(const MigrationContext& context, const std::string& name, const SlotSet& slots,
               const std::string& source);
    // Continues after a restart or a promotion.
    SlotImport(const MigrationContext& context, const MigrationRecord& record);

    // CLUSTER MIGRATION IMPORT: asks the source to start.
    void request(const Node& source);
    [[nodiscard]] bool awaits_source() const { return state_ == State::requesting; }
    void establish(ChannelId channel, const SyncRequest& request);
    // Whether a source is still sending, or about to.
    [[nodiscard]] bool is_receiving() const { return state_ < State::committed; }
    // The answer for the source; empty: not yet.
    [[nodiscard]] Bytes resolve(SyncRequest::Outcome outcome, std::uint64_t source_epoch = 0);

    [[nodiscard]] bool is_active() const override { return state_ != State::ended; }
    [[nodiscard]] bool has_work() const override { return state_ == State::discarding; }
    void poll() override;
    void on_message(Bytes message) override;
    void on_lost(const std::string& why) override;
    bool abort(Outcome outcome, const std::string& why) override;
    void abandon() override;

  private:
    enum class State : std::uint8_t {
        requesting,
        admitting,
        receiving,
        syncing,
        awaiting_pause,
        awaiting_grant,
        granted,  // [committed] has yet to be written
        committed,
        discarding,
        ended,
    };

    [[nodiscard]] Bytes running_state_name() const override;
    void enter(State state);
    void poll_admission();
    void poll_transfer();
    void poll_committed();
    [[nodiscard]] bool poll_superseded();
    [[nodiscard]] bool poll_durable();
    void poll_discarding();
    void discard(Outcome outcome, const std::string& why);
    [[nodiscard]] bool source_owns_slots() const;

    State state_;
    std::uint64_t memory_bytes_ = 0;
    std::uint64_t source_epoch_ = 0;  // from RESOLVE
    std::optional<std::uint64_t> fsync_;
    std::uint64_t save_ = 0;  // of nodes.conf with the slots
    bool may_take_ = false;   // the source is known not to serve the slots
    bool is_asked_ = false;   // by RESOLVE
    bool is_done_ = false;    // the source has released them
    bool is_superseded_ = false;
    std::int64_t unasked_us_ = 0;  // since when the source claims the slots without asking for the outcome
    Outcome discard_outcome_ = Outcome::failed;
};

}  // namespace keel::cluster
