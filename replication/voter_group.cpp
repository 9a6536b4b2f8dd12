// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voter_group.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/cluster.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "replication/history.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kOneSecondUs = 1'000'000;

VoterRequest own_request(const VoterRecord& record, const VoterHost& host, VoterRequest::Kind kind, std::uint64_t epoch,
                         const Voter& addressee) {
    return {kind, epoch, addressee.id, {record.id, host.own_address()}, record.voters};
}

void contact(VoterHost& host, const PeerTable& peers, const Voter& voter, const VoterRequest& request) {
    if (peers.may_contact(voter.address)) host.send_to_voter(voter, request);
}

// A server that may have the data of another group stores the list without its place, until its link has come up. It then
// belongs to the group, but has acknowledged nothing, and its data has no position, also in a backup of that moment.
bool is_provisional(const VoterList& list) { return list.any() && list.place == LogEnd{}; }

}  // namespace

std::int64_t election_timeout_ms(const Replication& settings, std::int64_t cluster_timeout_ms) {
    return cluster_timeout_ms > 0 ? std::max<std::int64_t>(cluster_timeout_ms, 1000)
                                  : settings.effective_election_timeout_ms();
}

VoterGroup::VoterGroup(Member& node, Host& host, const Replicas& replicas, const SettingsView& settings,
                       const Clock& clock, Random& random)
    : node_(node),
      host_(host),
      replicas_(replicas),
      settings_(settings),
      clock_(clock),
      rules_(host.voter_rules()),
      election_(*this, clock, random, rules_),
      acks_(replicas, clock),
      probes_(clock),
      timer_(clock, random),
      peers_(settings.replication, record_, clock),
      file_(record_, host, clock),
      disk_(host, file_),
      publisher_({node, host, replicas, settings, clock, rules_, acks_, probes_, record_, synced_, file_, peers_}) {}

// ---- Life cycle

void VoterGroup::begin(VoterRecord record, bool has_all) {
    active_ = true;
    primary_has_voters_ = false;
    timer_.set_timeout(election_timeout_ms(settings_.replication, host_.cluster_failover().timeout_ms));
    timer_.restart();
    record_ = std::move(record);
    peers_.begin();
    is_recovering_ = record_.voters.any() && !has_all;
    record_.clean_end.reset();  // before it acknowledges anything
    if (record_.promises_leases && rules_.remembers_lease) lease_.assume(clock_.steady_us());
    file_.save();
}

void VoterGroup::stop() {
    if (!active_) return;
    publisher_.stop();
    election_.cancel();
    acks_.begin_epoch(0);
    active_ = has_absent_voter_ = lacks_majority_ = false;
    listless_start_.end();
    primary_epoch_ = 0;
    greeted_.reset();
    record_ = {};
    synced_ = {};
    seen_at_.clear();
    file_.discard_votes();
    probe_reply_ = {};
}

void VoterGroup::leave(VoterRecord record) {
    for (const Voter& voter : record_.voters.all) {
        if (voter.id != record_.id && !node_.leads()) send(Kind::departure, record_.epoch, voter);
    }
    stop();
    begin(std::move(record), false);
}

Bytes VoterGroup::state() const {
    if (!record_.voters.formed) return "forming";
    if (node_.leads()) {
        if (lacks_majority_) return "no-majority";
        return state_as_primary() == GroupState::ready ? "ready" : "degraded";
    }
    if (election_.active()) return state_name(election_.state());
    if (!link_status().is_up) return "no-primary";
    if (is_recovering_) return "recovering";
    const bool is_current = node_.log_end() >= catch_up_;  // else the last status record may be an old one
    return group_state_ == GroupState::ready && is_current && own_health() > VoterHealth::modified ? "ready"
                                                                                                   : "degraded";
}

// ---- The record

VoterRecord VoterGroup::final_record() const {
    VoterRecord record = record_;
    if (!is_recovering_) record.clean_end = node_.log_end();
    return record;
}

// Invariant 1. An empty candidate: the epoch was learned from its primary.
void VoterGroup::set_vote(std::uint64_t epoch, const std::string& candidate) {
    KEEL_CHECK(epoch > record_.epoch || (epoch == record_.epoch && candidate == record_.candidate));
    record_.epoch = epoch;
    record_.candidate = candidate;
}

