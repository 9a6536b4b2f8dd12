// SPDX-License-Identifier: BSD-3-Clause
//
// What a group with voters (voter_group.h) asks of this server.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "replication/node.h"

namespace keel::repl {

namespace {

// The primary has handed its role over. A replica that was pointed at it since then stays.
bool apply_redirect(Bytes greeting, const ReplicaLink& link, VoterHost& host) {
    constexpr Bytes kWord = "moved:";
    const std::size_t at = greeting.find(kWord);
    if (at == Bytes::npos || !link.was_up()) return false;
    greeting.remove_prefix(at + kWord.size());
    Bytes word = take_word(greeting, ' ');
    const auto port = parse_integer(take_word(word, ','));
    if (!port || *port <= 0 || *port > 65535 || word.empty()) return false;
    const Address primary{std::string{word}, static_cast<std::int32_t>(*port)};
    log_notice("The primary has failed over to {}:{}: replicating from it", primary.host, primary.port);
    host.switch_primary(primary);
    return true;
}

}  // namespace

void Node::join_voters(VoterRecord record, const std::optional<Place>& loaded) {
    const LogEnd end = loaded ? LogEnd{loaded->history.epoch(), loaded->history.offset()} : LogEnd{};
    const bool has_all = end != LogEnd{} && record.clean_end == end;
    voters_.begin(std::move(record), has_all);
}

void Node::resume_as_primary() {
    if (!voters_.has_list()) return;
    is_replica_ = true;
    voters_.election().begin(Election::Reason::no_primary);
}

void Node::on_voters_switched(bool was_candidate) {
    if (!is_replica_) return;
    if (!was_candidate) return follow(Address{link_.primary()});  // the handshake reports it to the primary
    fetches_ = false;
    lead();
}

std::int64_t Node::count_acked(std::uint64_t offset, bool on_disk) const {
    return voters_.active() ? voters_.count_acked(offset, on_disk) : replicas_.count_acked(offset, on_disk);
}

void Node::send() {
    if (const auto reason = std::exchange(campaign_, std::nullopt)) {
        if (reason == Election::Reason::handover) log_notice("FAILOVER: the primary requests an election");
        promote(*reason);
    }
    if (voters_.election().active()) voters_.election().tick();
    consistency_.flush();
    if (consistency_.watermarks().batch_end_us() == 0) replicas_.send();
}

// ---- ReplicaLink::Owner

std::vector<std::string> Node::abilities() const {
    if (!voters_.active()) return {};
    const VoterRecord& record = voters_.record();
    std::vector<std::string> out{"voter:" + record.id, fmt::format("promised:{:x}", record.epoch)};
    if (fetches_) out.emplace_back("fetches");
    return out;
}

void Node::extend_ack(Ack& ack) {
    ack.promises_lease = ack.epoch != 0 && voters_.promise_lease();
    ack.wants_heartbeat = silent_ticks_ > 0;
    ack.echo_requests = consistency_.freshness().take_requests();
}

// `consistency-election-timeout`. Counting ticks too ensures that a stall of this server is not taken for one of the primary.
void Node::check_heartbeat() {
    constexpr int kMinSilentTicks = 3;
    if (!has_primary_link()) voters_.timer().expect_stall(0);
    const std::int64_t timeout_us =
        voters_.has_list() ? 1000 * election_timeout_ms(settings_.replication, host_.cluster_failover().timeout_ms) : 0;
    const std::int64_t silence_us = clock_.steady_us() - link_.heard_us();
    const bool applies = timeout_us > 0 && has_primary_link() && consistency_.has_heartbeats();
    if (!applies || silence_us < timeout_us / 4 || link_.stored_bytes() > 0 || voters_.timer().expects_stall()) {
        silent_ticks_ = 0;
        return;
    }
    if (silent_ticks_++ == 0) link_.acknowledge();
    if (silence_us < timeout_us || silent_ticks_ < kMinSilentTicks) return;
    link_.fail(fmt::format("no data received for {} ms (`{}`)", silence_us / 1000,
                           settings_.cluster_enabled ? "cluster-node-timeout" : "consistency-election-timeout"));
    voters_.timer().shorten(true);
}

// The cluster decides which shard a replica belongs to, and so which group.
void Node::change_group(const Address& assigned) {
    if (assigned != link_.primary()) return host_.switch_primary(assigned);
    if (link_.keeps_old_data()) return;
    if (const Status reset = host_.reset_voter_identity(); !reset)
        return link_.fail(fmt::format("cannot leave the previous group of voters: {}", reset.error().text()));
    log_notice("The primary {}:{} is not in this server's group of voters: leaving that group", assigned.host,
               assigned.port);
    follow(assigned);
}

bool Node::accepts(Bytes handshake_reply) {
    const VoterGreeting greeting = wire::parse_greeting(handshake_reply);
    voters_.timer().forget_stalls();
    consistency_.on_greeting(greeting);
    if (fetches_) {  // it may have ended since it promised, and have less
        const bool has_all = greeting.end >= fetched_vote_.end;
        if (!has_all) link_.fail("the voter has less data than it reported with its vote");
        return has_all;
    }
    const bool may_abort = link_.takeover().is_asked && !link_.takeover().is_unanswered && !successor_run_id_.empty();
    if (may_abort && !link_.above().empty() && link_.above().front() != successor_run_id_) {
        link_.fail("the FAILOVER target has restarted, and may have lost writes");
        return false;
    }
    if (const auto assigned = host_.assigned_primary(); assigned && is_from_other_group(voters_, greeting)) {
        change_group(*assigned);
        return false;
    }
    if (voters_.has_list() && std::ranges::contains(greeting.copies, identity_.node)) {
        voters_.peers().note_copy();
        link_.fail(
            "another server of the group has the same voter file, so this one stays out. If its directory is a copy, "
            "stop "
            "it and delete that file, and in a cluster nodes.conf too. Otherwise restart it");
        return false;
    }
    if (voters_.switch_to_named_primary(greeting) || apply_redirect(handshake_reply, link_, host_)) return false;
    const auto objection = voters_.accept_primary(greeting);
    if (objection) link_.fail("cannot replicate from this primary: " + *objection);
    return !objection;
}

// ---- VoterGroup::Member

LogEnd Node::log_end() const { return has_history_ ? LogEnd{history_.epoch(), history_.offset()} : LogEnd{}; }

bool Node::is_loading() const { return link_.state() == ReplicaLink::State::loading; }

bool Node::leave_primary() {
    if (!is_replica_) return true;
    if (is_loading()) return false;
    fetches_ = false;
    link_.stop();
    return true;
}

void Node::fetch_from(const Address& voter, const Vote& vote) {
    if (is_replica_)
        follow(voter);
    else
        host_.switch_primary(voter);
    fetches_ = true;
    fetched_vote_ = vote;
    link_.retry_in(0);
}

LinkStatus Node::link_status() const {
    using State = ReplicaLink::State;
    constexpr std::int64_t kSilenceUs =
        2'500'000;  // a source that is preparing a snapshot sends a line end each second
    const bool is_alive = clock_.steady_us() - link_.heard_us() < kSilenceUs;
    const State state = link_.state();
    return {.is_up = link_.up(),
            .is_waiting = state == State::asking && is_alive,
            .is_resyncing = state == State::receiving || is_loading(),
            .has_progress = is_loading() || link_.has_stored() || (state >= State::receiving && is_alive),
            .has_diverged = needs_full_resync_,
            .backlog_start = backlog_.first(),
            .is_out_of_memory = link_.is_out_of_memory()};
}

void Node::lead_epoch(std::uint64_t epoch) {
    fetches_ = false;
    link_.stop();
    if (!host_.has_user_data()) began_empty_ = true;  // a replica with data may want to keep it
    become_primary(epoch);
}

void Node::raise_epoch(std::uint64_t epoch) {
    begin_history();  // a single voter may have neither an AOF nor a replica
    begin_backlog();
    history_.note_part(history_.id(), epoch, history_.first());
    host_.on_new_id();
    write_epoch_record();
}

}  // namespace keel::repl
