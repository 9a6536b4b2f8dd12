// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/atomic/slot_export.h"

#include <fmt/format.h>

#include <algorithm>

#include "protocol/base/log.h"
#include "protocol/base/number.h"

namespace keel::cluster {

using Step = MigrationRecord::Step;

SlotExport::SlotExport(const MigrationContext& context, const std::string& name, const SlotSet& slots,
                       const Node& target)
    : MigrationJob(context, {.name = name, .is_export = true, .slots = slots, .peer = target.id}),
      state_(State::connecting) {
    log_notice("Slot migration {} of {} slots to node {} has started", name, slots.count(), target.text());
    connect(target);
}

// Only a bus message shows that the target is keel. With Valkey's protocol, a timeout could undo a committed handover.
void SlotExport::connect(const Node& target) {
    if (target.data_received_us == 0) return;
    std::vector<std::string> request{"ESTABLISH", "SOURCE", cx_.self().id, "NAME", summary_.name};
    if (target.is_keel) {
        request.insert(request.end(),
                       {"KEEL", std::string{name_of(cx_.has_voters() ? PeerKind::voters : PeerKind::keel)}, "MEMORY",
                        integer_text(static_cast<std::int64_t>(cx_.host.memory_of(summary_.slots)))});
    }
    append_ranges(request);
    channel_ = cx_.host.dial(target);
    cx_.host.send(channel_, request);
}

SlotExport::SlotExport(const MigrationContext& context, const MigrationRecord& record)
    : MigrationJob(
          context,
          {.name = record.name, .is_export = true, .slots = record.slots, .peer = record.peer, .kind = record.kind}),
      state_(State::in_doubt),
      paused_us_(now()) {
    // If nodes.conf still has the slots, no key was deleted yet, or they have returned since an old snapshot was saved.
    // An unknown target means that the snapshot was restored into another cluster.
    const bool is_current = !record.slots.intersects(cx_.self().slots) && cx_.node.nodes().find(record.peer) != nullptr;
    if (record.step == Step::released && is_current) state_ = State::cleaning;
    log_notice("Resuming slot migration {} to node {}", record.name, record.peer);
}

bool SlotExport::is_handing_over() const {
    if (state_ == State::paused || state_ == State::granting) return true;
    const bool is_undecided = state_ == State::granted || state_ == State::in_doubt || state_ == State::rolling_back;
    return is_undecided && now() - paused_us_ <= cx_.handover_timeout_us();
}

Bytes SlotExport::running_state_name() const {
    switch (state_) {
        case State::connecting: return "reading-establish-response";
        case State::waiting: return "waiting-to-snapshot";
        case State::snapshotting: return "snapshotting";
        case State::streaming: return "replicating";
        case State::pausing: return "waiting-to-pause";
        case State::paused:
        case State::granting: return "failover-paused";
        case State::granted: return "failover-granted";
        case State::in_doubt: return "in-doubt";
        default: return "cleaning-up";
    }
}

void SlotExport::enter(State state) {
    if (state_ >= State::paused && state_ <= State::rolling_back) summary_.pause_us = now() - paused_us_;
    state_ = state;
    summary_.updated_us = now();
}

void SlotExport::poll() {
    if (state_ <= State::granting) poll_transfer();
    if (state_ == State::granted || state_ == State::in_doubt) poll_outcome();
    if (state_ == State::rolling_back && cx_.host.can_write() && (is_rollback_certain_ || cx_.may_take_epoch())) {
        if (!is_rollback_certain_) cx_.handover.reclaim();
        write_record(Step::finished);
        set_outcome(rollback_outcome_, rollback_reason_);
        enter(is_rollback_certain_ ? State::ended : State::notifying);
    }
    if (state_ == State::cleaning) poll_cleaning();
    if (state_ == State::notifying) poll_notifying();
}

void SlotExport::poll_transfer() {
    const Node* const target = cx_.node.nodes().find(summary_.peer);
    const auto fail = [this](const char* why) { static_cast<void>(abort(Outcome::failed, why)); };
    if (!summary_.slots.without(cx_.self().slots).empty()) return fail("Slots are no longer owned by myself");
    if (target == nullptr || target->is_fail) return fail("The target node has failed or left the cluster");
    const bool is_alive = state_ == State::connecting ? time_in_state_us() <= cx_.host.idle_timeout_us() : keep_alive();
    if (!is_alive) return fail("Timed out after too long with no interaction");
    if (state_ >= State::paused && now() - paused_us_ > cx_.handover_timeout_us())
        return fail("Timed out before streaming completed");

    if (state_ == State::connecting && channel_ == 0) connect(*target);
    // The migration that brought these slots here must have ended on both sides.
    const auto overlaps = [this](const auto& named) { return named.second.slots.intersects(summary_.slots); };
    if (state_ == State::waiting && std::ranges::none_of(cx_.ledger.records(), overlaps) &&
        cx_.host.start_transfer(channel_, summary_.slots, *target))
        enter(State::snapshotting);
    // The writes that were made during the snapshot go first. The target then has little left to do during the pause.
    if (state_ == State::snapshotting && cx_.host.has_caught_up(channel_)) {
        cx_.host.send(channel_, {"SNAPSHOT-EOF"});
        enter(State::streaming);
    }
    if (state_ == State::pausing && cx_.host.has_caught_up(channel_) && may_hand_over() &&
        !cx_.handover.context().host.data().is_migrating_keys && !cx_.holds.prevents_pause) {
        const Result<bool> is_prepared = cx_.host.prepare_handover(channel_);
        if (!is_prepared) return static_cast<void>(abort(Outcome::failed, std::string{is_prepared.error().text()}));
        if (!*is_prepared) return;
        cx_.host.end_transfer(channel_);
        cx_.host.send(channel_, {"PAUSED"});
        paused_us_ = now();
        enter(State::paused);
    }
    if (state_ == State::paused && has_failover_request_ && may_hand_over()) {
        write_record(Step::granted);
        enter(State::granting);
    }
    if (state_ == State::granting && barrier_.poll(cx_)) {
        cx_.host.send(channel_, {"FAILOVER-GRANTED"});
        enter(State::granted);
    }
}

// Invariant 4.
bool SlotExport::may_hand_over() const {
    return cx_.handover.context().host.safeguards().waits_before_handover ? cx_.may_take_epoch() : cx_.host.can_write();
}

// Without voters, a target that has failed is given up, unless one of its replicas can be expected to take over.
bool SlotExport::is_target_gone() const {
    if (summary_.kind == PeerKind::other) return now() - paused_us_ > 2 * cx_.handover_timeout_us();
    const Node* const target = cx_.handover.primary_of(summary_.peer);
    if (target != nullptr && in_one_shard(*target, cx_.self())) return true;
    if (summary_.kind == PeerKind::voters || (target != nullptr && !target->is_fail)) return false;
    // The node table can show a promoted peer as a replica of its failed predecessor, until its next heartbeat arrives.
    const Node* const peer = cx_.node.nodes().find(summary_.peer);
    if (peer != nullptr && !peer->is_fail && now() - paused_us_ <= cx_.handover.context().election_timeout_us())
        return false;
    if (target == nullptr) return true;
    const bool expects_successor = target->slot_count > 0 && target->has_failover_candidate();
    return !expects_successor || now() - target->fail_us > cx_.handover.context().election_timeout_us();
}

void SlotExport::poll_outcome() {
    const bool is_claimed = cx_.handover.owned_by(summary_.peer, summary_.slots) == summary_.slots;
    if (is_committed_ || (summary_.kind == PeerKind::other && is_claimed)) {
        if (!cx_.host.can_write()) return;
        close_channel();
        write_record(Step::released);
        return enter(State::cleaning);
    }
    const bool owns_any = summary_.slots.intersects(cx_.self().slots);
    // If the target has claimed the slots, its answer decides only whether the keys here are deleted.
    if (is_target_gone() && (owns_any || !is_claimed)) {
        return roll_back(Outcome::failed, "The target node did not complete the handover", !owns_any);
    }
    constexpr std::int64_t kAnswerUs = 1'000'000;
    if (state_ == State::granted && summary_.kind != PeerKind::other && time_in_state_us() > kAnswerUs) {
        close_channel();
        enter(State::in_doubt);
    }
    if (state_ == State::in_doubt && summary_.kind != PeerKind::other) ask("commit");
}

void SlotExport::poll_cleaning() {
    cx_.handover.give(summary_.peer, summary_.slots);
    Host& node_host = cx_.handover.context().host;
    if (save_ == 0) save_ = node_host.save();
    // After a restart, other nodes may yet return a claim to these slots that nodes.conf has missed. While the record
    // exists, they are given away again.
    constexpr std::int64_t kUpdateUs = 2'000'000;
    if (cx_.handover.was_absent() && now() - summary_.created_us < kUpdateUs) return;
    if (!cx_.host.can_write() || node_host.saved(save_) == Saved::not_yet || !barrier_.poll(cx_)) return;
    if (!cx_.host.delete_keys(summary_.slots)) return;
    write_record(Step::finished);
    set_outcome(Outcome::success, {});
    enter(State::notifying);
}

void SlotExport::poll_notifying() {
    const bool has_succeeded = summary_.outcome == Outcome::success;
    const bool is_moot =
        has_succeeded ? time_in_state_us() > cx_.host.idle_timeout_us() : !summary_.slots.intersects(cx_.self().slots);
    const Node* const target = cx_.node.nodes().find(summary_.peer);
    // A target that has joined this shard has given up its ledger.
    if (summary_.kind == PeerKind::other || is_moot || target == nullptr || target->primary == &cx_.self()) {
        close_channel();
        return enter(State::ended);
    }
    // A successor that still had [granted] could otherwise ask for a commit after the target has deleted the keys.
    if (has_succeeded || barrier_.poll(cx_)) ask(has_succeeded ? "done" : "abort");
}

void SlotExport::ask(const char* outcome) {
    constexpr std::int64_t kRetryUs = 100'000;
    const Node* const target = cx_.handover.primary_of(summary_.peer);
    const bool is_stale =
        target == nullptr || target->id != asked_node_ || now() - asked_us_ > cx_.handover_timeout_us();
    if (is_stale) close_channel();
    if (channel_ != 0 || target == nullptr || target->is_self || (!is_stale && now() - asked_us_ < kRetryUs)) return;
    asked_us_ = now();
    asked_node_ = target->id;
    std::vector<std::string> request{"RESOLVE", "SOURCE", cx_.self().id, "NAME", summary_.name, "OUTCOME", outcome};
    // This node may have taken its epoch during the handover, when it still claimed the slots. The target must exceed it.
    // Earlier releases reject the option, so it is sent only if needed.
    if (summary_.outcome == Outcome::success && cx_.self().epoch >= target->epoch)
        request.insert(request.end(), {"EPOCH", std::to_string(cx_.self().epoch)});
    append_ranges(request);
    channel_ = cx_.host.dial(*target);
    cx_.host.send(channel_, request);
}

void SlotExport::on_message(Bytes message) {
    note_received();
    if (message == "ACK") return;
    if (state_ == State::notifying) {
        close_channel();
        if (message == "OK") enter(State::ended);
    } else if (state_ == State::granted || state_ == State::in_doubt) {
        if (message == "COMMITTED") is_committed_ = true;
        if (message == "ABORTED") return roll_back(Outcome::failed, "The target node has aborted the migration", true);
        if (message == "UNKNOWN" && !summary_.slots.intersects(cx_.self().slots))
            return roll_back(Outcome::failed, "The slots have another owner, which does not know this migration", true);
        on_lost(std::string{message});
    } else if (message.starts_with('-')) {
        const char* const when =
            state_ == State::connecting ? "Received error during handshake to target" : "The target failed";
        static_cast<void>(abort(Outcome::failed, fmt::format("{}: {}", when, message.substr(1))));
    } else if (state_ == State::connecting && message.starts_with("OK")) {
        if (message == "OK keel") summary_.kind = PeerKind::keel;
        if (message == "OK voters") summary_.kind = PeerKind::voters;
        cx_.host.send(channel_, {"ACK"});
        enter(State::waiting);
    } else if (state_ == State::streaming && message == "REQUEST-PAUSE") {
        enter(State::pausing);
    } else if (state_ == State::paused && message == "REQUEST-FAILOVER") {
        has_failover_request_ = true;
    } else {
        static_cast<void>(abort(Outcome::failed, "Unexpected state machine transition"));
    }
}

void SlotExport::on_lost(const std::string& why) {
    if (state_ <= State::granting) return static_cast<void>(abort(Outcome::failed, why));
    close_channel();
    if (state_ == State::granted) enter(State::in_doubt);
    if (state_ == State::in_doubt && !is_committed_) summary_.message = "Waiting for the target's answer: " + why;
}

bool SlotExport::abort(Outcome outcome, const std::string& why) {
    if (state_ < State::granting) {
        close_channel();
        set_outcome(outcome, why);
        enter(State::ended);
        return true;
    }
    // The operator's decision replaces the answer of a target that has failed.
    const Node* const target = cx_.handover.primary_of(summary_.peer);
    const bool is_forced = state_ == State::in_doubt && outcome == Outcome::cancelled && !is_committed_ &&
                           (target == nullptr || target->is_fail);
    if (state_ != State::granting && !is_forced) return false;
    roll_back(outcome, why, !is_forced || !summary_.slots.intersects(cx_.self().slots));
    return true;
}

void SlotExport::roll_back(Outcome outcome, const std::string& why, bool is_certain) {
    close_channel();
    rollback_outcome_ = outcome;
    rollback_reason_ = why;
    is_rollback_certain_ = is_certain;
    enter(State::rolling_back);
}

void SlotExport::abandon() {
    close_channel();
    if (state_ == State::cleaning || is_committed_)
        set_outcome(Outcome::success, {});
    else
        set_outcome(Outcome::failed, state_ < State::granted
                                         ? "This node is no longer a primary"
                                         : "This node is no longer a primary. Its successor decides the outcome");
    enter(State::ended);
}

}  // namespace keel::cluster
