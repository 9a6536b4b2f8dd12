// SPDX-License-Identifier: BSD-3-Clause
//
// What this server knows of the servers in `consistency-peers`. It asks each entry for its state, itself included:
//
//     who <time of asking>  ──>  +PEER asked:<that time> id:<voter id> role:<role> ...
//
// The entry that answers with this server's voter id is its own, so no rule about interfaces, NAT or names is needed.
// Without that setting, it asks the voters instead if it has a discovery port.
//
// A server that starts on a copy of a voter's directory would vote in that voter's name, and so could form a second
// majority. Three rules prevent that:
//
//   1. After a start, a voter sends no requests until judge_identity() has found that it is not a copy. A copy also
//      answers none. Without the setting, it asks only its address in the voter file. If no server answers there within
//      a second, it has probably moved, and keeps asking until it has joined the group.
//   2. It contacts an address of its voter file that the setting lacks only after a sign that this address belongs to the
//      listed group. So a group on copied directories never reaches the original one.
//   3. If two servers with one voter id still reach the primary, it tells the later one that it is a copy (voter_acks.h).
//      So is a server that finds a primary with its own id: by its later epoch, or by asking it. A copy is no
//      candidate, and steps down if it is a primary.
//
// Not here: what a server without a group does with the answers (group_search.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/clock.h"
#include "replication/history.h"
#include "replication/voters.h"

namespace keel {
struct Replication;
}

namespace keel::repl {

struct PeerState {
    enum class Role : std::uint8_t {
        // These four have no voter list.
        searching,  // it has no primary either
        replica,    // of a primary whose group is forming, or of a server outside the list
        founder,    // a primary by the rules of GroupSearch; it accepts no writes yet
        primary,    // a primary by its operator's choice; also one whose first list is not confirmed
        member,     // not a primary
        leader,     // the primary of a formed group
        // These two are only received.
        older_release,
        refusing,  // it replied with an error
    };

    std::int64_t asked_us = 0;  // by the clock of the server that has asked
    std::string id{};
    std::uint64_t run = 0;  // tells apart processes with the same voter file
    Role role = Role::searching;
    std::uint64_t epoch = 0;
    std::uint64_t list_digest = 0;  // of its `consistency-peers`
    bool has_data = false;
    bool is_copy = false;                // see PeerTable::is_taken_for_copy()
    std::optional<History> history{};    // none: its data has no position
    std::optional<Address> primary{};    // while its link is up
    std::optional<Address> announced{};  // by `replica-announce-ip`
    std::int32_t sentinel_port = 0;
    std::string error{};  // for Role::refusing

    [[nodiscard]] std::string text() const;
    // An error becomes one of the last two roles, as of `now_us`. Unknown fields are skipped.
    [[nodiscard]] static PeerState parse(Bytes line, std::int64_t now_us);
};

[[nodiscard]] std::string format_peer_question(std::int64_t now_us);
// The time in it; none: it is another request.
[[nodiscard]] std::optional<std::int64_t> parse_peer_question(Bytes text);

class PeerTable {
  public:
    struct Entry {
        Address address;
        std::optional<PeerState> last{};
    };

    PeerTable(const Replication& settings, const VoterRecord& record, const Clock& clock)
        : settings_(settings), record_(record), clock_(clock), run_(static_cast<std::uint64_t>(clock.steady_us())) {}

    // Follows a change of the setting or of the voter list. `port` is the one that this server listens on.
    void update(std::int32_t port);
    void on_answer(const Address& peer, PeerState state);

    enum class Identity : std::uint8_t { original, unknown, copy };
    // The record has just been loaded.
    void begin();
    [[nodiscard]] Identity identity() const { return identity_; }
    // Also while it cannot tell which of two servers it is.
    [[nodiscard]] bool is_taken_for_copy() const {
        return identity_ == Identity::copy || (identity_ == Identity::unknown && find_twin() != nullptr);
    }
    // By rule 3. It lasts until a restart.
    void note_copy() { identity_ = Identity::copy; }
    // A server with this voter id leads that epoch, which this process has not led.
    void note_own_leader(std::uint64_t epoch) {
        if (epoch > begun_epoch_) note_copy();
    }
    // A voter replicates from a server with this voter id. That may also be an earlier process of this server.
    void note_suspect(const Address& address) { suspect_ = address; }
    // The address to ask once, with or without the setting.
    [[nodiscard]] std::optional<Address> take_suspect();
    // Its address in the voter file, while that has to be asked too.
    [[nodiscard]] const Entry* former() const {
        const bool is_open = identity_ == Identity::unknown || (identity_ == Identity::original && !is_configured());
        return is_open && former_ ? &*former_ : nullptr;
    }
    void note_questions_sent();
    // It has become the primary, or has a link to it.
    void note_joined();
    // Without the setting, its address in a newer list of another voter is asked too: this may be the old machine.
    void note_list(const VoterList& list);
    // A voter has sent a request that was meant for this server.
    void note_request(const Address& voter);
    // A server of the listed group is at this address.
    void note_member(const Address& address);
    // Whether rule 2 leaves it none of the other voters.
    [[nodiscard]] bool is_detached() const;
    // For anything but the question above.
    [[nodiscard]] bool may_contact(const Address& address) const;

    [[nodiscard]] bool is_configured() const;
    [[nodiscard]] const std::vector<Entry>& entries() const { return entries_; }
    // Null unless it has answered a recent question.
    [[nodiscard]] const PeerState* current(const Entry& entry) const;
    // The last answer of this voter, however old.
    [[nodiscard]] const Entry* find(Bytes voter_id) const;
    [[nodiscard]] const std::optional<Address>& own_entry() const { return own_; }
    [[nodiscard]] std::uint64_t digest() const { return digest_; }
    [[nodiscard]] std::uint64_t run() const { return run_; }
    // Another server that has answered with this server's voter id.
    [[nodiscard]] const Entry* find_twin() const;

    // A majority of the listed servers has this same list, so one mistyped file does not change the membership.
    [[nodiscard]] bool is_agreed() const;
    // True only for an agreed list.
    [[nodiscard]] bool excludes(const Voter& voter) const;
    // All entries are other servers.
    [[nodiscard]] bool excludes_self() const;

  private:
    [[nodiscard]] std::optional<Address> find_own_entry(std::int32_t port) const;
    [[nodiscard]] bool is_self(const PeerState& state) const { return state.id == record_.id && state.run == run_; }
    [[nodiscard]] Identity judge_identity(std::int32_t port) const;
    void judge_by_former_address();
    [[nodiscard]] const Entry* at(const Address& address) const;

    const Replication& settings_;
    const VoterRecord& record_;
    const Clock& clock_;
    const std::uint64_t run_;
    std::vector<Entry> entries_;
    std::optional<Address> own_;
    std::uint64_t digest_ = 0;
    Identity identity_ = Identity::original;
    std::optional<Entry> former_;
    std::optional<std::int64_t> first_asked_us_;
    Address listed_address_;  // the last one that `former_` has had
    std::optional<Address> suspect_;
    std::optional<Address> asked_suspect_;
    std::vector<Address> loaded_;       // of the other voters in the voter file
    std::vector<Address> unconfirmed_;  // of those, by rule 2
    std::int64_t begun_us_ = 0;
    std::uint64_t begun_epoch_ = 0;  // an earlier process may have led it
};

}  // namespace keel::repl