void VoterGroup::on_saved(const Status& saved) {
    const bool had_failed = file_.has_failed();
    file_.on_written(static_cast<bool>(saved));
    if (!active_) return;
    if (const Reply reply = std::exchange(probe_reply_, {}))
        reply({saved ? VoterAnswer{AnswerCode::ready} : DiskFailure{DiskFailure::Cause::voter_file}});
    if (!saved) {
        if (!had_failed)
            log_warning("Cannot write the voter file, so this server cannot vote: {}", saved.error().text());
        return election_.on_save_failed();
    }
    if (file_.is_saved()) acks_.set_unsaved_voter({});
    release_votes();
    if (!file_.is_saved()) file_.write();
}

// Invariant 6.
void VoterGroup::release_votes() {
    if (rules_.keeps_lease_promise && lease_.is_binding(clock_.steady_us())) return;
    file_.release_votes();
}

void VoterGroup::adopt(const VoterList& voters) {
    host_.request_fsync();  // invariant 4
    if (voters.place <= record_.voters.place) return;
    record_.voters = voters;
    file_.save();
}

void VoterGroup::on_list(const VoterList& list) {
    if (!active_) {
        primary_has_voters_ = list.any();
        return;
    }
    // A partial resync may replay the lists of a previous group.
    if (is_provisional(record_.voters) && list.group != record_.voters.group) return;
    adopt(list);
    // The first list: until then epochs had no meaning.
    if (list.place.epoch <= record_.epoch) return;
    primary_epoch_ = list.place.epoch;
    set_vote(primary_epoch_, {});
    file_.save();
}

void VoterGroup::on_status(const GroupStatus& status) {
    if (!active_) {
        primary_has_voters_ = true;
        return;
    }
    if (status.state == GroupState::resigning && group_state_ != status.state) timer_.shorten(false);
    group_state_ = status.state;
    has_absent_voter_ = status.has_absent_voter;
    synced_.merge(status.synced);
    synced_.retain(record_.voters);
}

// ---- Addresses

void VoterGroup::note_address(const std::string& voter, const Address& address) {
    if (record_.voters.find(voter) == nullptr) return;
    peers_.note_member(address);
    seen_at_[voter] = address;
    // The candidate that has this server's vote may know only an old address of that voter, and would continue without its
    // vote. A pre-vote in the voter's name changes nothing but the address.
    const Voter* const candidate = rules_.forwards_addresses ? record_.voters.find(record_.candidate) : nullptr;
    if (candidate == nullptr || candidate->id == record_.id || node_.has_primary_link() || !waits_for_other(voter))
        return;
    if (address.is_loopback() && !address_of(*candidate).is_loopback()) return;
    contact(host_, peers_, {candidate->id, address_of(*candidate)},
            {Kind::pre_vote, record_.epoch, candidate->id, {voter, address}, record_.voters});
}

Address VoterGroup::address_of(const Voter& voter) const {
    const auto seen = seen_at_.find(voter.id);
    return seen == seen_at_.end() ? voter.address : updated_address(voter.address, seen->second);
}

// ---- Requests between voters

void VoterGroup::send(Kind kind, std::uint64_t epoch, const Voter& voter) {
    if (kind == Kind::pre_vote && node_.leads() && publisher_.leads_current_epoch())
        return send(Kind::rejoin, acks_.epoch(), voter);
    contact(host_, peers_, {voter.id, address_of(voter)}, own_request(record_, host_, kind, epoch, voter));
}

void VoterGroup::report_higher_epoch(const Voter& primary) {
    contact(host_, peers_, primary, own_request(record_, host_, Kind::higher_epoch, record_.epoch, primary));
}

