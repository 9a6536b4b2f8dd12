// SPDX-License-Identifier: BSD-3-Clause
#include "replication/group_search.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::repl {

namespace {

constexpr ErrorText kAwaitsPeers{
    "MASTERDOWN This server has no primary yet. It is waiting for the servers in consistency-peers; its log says for "
    "which"};
constexpr ErrorText kIsFounding{
    "NOREPLICAS The voter group is forming. It accepts writes when all servers in consistency-peers have synchronized"};
constexpr ErrorText kIsSecondPrimary{
    "NOREPLICAS This server has no voter list, but belongs to a group of voters that has one. Run REPLICAOF with the "
    "address of a voter, which replaces this server's data"};

std::string entry_text(const Address& address) { return HostAndPort{address.host, address.port}.text(); }

bool includes_data_of(const PeerState& one, const PeerState& other) {
    if (!other.has_data) return true;
    return one.has_data && one.history && other.history && one.history->contains(other.history->position());
}

}  // namespace

bool GroupSearch::is_needed() const {
    return table().is_configured() && node_.voters().active() && !node_.voters().has_list();
}

PeerState::Role GroupSearch::role() const {
    const VoterGroup& voters = node_.voters();
    if (!node_.follows()) {
        if (voters.record().voters.formed) return Role::leader;
        return is_founder_ && !voters.has_list() ? Role::founder : Role::primary;
    }
    if (voters.has_list()) return Role::member;
    const ReplicaLink& link = node_.link();
    const bool is_peer = link.primary() == joined_ ||
                         std::ranges::count(table().entries(), link.primary(), &PeerTable::Entry::address) != 0;
    const bool has_contact = link.state() >= ReplicaLink::State::asking;
    return has_contact || (link.is_enabled() && !is_peer) ? Role::replica : Role::searching;
}

PeerState GroupSearch::own_state() const {
    const VoterRecord& record = node_.voters().record();
    PeerState state{.id = record.id,
                    .run = table().run(),
                    .role = role(),
                    .epoch = record.epoch,
                    .list_digest = table().digest(),
                    .has_data = host_.holds_data(),
                    .is_copy = table().is_taken_for_copy(),
                    .sentinel_port = settings_.replication.sentinel_port};
    if (const Replication& own = settings_.replication; !own.announce_ip.empty())
        state.announced = Address{own.announce_ip, own.announce_port != 0 ? own.announce_port : host_.listening_port()};
    if (const auto place = node_.place(0)) state.history = place->history;
    if (node_.follows() && node_.link().up()) state.primary = node_.link().primary();
    return state;
}

std::string GroupSearch::answer(std::int64_t asked_us) const {
    if (!node_.voters().active()) {
        const bool is_starting = settings_.replication.consistency_voters > 0 && !table().is_configured();
        return is_starting ? "-LOADING this server has not read its voter file yet"
                           : wire::format_reply({AnswerCode::not_a_voter});
    }
    PeerState state = own_state();
    state.asked_us = asked_us;
    return state.text();
}

void GroupSearch::on_answer(const Address& peer, Bytes line) {
    VoterGroup& voters = node_.voters();
    if (!voters.active()) return;
    PeerState state = PeerState::parse(line, clock_.steady_us());
    // The voter list may be older than the setting, as after all addresses have changed.
    const Voter* const voter = state.id == voters.record().id ? nullptr : voters.record().voters.find(state.id);
    const bool is_listed = std::ranges::contains(table().entries(), peer, &PeerTable::Entry::address);
    if (voter != nullptr && !state.is_copy && node_.follows() && !node_.link().up()) {
        if (is_listed && voter->address != peer) voters.note_address(state.id, peer);
        if (std::ranges::contains(host_.shard_replicas(), peer))
            voters.note_address(state.id, state.announced.value_or(peer));
    }
    voters.peers().on_answer(peer, std::move(state));
    find_own_entry();
    act();
}

void GroupSearch::find_own_entry() {
    node_.voters().peers().update(host_.listening_port());
    const Address entry = table().own_entry().value_or(Address{});
    const HostAndPort& stored = settings_.replication.own_peer;
    if (entry != Address{stored.host, stored.port}) host_.set_own_entry(entry);
}

