// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/atomic/slot_import.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "protocol/base/log.h"

namespace keel::cluster {

using Step = MigrationRecord::Step;

SlotImport::SlotImport(const MigrationContext& context, const std::string& name, const SlotSet& slots,
                       const std::string& source)
    : MigrationJob(context, {.name = name, .slots = slots, .peer = source}), state_(State::requesting) {
    log_notice("Slot migration {} of {} slots from node {} has started", name, slots.count(), source);
}

SlotImport::SlotImport(const MigrationContext& context, const MigrationRecord& record)
    : MigrationJob(context, {.name = record.name, .slots = record.slots, .peer = record.peer, .kind = record.kind}),
      state_(State::committed) {
    log_notice("Resuming slot migration {} from node {}", record.name, record.peer);
    if (record.step != Step::importing) return;
    if (const SlotSet owned = record.slots.within(cx_.self().slots); !owned.empty()) {
        log_warning(
            "This node owns the slots {}, but its data is from before the end of their migration. Keys of these slots "
            "may be "
            "missing or incomplete; restore them from a replica or a backup",
            ranges_text(owned));
    }
    discard(Outcome::failed, "A restart or a failover occurred during slot import");
}

void SlotImport::request(const Node& source) {
    std::vector<std::string> arguments{"EXPORT", "TARGET", cx_.self().id, "NAME", summary_.name};
    append_ranges(arguments);
    channel_ = cx_.host.dial(source);
    cx_.host.send(channel_, arguments);
}

void SlotImport::establish(ChannelId channel, const SyncRequest& request) {
    close_channel();
    channel_ = channel;
    summary_.kind = request.kind != PeerKind::other && cx_.has_voters() ? PeerKind::voters : request.kind;
    memory_bytes_ = request.memory_bytes;
    note_received();
    enter(State::admitting);
}

Bytes SlotImport::running_state_name() const {
    switch (state_) {
        case State::requesting:
        case State::admitting: return "waiting-for-ack";
        case State::receiving: return "receiving-snapshot";
        case State::syncing:
        case State::awaiting_pause: return "waiting-for-paused";
        case State::awaiting_grant: return "failover-requested";
        case State::granted: return "failover-granted";
        case State::committed: return may_take_ ? "failover-granted" : "in-doubt";
        default: return "cleaning-up";
    }
}

void SlotImport::enter(State state) {
    state_ = state;
    summary_.updated_us = now();
}

bool SlotImport::source_owns_slots() const {
    const Node* const source = cx_.node.nodes().find(summary_.peer);
    return source != nullptr && summary_.slots.without(source->slots).empty();
}

void SlotImport::poll() {
    if (state_ <= State::admitting) poll_admission();
    if (state_ >= State::receiving && state_ <= State::granted) poll_transfer();
    if (state_ == State::committed) poll_committed();
    if (state_ == State::discarding) poll_discarding();
}

// Waits for the end of an earlier migration of these slots, and briefly for the bus to report their current owner.
void SlotImport::poll_admission() {
    constexpr std::int64_t kGossipUs = 2'000'000;
    const auto fail = [this](const std::string& why) { static_cast<void>(abort(Outcome::failed, why)); };
    if (time_in_state_us() > cx_.host.idle_timeout_us()) return fail("Timed out before the migration could start");
    if (state_ == State::requesting || !cx_.host.can_write()) return;
    const auto overlaps = [this](const auto& named) { return named.second.slots.intersects(summary_.slots); };
    if (std::ranges::any_of(cx_.ledger.records(), overlaps)) return;
    if (!source_owns_slots()) {
        if (time_in_state_us() > kGossipUs) fail("Target node does not agree about current slot ownership");
        return;
    }
    std::optional<unsigned> occupied;
    summary_.slots.each([&](unsigned slot) {
        if (!occupied && cx_.handover.context().host.has_keys(slot)) occupied = slot;
    });
    if (occupied)
        return fail(
            fmt::format("The target has keys in slot {0}, which it does not own. If they are outdated, delete "
                        "them there with CLUSTER FLUSHSLOT {0}",
                        *occupied));
    if (const Status fits = cx_.host.check_memory(memory_bytes_); !fits) return fail(std::string{fits.error().text()});
    write_record(Step::importing);
    cx_.host.reply(channel_, summary_.kind == PeerKind::other ? "OK" : fmt::format("OK {}", name_of(summary_.kind)));
    cx_.host.start_import(channel_, summary_.slots);
    note_received();
    enter(State::receiving);
}

void SlotImport::poll_transfer() {
    const auto fail = [this](const char* why) { discard(Outcome::failed, why); };
    if (!source_owns_slots()) return fail("Slots are no longer owned by source node");
    // Valkey reads the reply to ESTABLISH separately from the messages that follow.
    constexpr std::int64_t kReplyUs = 500'000;
    if ((state_ != State::receiving || time_in_state_us() > kReplyUs) && channel_ != 0 && !keep_alive())
        return fail("Timed out after too long with no interaction");
    if (state_ == State::syncing) {
        // The bulk of the data becomes durable and reaches the replicas before the source pauses.
        if (!fsync_) fsync_ = cx_.host.request_fsync();
        if (barrier_.poll(cx_, cx_.host.idle_timeout_us() / 2) && cx_.host.is_synced(*fsync_)) {
            cx_.host.send(channel_, {"REQUEST-PAUSE"});
            return enter(State::awaiting_pause);
        }
        if (time_in_state_us() > cx_.host.idle_timeout_us())
            fail("The imported keys did not reach the AOF or a majority of the target's voters");
    } else if (state_ == State::granted && cx_.host.can_write() && !cx_.holds.prevents_failover) {
        const std::int64_t granted_us = summary_.updated_us;
        write_record(Step::committed);
        may_take_ = true;
        enter(State::committed);
        summary_.updated_us = granted_us;
    }
}

void SlotImport::poll_committed() {
    // Valkey serves the slots again if it sees no claim for this long after FAILOVER-GRANTED.
    constexpr std::int64_t kValkeyPauseUs = 1'500'000;
    // The source may have given this node up in its absence, and has to ask again.
    if (!cx_.may_take_epoch()) may_take_ = is_asked_ = false;
    if (poll_superseded())
        return discard(Outcome::failed, "The source node has the slots, and does not ask for the outcome");
    const SlotSet available = cx_.handover.available_from(summary_.peer, summary_.slots);
    const bool owns_any = summary_.slots.intersects(cx_.self().slots);
    if (!available.empty()) {
        if (summary_.kind == PeerKind::other && time_in_state_us() > kValkeyPauseUs) may_take_ = false;
        // A replica that takes over closes its link, which ends the wait for it. So an old grant needs a new question.
        const bool is_grant_old = time_in_state_us() > cx_.handover.context().node_timeout_us() / 2;
        if (summary_.kind == PeerKind::keel && is_grant_old && !is_asked_) may_take_ = false;
        const bool is_free = !cx_.handover.is_claimed(available);
        // Silent replicas can mean that this node is partitioned. A question from the source shows that it is not.
        const bool is_reachable = is_asked_ || is_free || summary_.kind == PeerKind::other;
        const std::int64_t patience_us = is_reachable ? Barrier::kShortPatienceUs : cx_.host.idle_timeout_us();
        if ((may_take_ || is_free) && cx_.may_take_epoch() && barrier_.poll(cx_, patience_us)) {
            cx_.handover.take(summary_.peer, available, now());
            save_ = 0;
        } else {
            if (summary_.kind == PeerKind::other && !is_free && time_in_state_us() > cx_.host.idle_timeout_us())
                discard(Outcome::failed, "The source node has kept the slots");
            return;
        }
    } else if (!owns_any) {
        // The node table of a restarted or promoted node may still show an owner before the source.
        if (cx_.may_take_epoch() && time_in_state_us() > cx_.handover.context().node_timeout_us())
            discard(Outcome::failed, "The slots belong to another shard");
        return;
    }
    may_take_ = false;
    if (!poll_durable()) return;
    if (is_running()) {
        if (channel_ != 0 && summary_.kind != PeerKind::other) cx_.host.reply(channel_, "COMMITTED");
        close_channel();
        set_outcome(Outcome::success, {});
    }
    // The source's notice is lost if it restarts. A source that has been reachable for so long has released the slots.
    const Node* const source = cx_.handover.primary_of(summary_.peer);
    const bool has_waited =
        time_in_state_us() > cx_.host.idle_timeout_us() + 4 * cx_.handover.context().node_timeout_us();
    const bool is_unreachable_voter = summary_.kind == PeerKind::voters && source != nullptr && !source->is_up();
    const bool is_settled = summary_.kind == PeerKind::other || (has_waited && !is_unreachable_voter);
    if ((!is_done_ && !is_settled) || !cx_.host.can_write()) return;
    // A former primary of the source's shard can return with a claim to the slots. It must not have the greater epoch.
    const Node* const original = cx_.node.nodes().find(summary_.peer);
    const bool may_return = original != nullptr && original != source && original->epoch >= cx_.self().epoch;
    // Nor may the source's own last claim, which stays in the tables of the nodes that do not hear from it again.
    if (owns_any && (may_return || (source_epoch_ != 0 && source_epoch_ >= cx_.self().epoch))) {
        if (!cx_.may_take_epoch()) return;
        cx_.handover.context().epochs.observe(source_epoch_);
        cx_.handover.reclaim();
    }
    write_record(Step::finished);
    state_ = State::ended;
}

// A successor can finish the import, migrate all slots away and leave the shard while this node is absent. Nothing demotes
// this node then, and the source never asks it.
bool SlotImport::poll_superseded() {
    const bool may_be_replaced = summary_.kind == PeerKind::keel && (!is_running() || cx_.self().slot_count == 0) &&
                                 !summary_.slots.intersects(cx_.self().slots) && !may_take_ && cx_.may_take_epoch();
    const Node* const source = may_be_replaced ? cx_.handover.primary_of(summary_.peer) : nullptr;
    if (source == nullptr || !source->is_up() || !cx_.handover.is_claimed(summary_.slots))
        unasked_us_ = 0;
    else if (unasked_us_ == 0)
        unasked_us_ = now();
    is_superseded_ = unasked_us_ != 0 && now() - unasked_us_ > cx_.host.idle_timeout_us();
    return is_superseded_;
}

// This node owns the slots. If it restarts without its data, only nodes.conf keeps its replicas from resyncing.
bool SlotImport::poll_durable() {
    Host& node_host = cx_.handover.context().host;
    if (save_ == 0) save_ = node_host.save();
    return barrier_.poll(cx_) && node_host.saved(save_) != Saved::not_yet;
}

void SlotImport::poll_discarding() {
    if (!cx_.host.can_write()) return;
    const auto record = cx_.ledger.records().find(summary_.name);
    const bool was_committed = record != cx_.ledger.records().end() && record->second.step == Step::committed;
    if (was_committed) write_record(Step::importing);
    // If a third shard has taken committed slots, these keys may be the only copy (key_retention.h). Nor does the
    // source's silence prove that they are copies.
    const SlotSet unowned = summary_.slots.without(cx_.self().slots);
    const SlotSet copies =
        was_committed && (is_superseded_ || cx_.handover.available_from(summary_.peer, unowned).empty()) ? SlotSet{}
                                                                                                         : unowned;
    if (!cx_.host.delete_keys(copies)) return;
    write_record(Step::finished);
    set_outcome(discard_outcome_, std::string{summary_.message});
    enter(State::ended);
}

Bytes SlotImport::resolve(SyncRequest::Outcome outcome, std::uint64_t source_epoch) {
    using Said = SyncRequest::Outcome;
    if (state_ < State::granted) static_cast<void>(abort(Outcome::failed, "The source has lost its connection"));
    if (state_ != State::committed) return {};
    const bool owns_all = summary_.slots.without(cx_.self().slots).empty();
    if (outcome == Said::abort) {
        if (!summary_.slots.intersects(cx_.self().slots))
            discard(Outcome::failed, "The source node has kept the slots");
        return {};
    }
    source_epoch_ = std::max(source_epoch_, source_epoch);
    is_done_ = is_done_ || outcome == Said::done;
    if (owns_all && poll_durable()) return outcome == Said::done ? "" : "COMMITTED";
    may_take_ = is_asked_ = true;
    return {};
}

void SlotImport::on_message(Bytes message) {
    note_received();
    if (message == "ACK" || message == "CAPA" || state_ >= State::committed) return;
    if (state_ == State::requesting) {
        close_channel();
        if (message.starts_with('-'))
            static_cast<void>(abort(Outcome::failed, fmt::format("The source refused: {}", message.substr(1))));
    } else if (state_ == State::receiving && message == "SNAPSHOT-EOF") {
        barrier_.reset();
        enter(State::syncing);
    } else if (state_ == State::awaiting_pause && message == "PAUSED") {
        cx_.host.send(channel_, {"REQUEST-FAILOVER"});
        enter(State::awaiting_grant);
    } else if (state_ == State::awaiting_grant && message == "FAILOVER-GRANTED") {
        // This node may have been replaced meanwhile. A source that has the successor's answer never asks again.
        const std::int64_t limit_us = std::max(cx_.handover_timeout_us(), cx_.handover.context().node_timeout_us());
        if (summary_.kind == PeerKind::keel && time_in_state_us() > limit_us)
            return discard(Outcome::failed, "Timed out before the source granted the handover");
        enter(State::granted);
    } else {
        static_cast<void>(abort(Outcome::failed, "Unexpected state machine transition"));
    }
}

void SlotImport::on_lost(const std::string& why) {
    if (state_ < State::granted) static_cast<void>(abort(Outcome::failed, why));
    close_channel();
}

bool SlotImport::abort(Outcome outcome, const std::string& why) {
    // A source that has lost its record never asks for the outcome, so the operator can discard an import in doubt.
    const bool is_forced =
        state_ == State::committed && outcome == Outcome::cancelled && !may_take_ && source_owns_slots();
    if (state_ >= State::committed && !is_forced) return false;
    if (state_ > State::admitting) {
        discard(outcome, why);
        return true;
    }
    if (state_ == State::admitting) cx_.host.reply(channel_, "-ERR " + why);
    close_channel();
    set_outcome(outcome, why);
    enter(State::ended);
    return true;
}

void SlotImport::discard(Outcome outcome, const std::string& why) {
    if (channel_ != 0 && summary_.kind != PeerKind::other) cx_.host.reply(channel_, "-ERR " + why);
    close_channel();
    discard_outcome_ = outcome;
    if (is_running()) summary_.message = why;
    enter(State::discarding);
}

void SlotImport::abandon() {
    close_channel();
    set_outcome(Outcome::failed, state_ == State::committed
                                     ? "This node is no longer a primary. Its successor decides the outcome"
                                     : "This node is no longer a primary");
    enter(State::ended);
}

}  // namespace keel::cluster