void VoterGroup::on_request(const std::optional<VoterRequest>& request, Bytes from, const Reply& reply) {
    if (!active_) return reply({AnswerCode::not_a_voter});
    if (!request) return reply({AnswerCode::malformed_request});
    if (request->voters.formed && node_.leads()) listless_start_.note_claim();
    if (request->voter != record_.id) return reply({AnswerCode::wrong_voter});
    const VoterList& own = record_.voters;
    if (own.any() && request->voters.group != own.group) return reply({AnswerCode::wrong_group});
    Address sender = request->sender.address;
    if (sender.host.empty()) sender.host = from;
    peers_.note_request(sender);
    if (peers_.is_taken_for_copy()) return reply({AnswerCode::wrong_voter});
    note_address(request->sender.id, sender);
    switch (request->kind) {
        case Kind::vote: return handle_vote_request(*request, sender, reply);
        case Kind::pre_vote:
            if (request->epoch == record_.epoch && request->sender.id == record_.candidate) timer_.note_candidate();
            return reply({pre_vote_answer(request->sender.id)});
        case Kind::rejoin:
            if (node_.is_loading() || node_.leads() || node_.has_primary_link() || record_.epoch > request->epoch) {
                // Two primaries that no voter can connect to would depose each other forever.
                const bool will_campaign =
                    !node_.leads() && !node_.has_primary_link() && candidacy() == Candidacy::automatic;
                return reply({will_campaign ? AnswerCode::pre_vote_refused : pre_vote_answer(request->sender.id)});
            }
            timer_.forget_candidate();
            if (!node_.replicates_from(sender) || !rules_.ignores_lone_primary) follow(sender);
            node_.reconnect(0);
            break;
        case Kind::elected:
            if (node_.leads() || request->epoch != record_.epoch) break;
            if (election_.active()) follow(sender);  // a candidate has left its primary
            // A handshake that is under way may have been refused already, and the next one would be a second late.
            if (const LinkStatus link = link_status();
                !link.is_up && !link.is_resyncing && node_.replicates_from(sender))
                host_.switch_primary(sender);
            election_.cancel();
            timer_.note_candidate();
            node_.reconnect(0);
            break;
        case Kind::higher_epoch:
            election_.observe_epoch(request->epoch);
            // Without a list it would win alone, and its empty list would dissolve the sender's group.
            if (has_list() && node_.leads() && request->epoch > acks_.epoch())
                election_.begin(Election::Reason::requested);
            break;
        case Kind::transfer_probe: return handle_transfer_probe(reply);
        case Kind::transfer:
            if (!node_.leads() && request->epoch == record_.epoch && host_.is_disk_writable() &&
                election_.accept_handover(request->sender.id))
                node_.campaign_soon(Election::Reason::handover);
            break;
        case Kind::yield:
        case Kind::resign: return reply({handle_yield(*request) ? AnswerCode::ok : AnswerCode::ineligible});
        case Kind::health:
            return reply({ConfiguredVoters{static_cast<std::uint64_t>(settings_.replication.consistency_voters)},
                          VoterFileState{!disk_.can_record_vote()}, own_health()});
        case Kind::departure:
            if (request->epoch > acks_.epoch() && rules_.checks_departure_epoch) break;
            if (own.find(request->sender.id) != nullptr && rules_.removes_departed)
                acks_.note_departure(request->sender.id);
            break;
    }
    reply({AnswerCode::ok});
}

VoterHealth VoterGroup::own_health() const {
    if (!disk_.is_healthy()) return VoterHealth::disk_error;
    if (own_vote().is_modified) return VoterHealth::modified;
    if (!host_.may_lead()) return VoterHealth::mismatch;
    // The cluster's elections ignore the priority.
    const bool is_willing =
        host_.assigned_primary() ? !settings_.cluster.replica_no_failover : settings_.replication.priority > 0;
    return is_willing ? VoterHealth::ok : VoterHealth::priority_zero;
}

// Returns false if this server will not take over.
bool VoterGroup::handle_yield(const VoterRequest& request) {
    const bool has_won = request.kind == Kind::yield && node_.has_primary_link();
    if (node_.leads() || request.epoch != record_.epoch || has_won) return false;
    switch (candidacy()) {
        case Candidacy::none: return false;
        case Candidacy::by_cluster: election_.nominate(); return !settings_.cluster.replica_no_failover;
        case Candidacy::automatic: node_.campaign_soon(Election::Reason::successor); break;
    }
    return true;
}

// Rewrites the voter file, as the election will have to.
void VoterGroup::handle_transfer_probe(const Reply& reply) {
    if (!host_.is_disk_writable()) return reply({DiskFailure{DiskFailure::Cause::data_files}});
    election_.note_handover_probe();
    probe_reply_ = reply;
    file_.write();
}

