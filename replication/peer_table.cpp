// SPDX-License-Identifier: BSD-3-Clause
#include "replication/peer_table.h"

#include <fmt/core.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "replication/voter_wire.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kPeerAnswerLifeUs = 3'000'000;
constexpr std::int64_t kFormerPatienceUs = 1'000'000;
// In the order of PeerState::Role.
constexpr std::array<Bytes, 6> kPeerRoles{"searching", "replica", "founder", "primary", "member", "leader"};

// The role of a later release is taken for one that prevents a new group.
PeerState::Role parse_peer_role(Bytes word) {
    const auto* const found = std::ranges::find(kPeerRoles, word);
    return found == kPeerRoles.end() ? PeerState::Role::member
                                     : static_cast<PeerState::Role>(found - kPeerRoles.begin());
}

void read_peer_field(PeerState& state, Bytes name, Bytes value) {
    std::uint64_t number = 0;
    if (name == "asked") state.asked_us = parse_integer(value).value_or(0);
    if (name == "id" && is_id(value)) state.id = value;
    if (name == "run" && read_hex(value, number)) state.run = number;
    if (name == "role") state.role = parse_peer_role(value);
    if (name == "epoch" && read_epoch(value, number)) state.epoch = number;
    if (name == "list" && read_hex(value, number)) state.list_digest = number;
    if (name == "data") state.has_data = value != "0";
    if (name == "copy") state.is_copy = value != "0";
    if (name == "primary") state.primary = read_address(value);
    if (name == "announced") state.announced = read_address(value);
    if (name == "history" && read_hex(take_word(value, ','), number)) state.history = History::parse(value, number);
    if (name == "sentinel" && read_hex(value, number) && number <= UINT16_MAX)
        state.sentinel_port = static_cast<std::int32_t>(number);
}

}  // namespace

std::string format_peer_question(std::int64_t now_us) { return fmt::format("who {}", now_us); }

std::optional<std::int64_t> parse_peer_question(Bytes text) {
    return take_word(text, ' ') == "who" ? parse_integer(take_word(text, ' ')) : std::nullopt;
}

std::string PeerState::text() const {
    std::string out = fmt::format("+PEER asked:{} id:{} run:{:x} role:{} epoch:{:x} list:{:x} data:{} sentinel:{:x}",
                                  asked_us, id, run, kPeerRoles.at(static_cast<std::size_t>(role)), epoch, list_digest,
                                  has_data ? 1 : 0, sentinel_port);
    if (is_copy) out += " copy:1";
    if (history) out += fmt::format(" history:{:x},{}", history->offset(), history->text());
    if (announced) out += fmt::format(" announced:{},{}", announced->port, announced->host);
    if (primary) out += fmt::format(" primary:{},{}", primary->port, primary->host);
    return out;
}

PeerState PeerState::parse(Bytes line, std::int64_t now_us) {
    if (has_code(wire::parse_answer(line), AnswerCode::malformed_request))
        return {.asked_us = now_us, .role = Role::older_release};
    PeerState state{.role = Role::member, .has_data = true};
    Bytes fields = line;
    const bool is_answer = take_word(fields, ' ') == "+PEER";
    while (is_answer && !fields.empty()) {
        Bytes value = take_word(fields, ' ');
        const Bytes name = take_word(value, ':');
        read_peer_field(state, name, value);
    }
    if (state.primary && state.primary->host.empty()) state.primary.reset();
    if (!state.id.empty() && state.asked_us >= 0 && state.asked_us <= now_us) return state;
    constexpr std::size_t kMaxErrorBytes = 120;
    std::string error{line.substr(line.starts_with('-') ? 1 : 0, kMaxErrorBytes)};
    std::ranges::replace_if(
        error, [](char c) { return c < ' ' || c > '~'; }, '?');
    return {.asked_us = now_us, .role = Role::refusing, .error = std::move(error)};
}

bool PeerTable::is_configured() const { return !settings_.peers.empty(); }