void GroupSearch::tick() {
    find_own_entry();
    if (node_.follows() || node_.voters().record().voters.formed || !table().is_configured()) is_founder_ = false;
    if (node_.follows() || node_.voters().has_list()) is_chosen_ = false;
    if (const std::optional<Address> suspect = node_.voters().peers().take_suspect())
        host_.ask_peer(*suspect, format_peer_question(clock_.steady_us()));
    if (node_.link().up() || node_.voters().leading_epoch() != 0) node_.voters().peers().note_joined();
    ask_shard_replicas();
    const bool has_questions = !table().entries().empty() || table().former() != nullptr;
    if (!node_.voters().active() || !(has_questions || table().is_taken_for_copy())) return;
    ask_peers();
    act();
    constexpr std::int64_t kLogPeriodUs = 2'000'000;
    if (logged_us_ == 0) logged_us_ = clock_.steady_us();
    if (clock_.steady_us() - logged_us_ < kLogPeriodUs) return;
    logged_us_ = clock_.steady_us();
    if (std::string text = obstacle(); text != std::exchange(logged_, text) && !text.empty())
        log_warning("consistency-peers: {}", text);
}

void GroupSearch::ask_peers() {
    const std::int64_t now_us = clock_.steady_us();
    const bool is_urgent = is_searching() || (!table().is_configured() && table().former() != nullptr);
    if (now_us - asked_us_ < (is_urgent ? 200'000 : 1'000'000) && asked_us_ != 0) return;
    asked_us_ = now_us;
    node_.voters().peers().note_questions_sent();
    const PeerTable::Entry* const former = table().former();
    const auto ask = [&](const PeerTable::Entry& entry) {
        constexpr std::int64_t kRefusalDelayUs = 1'000'000;  // each refused login is in the peer's ACL LOG
        const bool has_refused = entry.last && entry.last->role == Role::refusing;
        if (!has_refused || now_us - entry.last->asked_us >= kRefusalDelayUs)
            host_.ask_peer(entry.address, format_peer_question(now_us));
    };
    if (former != nullptr && !std::ranges::contains(table().entries(), former->address, &PeerTable::Entry::address))
        ask(*former);
    std::ranges::for_each(table().entries(), ask);
}

// The cluster bus has the current addresses of the nodes, but does not say which voter each of them is.
void GroupSearch::ask_shard_replicas() {
    constexpr std::int64_t kPeriodUs = 1'000'000;
    const std::int64_t now_us = clock_.steady_us();
    if (!node_.voters().election().active() || now_us - asked_shard_us_ < kPeriodUs) return;
    asked_shard_us_ = now_us;
    for (const Address& replica : host_.shard_replicas()) host_.ask_peer(replica, format_peer_question(now_us));
}

template <typename Test>
const PeerTable::Entry* GroupSearch::find_peer(Test test) const {
    const PeerTable::Entry* found = nullptr;
    for (const PeerTable::Entry& entry : table().entries()) {
        const PeerState* const state = table().current(entry);
        if (state == nullptr || state->id == node_.voters().record().id || !test(*state)) continue;
        if (found == nullptr || state->epoch > found->last->epoch) found = &entry;
    }
    return found;
}

// Invariant 5. A group without the setting cannot confirm that it is the right one, so only an empty server joins it.
bool GroupSearch::may_join(const PeerState& peer) const {
    if (!host_.holds_data()) return peer.list_digest == table().digest() || peer.list_digest == 0;
    return peer.list_digest == table().digest() && table().own_entry().has_value();
}

// The primary may be missing from this server's list while that is being changed.
std::optional<Address> GroupSearch::find_formed_group() const {
    if (const auto* const leader =
            find_peer([this](const PeerState& one) { return one.role == Role::leader && may_join(one); }))
        return leader->address;
    const auto* const member =
        find_peer([this](const PeerState& one) { return one.role == Role::member && one.primary && may_join(one); });
    return member != nullptr && member->last->primary != table().own_entry() ? member->last->primary : std::nullopt;
}

// A voter of an older release sends its new replicas on to the primary.
std::optional<Address> GroupSearch::find_forming_group() const {
    const bool has_data = host_.holds_data() && rules_.protects_peer_data;
    for (const Role wanted : {Role::primary, Role::founder, Role::older_release}) {
        const auto is_wanted = [&](const PeerState& one) {
            return one.role == wanted && (one.has_data || !has_data) && may_join(one);
        };
        if (const auto* const entry = find_peer(is_wanted)) return entry->address;
    }
    return std::nullopt;
}

Result<Address> GroupSearch::find_founder() const {
    std::vector<std::pair<Address, PeerState>> peers;
    std::set<std::string> ids;
    for (const PeerTable::Entry& entry : table().entries()) {
        const std::string name = entry_text(entry.address);
        const PeerState own = entry.address == table().own_entry() ? own_state() : PeerState{};
        const PeerState* const state = own.id.empty() ? table().current(entry) : &own;
        if (state == nullptr && !rules_.waits_for_all_peers) continue;
        if (state == nullptr) return Error{fmt::format("{} does not answer, and a new group needs all servers", name)};
        if (state->role == Role::refusing) {
            return Error{
                fmt::format("{} replies '{}'. All servers need the same list, and `masterauth` if they have a "
                            "password",
                            name, state->error)};
        }
        if (state->list_digest != table().digest() && state->list_digest != 0)
            return Error{fmt::format("{} has another list", name)};
        if (state->role == Role::member && !state->primary)
            return Error{
                fmt::format("{} belongs to a group that has no primary. Start its other voters, or recover it "
                            "from the loss of its majority",
                            name)};
        if (state->role != Role::searching)
            return Error{
                fmt::format("{} is, or replicates from, a primary that this server cannot join without risking "
                            "its data. Empty this server, or run REPLICAOF",
                            name)};
        if (state->list_digest != table().digest()) return Error{fmt::format("{} has no list", name)};
        if (!ids.insert(state->id).second)
            return Error{
                fmt::format("{} is the same server as an earlier entry, or has a copy of its voter file", name)};
        peers.emplace_back(entry.address, *state);
    }
    for (const auto& candidate : peers) {
        const auto is_included = [&](const auto& other) {
            return &other == &candidate || includes_data_of(candidate.second, other.second);
        };
        if (!rules_.protects_peer_data || std::ranges::all_of(peers, is_included)) return Address{candidate.first};
    }
    return Error{
        "several servers have different data. Run REPLICAOF NO ONE on the one whose data the group should keep"};
}

void GroupSearch::join(const Address& primary) {
    if (node_.follows() && node_.link().is_enabled() && node_.link().primary() == primary) return;
    log_notice("consistency-peers: joining the group at {}{}", entry_text(primary),
               host_.holds_data() ? ", whose data replaces this server's" : "");
    is_founder_ = is_chosen_ = false;
    joined_ = primary;
    host_.join_primary(primary);
}

void GroupSearch::act() {
    if (!is_needed()) return;
    if (!node_.follows()) return act_as_primary();
    if (node_.link().state() >= ReplicaLink::State::asking) return;
    if (const auto primary = find_formed_group()) return join(*primary);
    if (role() != Role::searching) return;
    if (const auto primary = find_forming_group()) return join(*primary);
    const Result<Address> founder = find_founder();
    if (!founder || *founder != table().own_entry()) return;
    log_notice("consistency-peers: no server belongs to a group, so this one becomes the primary of a new one");
    is_founder_ = true;
    host_.found_group();
}

void GroupSearch::act_as_primary() {
    const bool has_data = host_.holds_data();
    is_chosen_ = is_chosen_ || (!is_founder_ && has_data);
    if (is_chosen_ && has_data) return;  // invariant 4
    if (const auto primary = find_formed_group()) return join(*primary);
    const auto* const rival = find_peer([&](const PeerState& one) {
        const bool has_lost_data = one.has_data && !has_data && rules_.protects_peer_data;
        return one.role == Role::primary || one.role == Role::founder || has_lost_data;
    });
    // An empty server that was running when it got the list is no more entitled than the others.
    if (is_founder_ ? rival == nullptr : is_chosen_) return;
    log_notice("consistency-peers: looking for the group's primary");
    is_founder_ = false;
    host_.await_group();
    KEEL_CHECK(node_.follows());
}

Status GroupSearch::choose_as_primary() {
    if (node_.voters().has_list() && table().identity() == PeerTable::Identity::copy)
        return Error{"ERR another server of the group has the same voter file, so this one cannot become its primary"};
    if (!is_needed()) return {};
    const auto* const member =
        find_peer([](const PeerState& one) { return one.role >= Role::member && !one.id.empty(); });
    if (member != nullptr && node_.follows()) {
        return Error{
            fmt::format("ERR {} belongs to a group of voters, so this server would be a second primary. If that "
                        "group has lost its majority, recover it on a server that has its data",
                        entry_text(member->address))};
    }
    for (const PeerTable::Entry& entry : table().entries()) {
        const PeerState* const state = table().current(entry);
        const bool is_known = entry.address == table().own_entry() || (state != nullptr && !state->id.empty());
        if (is_known || !node_.follows()) continue;
        return Error{
            fmt::format("ERR {} has not told its state, so this server might be a second primary. If no group exists, "
                        "run CONFIG SET consistency-voters 0 first",
                        entry_text(entry.address))};
    }
    is_founder_ = false;
    is_chosen_ = true;
    return {};
}

const ErrorText* GroupSearch::refusal_of_writes() const {
    if (node_.follows()) return is_searching() ? &kAwaitsPeers : nullptr;
    if (node_.voters().listless_start().is_claimed()) return &kIsSecondPrimary;
    if (!table().is_configured() || node_.voters().record().voters.formed) return nullptr;
    if (is_founder_) return rules_.founder_refuses_writes ? &kIsFounding : nullptr;
    const bool has_leader = find_peer([](const PeerState& one) { return one.role == Role::leader; }) != nullptr;
    return has_leader && is_needed() ? &kIsSecondPrimary : nullptr;
}

std::string GroupSearch::obstacle() const {
    if (refusal_of_writes() == &kIsSecondPrimary)
        return "this server has no voter list, but its group has a primary or is electing one, so it refuses writes";
    constexpr Bytes kIsCopy =
        "another server of the group was running with the same voter file, so this one stays out of the group. If its "
        "directory is a copy, stop it and delete that file, and in a cluster nodes.conf too. Otherwise restart it";
    if (!node_.voters().active()) return {};
    const bool is_copy = table().identity() == PeerTable::Identity::copy;
    if (!table().is_configured()) return std::string{is_copy ? kIsCopy : ""};
    if (const auto* const twin = table().find_twin()) {
        return fmt::format("{} has the same voter file. Stop the server that has the copy, and delete that file there",
                           entry_text(twin->address));
    }
    if (table().excludes_self()) return "the list does not include this server";
    if (is_copy) return std::string{kIsCopy};
    const bool is_unknown = table().identity() == PeerTable::Identity::unknown;
    if (is_unknown || (table().is_detached() && table().entries().size() == 1)) {
        return fmt::format(
            "{}, so this server does not contact the voters in its voter file. If its directory is a copy, stop it and "
            "delete that file",
            is_unknown ? "no entry leads to this server (check that its name resolves)"
                       : "the list has no other server");
    }
    if (is_searching() && !find_formed_group() && !find_forming_group()) {
        const Result<Address> founder = find_founder();
        return founder ? std::string{} : std::string{founder.error().text()};
    }
    const bool is_forming = !node_.follows() && !node_.voters().record().voters.formed;
    const auto* const rival = find_peer([](const PeerState& one) { return one.role == Role::primary; });
    if (!is_forming || rival == nullptr) return {};
    return fmt::format("{} is a primary too. Run REPLICAOF on the one whose data may be replaced",
                       entry_text(rival->address));
}

}  // namespace keel::repl