void VoterGroup::handle_vote_request(const VoterRequest& request, const Address& candidate, const Reply& reply) {
    if (node_.is_loading()) return reply({AnswerCode::loading});
    const bool is_repeated = request.epoch == record_.epoch && request.sender.id == record_.candidate;
    if (request.epoch <= record_.epoch && !is_repeated) return reply({VoteRejected{record_.epoch}});
    if (is_repeated && (node_.has_primary_link() || !file_.is_saved())) return;  // it has won, or is answered soon
    if (node_.leads()) {
        log_warning("Stepping down: {}:{} is a candidate for epoch {}", candidate.host, candidate.port, request.epoch);
        // The target of a FAILOVER then does not wait for this vote.
        if (!disk_.can_lead()) reply({DiskFailure{}});
    }
    election_.cancel();
    timer_.note_candidate();
    set_vote(request.epoch, request.sender.id);
    acks_.begin_epoch(0);
    lacks_majority_ = false;
    if (rules_.cuts_old_primary || node_.leads()) {
        host_.switch_primary(candidate);
        node_.reconnect(kOneSecondUs);  // the candidate reports its victory
    }
    KEEL_CHECK(!node_.leads());
    // A voter that receives the request connects to the candidate, which so learns its address. A forwarded address could
    // replace a newer one.
    for (const Voter& voter : request.voters.all) {
        const Voter seen{voter.id, address_of(voter)};
        if (is_repeated || seen == voter || voter.id == request.sender.id || !rules_.relays_vote_request) continue;
        contact(host_, peers_, seen,
                {Kind::vote, request.epoch, seen.id, {request.sender.id, candidate}, request.voters});
    }
    const bool is_restored =
        !has_list() && request.voters.formed && rules_.detects_foreign_disk;  // see accept_primary()
    file_.save([this, reply, epoch = request.epoch, vote = is_restored ? Vote{{}, true} : own_vote()] {
        const VoteGranted granted{epoch, vote, record_.voters};
        reply(synced_.empty() ? VoterReply{granted} : VoterReply{synced_, granted});
    });
}

VoterAnswer VoterGroup::pre_vote_answer(Bytes candidate) const {
    constexpr AnswerCode kRefused = AnswerCode::pre_vote_refused;
    if (node_.leads() && state_as_primary() == GroupState::resigning) return kRefused;  // the others must be a majority
    const bool leads = node_.leads() && !lacks_majority_;
    const bool is_primary_alone =
        group_state_ >= GroupState::no_majority && candidate != followed_ && rules_.ignores_lone_primary;
    const bool has_primary = node_.has_primary_link() && !is_primary_alone;
    if (leads) return KnownPrimary{record_.id, acks_.epoch(), host_.own_address(), record_.voters};
    if (has_primary && !followed_.empty())
        return KnownPrimary{followed_, primary_epoch_, node_.primary(), record_.voters};
    // An election would restart a full resync, which might then never end. When it has ended, the primary needs a moment
    // to count that voter.
    const bool has_resynced =
        timer_.is_resync_recent() && (node_.leads() || node_.has_primary_link()) && rules_.waits_after_resync;
    const bool is_resyncing = link_status().is_resync_advancing() || acks_.is_resyncing(record_.voters);
    if (has_primary || is_resyncing || has_resynced || election_.is_candidate() || waits_for_other(candidate))
        return kRefused;
    // The candidate waits for this primary's BGSAVE to end, and no other voter could send it a snapshot.
    const auto is_waiting = [&](const Replica* replica) {
        return replica->voter == candidate && replica->state == Replica::State::waiting;
    };
    const auto is_in_sync = [this](const Voter& voter) { return acks_.find_responsive(voter) != nullptr; };
    if (leading_epoch() != 0 && std::ranges::any_of(replicas_.all(), is_waiting) &&
        std::ranges::none_of(record_.voters.all, is_in_sync))
        return kRefused;
    if (!disk_.can_record_vote()) return kRefused;
    return PreVoteGranted{record_.voters};
}

// The candidate that has this server's vote needs time to win.
bool VoterGroup::waits_for_other(Bytes candidate) const {
    return record_.candidate != candidate && timer_.awaits_candidate();
}

void VoterGroup::on_answer(const std::string& voter, const VoterAnswer& answer) {
    const Voter* const successor = voter == transfer_.successor ? record_.voters.find(voter) : nullptr;
    if (successor != nullptr && has_code(answer, AnswerCode::ready)) {
        transfer_.successor.clear();
        return send(Kind::transfer, acks_.epoch(), *successor);
    }
    const auto* const failure = std::get_if<DiskFailure>(&answer);
    if (successor != nullptr && failure != nullptr) transfer_.refusal = failure->message;
    probes_.on_answer(voter, answer);
    // Another replica names the primary that this server cannot reach. Its link may be dead too, so the majority decides.
    const auto* const primary = std::get_if<KnownPrimary>(&answer);
    if (primary != nullptr && primary->id == record_.id) {
        if (primary->epoch > acks_.last_led_epoch()) peers_.note_own_leader(primary->epoch);
        // Twins can win the same epoch. If both give way, the other voters elect a primary.
        if (primary->epoch >= acks_.last_led_epoch() && primary->address && !primary->address->host.empty())
            peers_.note_suspect(*primary->address);
    }
    if (const auto* const granted = std::get_if<PreVoteGranted>(&answer)) peers_.note_list(granted->voters);
    if (primary != nullptr && primary->address) peers_.note_member(*primary->address);
    if (primary != nullptr && primary->id != voter && primary->epoch == record_.epoch && primary->address &&
        node_.replicates_from(*primary->address) && rules_.ignores_lone_primary)
        return;
    election_.on_answer(voter, answer);
}