void PeerTable::update(std::int32_t port) {
    if (!record_.voters.any()) begin();
    if (!is_configured()) {
        unconfirmed_.clear();
        judge_by_former_address();
    }
    if (!is_configured() && settings_.sentinel_port == 0 && entries_.empty()) return;
    std::vector<Entry> entries;
    std::string text;
    for (const HostAndPort& peer : settings_.peers) {
        entries.push_back({{peer.host, peer.port}});
        text += peer.text() + " ";
    }
    if (!is_configured() && settings_.sentinel_port != 0) {
        for (const Voter& voter : record_.voters.all) {
            if (voter.id != record_.id) entries.push_back({voter.address});
        }
    }
    for (Entry& entry : entries) {
        if (const Entry* const known = at(entry.address)) entry.last = known->last;
        // This server has taken a new voter id since its own answer.
        if (entry.address == own_ && entry.last && entry.last->run == run_ && !is_self(*entry.last)) entry.last.reset();
    }
    entries_ = std::move(entries);
    const char* const listed = text.data();
    KEEL_CHECK(listed != nullptr);  // for the analyzer
    digest_ = is_configured() ? XXH64(listed, text.size(), 0) : 0;
    own_ = is_configured() ? find_own_entry(port) : std::nullopt;
    for (const Entry& entry : entries_) note_member(entry.address);
    if (identity_ == Identity::unknown && is_configured()) identity_ = judge_identity(port);
}

void PeerTable::begin() {
    loaded_.clear();
    unconfirmed_.clear();
    former_.reset();
    suspect_.reset();
    asked_suspect_.reset();
    identity_ = Identity::original;
    begun_us_ = clock_.steady_us();
    begun_epoch_ = record_.epoch;
    first_asked_us_.reset();
    const Voter* const own = record_.voters.find(record_.id);
    if (own != nullptr && record_.voters.all.size() > 1) former_ = Entry{own->address};
    listed_address_ = own != nullptr ? own->address : Address{};
    if (!is_configured()) return;
    for (const Voter& voter : record_.voters.all) {
        if (voter.id != record_.id) loaded_.push_back(voter.address);
    }
    unconfirmed_ = loaded_;
    if (former_) identity_ = Identity::unknown;
}

void PeerTable::note_questions_sent() {
    if (!first_asked_us_) first_asked_us_ = clock_.steady_us();
}

void PeerTable::note_list(const VoterList& list) {
    const Voter* const own = list.find(record_.id);
    if (is_configured() || identity_ == Identity::copy || list.place <= record_.voters.place || own == nullptr) return;
    if (!first_asked_us_ || std::exchange(listed_address_, own->address) == own->address) return;
    former_ = Entry{own->address};
    first_asked_us_.reset();
    identity_ = Identity::unknown;
}

void PeerTable::note_joined() {
    if (identity_ != Identity::unknown) former_.reset();
}

void PeerTable::judge_by_former_address() {
    if (identity_ == Identity::copy) return;
    identity_ = Identity::original;
    if (!former_ || former_->address.host.empty()) return former_.reset();
    const std::optional<PeerState>& answer = former_->last;
    if (!answer) {
        if (!first_asked_us_ || clock_.steady_us() - *first_asked_us_ < kFormerPatienceUs)
            identity_ = Identity::unknown;
        return;
    }
    if (answer->role == PeerState::Role::refusing) {  // a later answer may tell which server it is
        if (answer->error.starts_with("LOADING") && current(*former_) != nullptr) identity_ = Identity::unknown;
        return;
    }
    if (answer->id == record_.id && !is_self(*answer) && !answer->is_copy) note_copy();
    former_.reset();
}

// Where the answers cannot decide, as with a wrong `masterauth`, it counts as the original.
PeerTable::Identity PeerTable::judge_identity(std::int32_t port) const {
    using Role = PeerState::Role;
    const std::int64_t waited_us = clock_.steady_us() - begun_us_;
    const auto leads_here = [this](const Entry& entry) { return entry.last && is_self(*entry.last); };
    const auto refuses = [](const Entry& entry) { return entry.last && entry.last->role == Role::refusing; };
    const auto is_listed = [this](const Address& address) { return at(address) != nullptr; };
    if (leads_here(*former_)) return Identity::original;
    const Address announced{settings_.announce_ip, settings_.announce_port != 0 ? settings_.announce_port : port};
    // Rule 2 keeps a group on copies away from the twins at the former addresses, unless it announces those addresses.
    const bool is_new_group =
        !is_listed(former_->address) && std::ranges::none_of(loaded_, is_listed) && announced != former_->address;
    if (!is_new_group && former_->last && former_->last->id == record_.id) return Identity::copy;
    if (find_twin() != nullptr) return Identity::unknown;
    if (!is_new_group && !former_->last && waited_us < kFormerPatienceUs) return Identity::unknown;
    if (std::ranges::any_of(entries_, leads_here) || std::ranges::any_of(entries_, refuses)) return Identity::original;
    // Its own name may not resolve yet.
    return is_listed(announced) && waited_us >= kPeerAnswerLifeUs ? Identity::original : Identity::unknown;
}

