// SPDX-License-Identifier: BSD-3-Clause
//
// The values that voters exchange. The state machines receive and emit only these.
//
//     VoterRequest, VoterReply    over a connection from one voter to another
//     VoterGreeting               in the handshake reply to a replica
//     VoterList, GroupStatus      in control records of the stream
//
// Not here: their text, and the validation of what a peer has sent (voter_wire.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "replication/voters.h"

namespace keel::repl {

// ---- Requests

struct VoterRequest {
    enum class Kind : std::uint8_t {
        vote,
        pre_vote,        // in the epoch of a vote that was cast, the heartbeat of its candidate
        rejoin,          // the sender leads this epoch, and has no link from this voter
        elected,         // the sender has just won this epoch
        higher_epoch,    // the sender has voted in an epoch above the primary's, which has no primary
        transfer_probe,  // FAILOVER: can this voter take over?
        transfer,        // FAILOVER: start an election
        health,          // see voter_probes.h
        departure,       // the sender has discarded its voter id, which had voted in this epoch at most
        yield,           // the sender is the candidate of this epoch, but this voter can serve sooner
        resign,          // cluster mode: the sender leads this epoch, and its disk has failed
    };

    Kind kind = Kind::vote;
    std::uint64_t epoch = 0;
    std::string voter;  // the addressee: another server may have its address now
    Voter sender;       // without a host: that of the connection
    VoterList voters;
    bool operator==(const VoterRequest&) const = default;
};

// ---- Answers

// What a voter reports with its vote.
struct Vote {
    LogEnd end;
    bool is_recovering = false;
    bool is_modified = false;  // by eviction, a local write or a failed command; its backlog is still exact
    bool operator==(const Vote&) const = default;
};

enum class VoterHealth : std::uint8_t {
    unreachable,
    disk_error,     // cannot record a vote
    modified,       // votes, but has evicted keys or accepted writes of its own
    mismatch,       // votes, but its settings would corrupt data if it were the primary
    priority_zero,  // votes, but starts no election
    ok,
};

// The name in the reply to a probe and in INFO.
[[nodiscard]] constexpr Bytes health_name(VoterHealth health) {
    switch (health) {
        case VoterHealth::unreachable: return "unreachable";
        case VoterHealth::disk_error: return "disk-error";
        case VoterHealth::modified: return "data-differs";
        case VoterHealth::mismatch: return "settings-differ";
        case VoterHealth::priority_zero: return "priority-0";
        case VoterHealth::ok: break;
    }
    return "ok";
}

// An answer without fields.
enum class AnswerCode : std::uint8_t {
    ok,
    ready,             // for a FAILOVER
    pre_vote_refused,  // without naming a primary
    ineligible,        // to take over
    loading,
    // Errors.
    not_a_voter,
    malformed_request,  // or one that the voter's release does not know
    wrong_voter,
    wrong_group,
    // These are only received.
    other_error,
    access_denied,
    unknown,  // malformed, or of a later release
};

struct VoteGranted {
    std::uint64_t epoch = 0;
    Vote vote;
    VoterList voters;
    bool operator==(const VoteGranted&) const = default;
};

struct VoteRejected {
    std::uint64_t voted_epoch = 0;
    bool operator==(const VoteRejected&) const = default;
};

struct PreVoteGranted {
    VoterList voters;  // empty, and without a place, if the list was malformed
    bool operator==(const PreVoteGranted&) const = default;
};

// Refuses a pre-vote. The primary need not be a voter. Each field is used even if another one was malformed.
struct KnownPrimary {
    std::string id;  // empty if it was malformed
    std::uint64_t epoch = 0;
    std::optional<Address> address;  // without a host: that of the voter that answers
    VoterList voters;                // as in PreVoteGranted
    bool operator==(const KnownPrimary&) const = default;
};

// Refuses a FAILOVER, or tells a candidate that the primary's vote may not come.
struct DiskFailure {
    enum class Cause : std::uint8_t { data_files, voter_file };
    Cause cause = Cause::data_files;
    std::string message{};  // as it was received, for the log
    bool operator==(const DiskFailure&) const = default;
};

// The voter's `consistency-voters`; 0: not known.
struct ConfiguredVoters {
    std::uint64_t count = 0;
    bool operator==(const ConfiguredVoters&) const = default;
};

struct VoterFileState {
    bool has_failed = false;
    bool operator==(const VoterFileState&) const = default;
};

using VoterAnswer = std::variant<AnswerCode, SyncedOffsets, VoteGranted, VoteRejected, PreVoteGranted, KnownPrimary,
                                 DiskFailure, ConfiguredVoters, VoterFileState, VoterHealth>;

// The answers to one request. They are sent together, and received one at a time. Older releases ignore all but the last.
using VoterReply = std::vector<VoterAnswer>;

[[nodiscard]] inline bool has_code(const VoterAnswer& answer, AnswerCode code) {
    const auto* const own = std::get_if<AnswerCode>(&answer);
    return own != nullptr && *own == code;
}

// Whether the voter has not accepted the request at all.
[[nodiscard]] inline bool is_error(const VoterAnswer& answer) {
    const auto* const code = std::get_if<AnswerCode>(&answer);
    return code != nullptr && *code >= AnswerCode::not_a_voter && *code <= AnswerCode::other_error;
}

// ---- The handshake and the stream

// A field is absent if the server has not sent it, or if it was malformed. The two ids are as the server has sent them.
struct VoterGreeting {
    std::string voter{};                   // the server's id
    std::optional<std::string> primary{};  // the voter id of its primary, while it has a link to one
    std::optional<bool> is_ready{};        // the state of its group, which older releases do not report
    bool has_absent_voter = false;         // see GroupStatus
    std::optional<std::uint64_t> epoch{};
    LogEnd end{};
    std::optional<VoterList> voters{};
    // Present if it supports consistency levels: the group that its data came from, or empty (consistency.h).
    std::optional<std::string> data_group{};
    std::vector<std::string> copies{};  // the run ids of servers that must stay out of the group (voter_acks.h)
    bool operator==(const VoterGreeting&) const = default;
};

// Older releases read the last two as degraded.
enum class GroupState : std::uint8_t {
    degraded,
    ready,
    no_majority,
    resigning,  // the primary's disk has failed, and it cannot connect to the voters to hand over
};

struct GroupStatus {
    GroupState state = GroupState::degraded;
    SyncedOffsets synced;
    bool has_absent_voter = false;  // a group of five is ready without one voter, but needs a spare to replace it
    std::string group;              // for a replica whose snapshot has skipped the list; empty until it is formed
    bool operator==(const GroupStatus&) const = default;
};

}  // namespace keel::repl