// ---- As a candidate

// A voter with modified data is a candidate too: it fetches unmodified data, or yields.
Candidacy VoterGroup::candidacy() const {
    if (!is_voter() || !file_.is_saved() || !disk_.can_lead() || !host_.may_lead()) return Candidacy::none;
    if (link_status().is_out_of_memory || peers_.identity() == PeerTable::Identity::copy) return Candidacy::none;
    if (host_.assigned_primary()) return Candidacy::by_cluster;
    return settings_.replication.priority > 0 ? Candidacy::automatic : Candidacy::none;
}

// Data without a known position may lack anything.
Vote VoterGroup::own_vote() const {
    const LogEnd end = is_provisional(record_.voters) && !link_status().is_up ? LogEnd{} : node_.log_end();
    return {end, is_recovering_ || end == LogEnd{}, node_.is_modified() && rules_.reports_modified};
}

void VoterGroup::vote_for_self(std::uint64_t epoch) {
    set_vote(epoch, record_.id);
    timer_.forget_candidate();
    file_.save([this, epoch] {
        if (record_.epoch == epoch) election_.on_own_vote_saved();
    });
}

void VoterGroup::become_leader(std::uint64_t epoch, const VoterList& voters) {
    KEEL_CHECK(record_.epoch == epoch && record_.candidate == record_.id && epoch > acks_.epoch());
    is_recovering_ = has_absent_voter_ = lacks_majority_ = false;
    publisher_.begin_epoch(epoch, voters);
    for (const Voter& voter : record_.voters.all) {
        if (voter.id != record_.id) send(Kind::elected, epoch, voter);
    }
}

// ---- As a replica

void VoterGroup::follow(const Address& primary) {
    timer_.restart();  // connecting takes a moment
    if (!node_.replicates_from(primary)) host_.switch_primary(Address{primary});
    node_.reconnect(0);
}

VoterGreeting VoterGroup::greeting() const {
    VoterGreeting out;
    if (!active_) {
        if (primary_has_voters_ && !node_.leads()) out.is_ready = false;
        return out;
    }
    out.voter = record_.id;
    out.epoch = node_.leads() ? acks_.epoch() : record_.epoch;
    out.end = node_.log_end();
    out.voters = record_.voters;
    if (node_.leads()) out.copies = acks_.copies();
    // Voters replicate from the primary itself.
    if (node_.has_primary_link()) out.primary = followed_;
    out.has_absent_voter = node_.has_primary_link() && has_absent_voter_;
    // A primary sends a status record to each replica that comes online.
    if (has_list()) out.is_ready = node_.has_primary_link() && group_state_ == GroupState::ready;
    return out;
}

bool VoterGroup::switch_to_named_primary(const VoterGreeting& greeting) {
    if (!active_) return false;
    // The sender has a link to the primary, so its list is the newer one.
    const VoterList list = greeting.voters.value_or(VoterList{});
    const bool is_own_group = !is_from_other_group(*this, greeting);
    const bool is_listed = is_voter() || list.find(record_.id) != nullptr;
    // A spare may replicate from a replica, unless that would take it back to older data: it may be a voter by now. It is
    // needed at the primary if the group lacks a voter.
    const bool is_needed = !greeting.is_ready.value_or(true) || greeting.has_absent_voter;
    const bool has_newer_data = has_list() && greeting.end < node_.log_end();
    if (!is_listed && !is_needed && !has_newer_data) return false;
    const std::string id = greeting.primary.value_or("");
    const Voter* const listed = is_own_group ? list.find(id) : nullptr;
    const Voter* const primary = listed != nullptr ? listed : record_.voters.find(id);
    if (primary == nullptr || primary->id == record_.id) return false;
    const Address address = listed != nullptr ? listed->address : address_of(*primary);
    log_notice("{}:{} is the primary: replicating from it", address.host, address.port);
    host_.switch_primary(address);
    return true;
}

bool is_from_other_group(const VoterGroup& own, const VoterGreeting& greeting) {
    return own.has_list() && (!greeting.voters || greeting.voters->group != own.record().voters.group);
}