void PeerTable::note_request(const Address& voter) {
    if (identity_ == Identity::unknown && find_twin() == nullptr && std::ranges::contains(loaded_, voter))
        identity_ = Identity::original;
}

void PeerTable::note_member(const Address& address) { std::erase(unconfirmed_, address); }

bool PeerTable::is_detached() const { return !loaded_.empty() && unconfirmed_.size() == loaded_.size(); }

bool PeerTable::may_contact(const Address& address) const {
    return identity_ == Identity::original && !std::ranges::contains(unconfirmed_, address);
}

// An outdated DNS record can lead any entry to this server for a while, so the settings and the known entry come first.
std::optional<Address> PeerTable::find_own_entry(std::int32_t port) const {
    Address announced{settings_.announce_ip, settings_.announce_port != 0 ? settings_.announce_port : port};
    if (at(announced) != nullptr) return announced;
    const auto may_be_own = [this](const Address& address) {
        const Entry* const entry = at(address);
        return entry != nullptr && (!entry->last || entry->last->id.empty() || is_self(*entry->last));
    };
    if (own_ && may_be_own(*own_)) return own_;
    const Entry* newest = nullptr;
    for (const Entry& entry : entries_) {
        if (entry.last && is_self(*entry.last) && (newest == nullptr || entry.last->asked_us > newest->last->asked_us))
            newest = &entry;
    }
    if (newest != nullptr) return newest->address;
    const Voter* const listed = record_.voters.find(record_.id);
    return listed != nullptr && may_be_own(listed->address) ? std::optional{listed->address} : std::nullopt;
}

std::optional<Address> PeerTable::take_suspect() {
    if (suspect_) asked_suspect_ = suspect_;
    return std::exchange(suspect_, std::nullopt);
}

void PeerTable::on_answer(const Address& peer, PeerState state) {
    if (asked_suspect_ == peer) {
        asked_suspect_.reset();
        const bool is_twin = state.id == record_.id && !is_self(state) && !state.is_copy;
        if (is_twin && state.role == PeerState::Role::leader && state.epoch >= record_.epoch) note_copy();
    }
    if (former_ && former_->address == peer) former_->last = state;
    const auto entry = std::ranges::find(entries_, peer, &Entry::address);
    if (entry == entries_.end()) return;
    if (state.primary) note_member(*state.primary);
    if (state.announced && !state.is_copy) note_member(*state.announced);
    if (state.role == PeerState::Role::older_release) unconfirmed_.clear();  // it cannot say which voter it is
    if (!entry->last || entry->last->asked_us <= state.asked_us) entry->last = std::move(state);
}

const PeerTable::Entry* PeerTable::at(const Address& address) const {
    const auto entry = std::ranges::find(entries_, address, &Entry::address);
    return entry == entries_.end() ? nullptr : &*entry;
}

const PeerState* PeerTable::current(const Entry& entry) const {
    return entry.last && clock_.steady_us() - entry.last->asked_us < kPeerAnswerLifeUs ? &*entry.last : nullptr;
}

const PeerTable::Entry* PeerTable::find(Bytes voter_id) const {
    const Entry* newest = nullptr;
    for (const Entry& entry : entries_) {
        if (voter_id.empty() || !entry.last || entry.last->id != voter_id) continue;
        if (newest == nullptr || entry.last->asked_us > newest->last->asked_us) newest = &entry;
    }
    return newest;
}

const PeerTable::Entry* PeerTable::find_twin() const {
    const auto twin = std::ranges::find_if(entries_, [this](const Entry& entry) {
        return current(entry) != nullptr && entry.last->id == record_.id && !is_self(*entry.last);
    });
    return twin == entries_.end() ? nullptr : &*twin;
}

bool PeerTable::is_agreed() const {
    const auto agreeing = std::ranges::count_if(entries_, [this](const Entry& entry) {
        const PeerState* const state = current(entry);
        return entry.address == own_ || (state != nullptr && state->list_digest == digest_);
    });
    return is_configured() && agreeing > std::ssize(entries_) / 2;
}

bool PeerTable::excludes_self() const {
    return is_configured() && !own_ && std::ranges::all_of(entries_, [this](const Entry& entry) {
               return current(entry) != nullptr && !entry.last->id.empty();
           });
}

bool PeerTable::excludes(const Voter& voter) const {
    if (!is_agreed()) return false;
    return voter.id == record_.id ? excludes_self() : at(voter.address) == nullptr && find(voter.id) == nullptr;
}

}  // namespace keel::repl