std::optional<std::string> VoterGroup::accept_primary(const VoterGreeting& greeting) {
    primary_epoch_ = 0;
    greeted_.reset();
    followed_ = greeting.voter;
    upstream_primary_ = greeting.primary.value_or("");
    const std::optional<VoterList>& list = greeting.voters;
    group_state_ = greeting.is_ready.value_or(true) ? GroupState::ready : GroupState::degraded;
    if (!active_) {
        primary_has_voters_ = greeting.is_ready.has_value() || (list && list->any());
        return std::nullopt;
    }
    const bool has_epoch = greeting.epoch && list;
    if (has_list() && (!has_epoch || is_from_other_group(*this, greeting)))
        return "it does not belong to this server's group of voters. To leave the group: CONFIG SET consistency-voters "
               "0";
    if (!has_epoch) return std::nullopt;
    const std::uint64_t epoch = *greeting.epoch;
    if (epoch < record_.epoch && has_list()) {
        if (is_id(followed_) && followed_ != record_.id) report_higher_epoch({followed_, node_.primary()});
        return fmt::format("its epoch is {}, and this server has voted in epoch {}", epoch, record_.epoch);
    }
    // With a link, this server would never begin the pre-vote that finds its twin.
    if (has_list() && upstream_primary_ == record_.id && epoch > acks_.last_led_epoch())
        return "it replicates from a server with this server's voter ID";
    primary_epoch_ = epoch;
    catch_up_ = greeting.end;
    greeted_ = *list;
    // A new server is in no list yet. One that is was restored from before it joined, and its data may be unrelated.
    const bool is_restored = list->formed && list->find(record_.id) != nullptr;
    const bool may_be_foreign = (is_restored || node_.log_end().epoch != 0) && rules_.detects_foreign_disk;
    if (!has_list() && may_be_foreign && list->any()) {
        record_.voters = *list;
        record_.voters.place = {};
        file_.save();
    } else if (!has_list()) {
        adopt(*list);
    }
    adopt_greeted_list();
    if (epoch <= record_.epoch) return std::nullopt;
    set_vote(epoch, {});
    file_.save();
    return std::nullopt;
}

// Only the primary's own replicas can become voters. A new connection replaces an absent voter at once, so this waits as
// long as a connected spare would, unless `consistency-peers` lists this server.
void VoterGroup::leave_chain_if_needed() {
    const std::int64_t now_us = clock_.steady_us();
    const Voter* const primary = record_.voters.find(upstream_primary_);
    const bool is_peer = peers_.own_entry().has_value();
    const bool is_needed = group_state_ == GroupState::degraded || has_absent_voter_ || is_peer;
    if (primary == nullptr || primary->id == record_.id || !is_needed || !node_.has_primary_link()) {
        needed_since_us_.reset();
        return;
    }
    if (!needed_since_us_) needed_since_us_ = now_us;
    const std::int64_t replace_us = settings_.replication.voter_replace_s * kOneSecondUs;
    if (!is_peer && now_us - *needed_since_us_ < (replace_us > 0 ? replace_us : ElectionTimer::kDefaultTimeoutUs))
        return;
    const Address address = address_of(*primary);
    upstream_primary_.clear();
    log_notice("The group may need another voter: replicating from the primary {}:{}", address.host, address.port);
    host_.switch_primary(address);
}

// A voter that has a list has all writes from before it. Otherwise two voters could elect a primary that lacks one.
void VoterGroup::adopt_greeted_list() {
    const bool has_position = has_list() && !is_provisional(record_.voters);
    if (!greeted_ || node_.log_end() < catch_up_ || (!has_position && !link_status().is_up)) return;
    adopt(*greeted_);
    greeted_.reset();
}

std::optional<std::uint64_t> VoterGroup::ack_epoch() const {
    if (!rules_.cuts_old_primary && has_list() && primary_epoch_ != 0) return primary_epoch_;
    const bool has_record = !greeted_ || !rules_.needs_own_record;  // of the primary's epoch, too
    const bool counts = has_list() && file_.is_saved() && has_record && primary_epoch_ == record_.epoch;
    return counts ? std::optional{record_.epoch} : std::nullopt;
}

bool VoterGroup::promise_lease() {
    if (!settings_.replication.lease_reads || !record_.promises_leases) return false;
    lease_.renew(node_.log_end(), clock_.steady_us());
    return true;
}

bool is_chosen_candidate(const VoterGroup& own, const Replica& replica) {
    const VoterRecord& record = own.record();
    return own.has_list() && replica.fetches && replica.voter == record.candidate && replica.promised == record.epoch;
}

// ---- As the primary

void VoterGroup::transfer_leadership(const std::string& voter) {
    KEEL_CHECK(node_.leads());
    const Voter* const successor = record_.voters.find(voter);
    transfer_.refusal = successor == nullptr ? "the replica is not a voter" : "";
    if (successor == nullptr) return;
    transfer_.successor = voter;
    send(Kind::transfer_probe, acks_.epoch(), *successor);
}

std::int64_t VoterGroup::count_acked(std::uint64_t offset, bool on_disk) const {
    if (!record_.voters.formed || !publisher_.leads_current_epoch()) return 0;
    const auto medium = on_disk ? VoterAcks::Medium::disk : VoterAcks::Medium::memory;
    const std::size_t others = acks_.count(record_.voters, record_.id, std::max(offset, epoch_begins()), medium);
    // The client counts the primary as one voter.
    return static_cast<std::int64_t>(is_voter() || others == 0 ? others : others - 1);
}

GroupState VoterGroup::state_as_primary() const {
    if (lacks_majority_) return GroupState::no_majority;
    if (leading_epoch() != 0 && disk_.requires_handover(timer_.timeout_us(), settings_.cluster_enabled) &&
        publisher_.membership().may_have_unreachable_successor())
        return GroupState::resigning;
    const bool is_ready = record_.voters.formed && publisher_.leads_current_epoch() &&
                          own_health() != VoterHealth::disk_error && host_.cluster_failover().is_possible &&
                          publisher_.membership().survives_loss_of_primary();
    return is_ready ? GroupState::ready : GroupState::degraded;
}

const Voter* VoterGroup::needed_successor(Cause cause) const {
    if (cause == Cause::unlisted)
        return leading_epoch() != 0 && peers_.excludes_self() ? publisher_.membership().find_listed_successor()
                                                              : nullptr;
    const bool is_needed =
        leading_epoch() != 0 && disk_.requires_handover(timer_.timeout_us(), settings_.cluster_enabled);
    return is_needed ? publisher_.membership().find_successor(VoterHealth::modified) : nullptr;
}

void VoterGroup::check_quorum() {
    if (const Replica* const copy = acks_.expel_copy(record_.id)) {
        seen_at_.erase(copy->voter);
        copy->output->close();
    }
    const bool has_quorum =
        acks_.check_quorum(record_.voters, record_.id, publisher_.leads_current_epoch(), settings_.process.hz);
    const bool lacks = record_.voters.formed && !has_quorum;
    if (lacks != std::exchange(lacks_majority_, lacks)) {
        if (lacks) {
            log_warning(
                "No majority of the voters responds: refusing writes. If they are lost for good, CONFIG SET "
                "consistency-voters 0 lets this server continue alone");
        } else {
            log_notice("A majority of the voters responds again: accepting writes");
        }
    }
    if (!has_quorum || acks_.is_quorum_overdue(settings_.process.hz))
        election_.begin(Election::Reason::no_primary);  // there may be a newer primary, or an epoch without one
    else if (election_.state() == Election::State::pre_vote)
        election_.cancel();
}

void VoterGroup::probe_voters() {
    VoterList probed = record_.voters;
    for (const Replica* const spare : acks_.synced_replicas(node_.log_end().offset)) {
        if (probed.find(spare->voter) == nullptr) probed.all.push_back({spare->voter, {spare->host, spare->port}});
    }
    probes_.retain(probed);
    for (const Voter& voter : probed.all) {
        const Replica* const replica = voter.id == record_.id ? nullptr : acks_.find_responsive(voter);
        if (replica != nullptr && probes_.begin_probe(voter, replica->session))
            contact(host_, peers_, voter, own_request(record_, host_, Kind::health, acks_.epoch(), voter));
    }
}

// This primary has voted for itself in a later epoch, and cannot finish that election. Its voters are still connected, so
// none of them times out.
void VoterGroup::resign_if_stuck() {
    if (!lacks_majority_ || publisher_.leads_current_epoch() || candidacy() != Candidacy::none) return;
    if (election_.is_candidate() && disk_.can_lead()) return;
    probe_voters();
    const Voter* const successor = publisher_.membership().find_successor(VoterHealth::modified);
    if (successor == nullptr || clock_.steady_us() - contacted_us_ < kOneSecondUs) return;
    contacted_us_ = clock_.steady_us();
    send(Kind::resign, acks_.epoch(), *successor);
}

void VoterGroup::contact_voters() {
    if (!publisher_.leads_current_epoch()) return;
    probe_voters();
    // Outside a cluster, Failover hands the role over.
    if (const Voter* const successor = settings_.cluster_enabled ? needed_successor() : nullptr)
        send(Kind::resign, acks_.epoch(), *successor);
    // A voter that was down while all others changed their addresses cannot find the group.
    const std::int64_t now_us = clock_.steady_us();
    if (!record_.voters.formed || now_us - contacted_us_ < ElectionTimer::kDefaultTimeoutUs / 3) return;
    contacted_us_ = now_us;
    for (const Voter& voter : record_.voters.all) {
        const bool is_lost =
            acks_.is_absent(voter) && now_us - acks_.last_ack_us(voter) >= ElectionTimer::kDefaultTimeoutUs;
        if (voter.id != record_.id && is_lost) send(Kind::rejoin, acks_.epoch(), voter);
    }
}

// ---- Time

void VoterGroup::tick_as_primary() {
    if (record_.voters.any()) check_quorum();
    if (node_.leads() && rules_.hands_over) resign_if_stuck();
    if (!node_.leads() || election_.is_candidate() || host_.is_stream_frozen()) return;
    if (record_.voters.formed)
        publisher_.maybe_change_list();
    else
        publisher_.maybe_form();
    std::erase_if(seen_at_, [this](const auto& seen) { return record_.voters.find(seen.first) == nullptr; });
    // The last server to connect may have been a copy that has gone.
    for (auto& [id, address] : seen_at_) {
        const Replica* const replica = acks_.find_responsive(*record_.voters.find(id));
        if (replica != nullptr && replica->port != 0 && !replica->host.empty())
            address = {replica->host, replica->port};
    }
    contact_voters();
    publisher_.maybe_publish_status(state_as_primary());
}

void VoterGroup::tick() {
    if (!active_) {
        if (node_.leads()) primary_has_voters_ = false;
        return;
    }
    if (!node_.leads()) listless_start_.end();
    const std::int64_t now_us = clock_.steady_us();
    timer_.set_timeout(election_timeout_ms(settings_.replication, host_.cluster_failover().timeout_ms));
    disk_.sample(node_.on_disk().value_or(0), now_us);
    file_.tick();
    // A candidate sends heartbeats only once it has the vote, which a slow disk delays.
    if (file_.holds_votes() && record_.candidate != record_.id) timer_.note_candidate();
    release_votes();
    const bool promises_leases = settings_.replication.lease_reads || lease_.is_binding(now_us);
    if (promises_leases != std::exchange(record_.promises_leases, promises_leases)) file_.save();
    if (peers_.is_configured() != std::exchange(record_.has_peers, peers_.is_configured())) file_.save();
    if (peers_.identity() == PeerTable::Identity::copy) {
        election_.cancel();
        const auto other =
            std::ranges::find_if(record_.voters.all, [this](const Voter& one) { return one.id != record_.id; });
        if (!node_.leads() || other == record_.voters.all.end()) return;
        log_warning("Stepping down: another server of the group has the same voter file");
        acks_.begin_epoch(0);
        lacks_majority_ = false;
        return host_.switch_primary(address_of(*other));  // it never connects, so its replicas lose their links
    }
    if (node_.leads()) {
        tick_as_primary();
    } else if (is_recovering_ && node_.has_primary_link() && primary_epoch_ == record_.epoch &&
               node_.log_end().epoch == record_.epoch && node_.log_end() >= catch_up_) {
        is_recovering_ = false;
        log_notice("This voter has caught up with the primary");
    }
    adopt_greeted_list();
    leave_chain_if_needed();
    const LinkStatus link = link_status();
    const bool must_replace_primary = node_.has_primary_link() && group_state_ == GroupState::resigning && is_voter();
    const bool has_primary = (node_.has_primary_link() || link.has_progress) && !must_replace_primary;
    if (node_.leads() || has_primary) timer_.restart();
    if (link.is_resync_advancing() || acks_.is_resyncing(record_.voters)) timer_.note_resync();
    if (node_.has_primary_link()) {
        seen_at_.clear();                                                // the primary keeps the list up to date
        if (primary_epoch_ == record_.epoch) timer_.forget_candidate();  // that election is over
    }
    const bool has_source = has_primary || timer_.awaits_candidate();
    if (has_source && !node_.leads() && election_.state() == Election::State::pre_vote) election_.cancel();
    if (has_list() && timer_.has_expired(link.is_waiting || link.is_resyncing))
        election_.begin(Election::Reason::no_primary);
    election_.tick();
}

}  // namespace keel::repl
