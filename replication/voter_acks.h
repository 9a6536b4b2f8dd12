// SPDX-License-Identifier: BSD-3-Clause
//
// The primary's view of its voters: which are connected, what they have acknowledged, and whether a majority responds.
//
// Invariants:
//   1. Only acknowledgements of the epoch that this server leads are counted.
//   2. A voter id that two running servers use is not counted. Both could also vote, so the one that came later
//      is disconnected after a few seconds, and its next handshake tells it that it is a copy.
//
// Not here: votes and the voter list (voter_group.h).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "protocol/base/clock.h"
#include "replication/replicas.h"
#include "replication/voters.h"

namespace keel::repl {

class VoterAcks {
  public:
    enum class Medium : std::uint8_t {
        memory,
        disk,
        disk_if_any,  // the disk of a voter with an AOF, the memory of any other
    };

    VoterAcks(const Replicas& replicas, const Clock& clock) : replicas_(replicas), clock_(clock) {}

    // This server leads `epoch` from now on; 0: it leads none.
    void begin_epoch(std::uint64_t epoch);
    [[nodiscard]] std::uint64_t epoch() const { return epoch_; }

    // The voter has discarded its id, without a vote in a later epoch.
    void note_departure(const std::string& voter) { departed_.insert(voter); }
    [[nodiscard]] bool has_left(const Voter& voter) const { return departed_.contains(voter.id); }

    // The voter's newest connection, if it has acknowledged anything in this epoch. That of an older twin replaces it while
    // only that one acknowledges.
    [[nodiscard]] const Replica* find(const Voter& voter) const;
    // The same, if it has done so within the last two seconds.
    [[nodiscard]] const Replica* find_responsive(const Voter& voter) const;
    // The voter has no connection, or a silent one. A voter in a full resynchronization is not absent.
    [[nodiscard]] bool is_absent(const Voter& voter) const;
    // One of the voters is receiving or loading a snapshot of this server.
    [[nodiscard]] bool is_resyncing(const VoterList& list) const;
    // Of its last acknowledgement, or when this primary first had it in its list.
    [[nodiscard]] std::int64_t last_ack_us(const Voter& voter) const;
    [[nodiscard]] std::int64_t epoch_start_us() const { return epoch_start_us_; }
    // Other voters that have the stream up to `offset`.
    [[nodiscard]] std::size_t count(const VoterList& list, Bytes own_id, std::uint64_t offset, Medium medium) const;
    struct Range {
        std::uint64_t begin;
        std::uint64_t end;
    };
    // What each voter has fsynced of this range of the stream, if anything.
    [[nodiscard]] SyncedOffsets synced_offsets(const VoterList& list, Bytes own_id, std::uint64_t own_fsynced,
                                               Range range) const;
    // Replicas that can vote, have loaded this primary's data and are close to `end_offset`. One for each voter id.
    [[nodiscard]] std::vector<const Replica*> synced_replicas(std::uint64_t end_offset) const;

    // Several times a second. Returns false if no majority has responded for a second. `is_current`: this server has not
    // voted for a later epoch.
    [[nodiscard]] bool check_quorum(const VoterList& list, Bytes own_id, bool is_current, std::int32_t hz);
    // No majority has acknowledged recently, even if check_quorum() still allows for a stall.
    [[nodiscard]] bool is_quorum_overdue(std::int32_t hz) const;

    // A new voter counts only once the primary's voter file lists it: after a crash, the primary must ask for its vote.
    // Empty: the file has the current list.
    void set_unsaved_voter(const std::string& id) { unsaved_voter_ = id; }
    // Of this process; it stays after a demotion.
    [[nodiscard]] std::uint64_t last_led_epoch() const { return last_led_epoch_; }

    // Invariant 2. Returns a replica that has just been found to be a copy, which the caller must disconnect.
    [[nodiscard]] const Replica* expel_copy(Bytes own_id);
    // The run ids of the latest copies.
    [[nodiscard]] const std::vector<std::string>& copies() const { return copies_; }

  private:
    [[nodiscard]] bool is_duplicate(const Replica& one, const Replica& other) const;
    void warn_of_duplicates();

    const Replicas& replicas_;
    const Clock& clock_;
    std::uint64_t epoch_ = 0;
    std::uint64_t last_led_epoch_ = 0;
    std::int64_t epoch_start_us_ = 0;
    std::int64_t quorum_us_ = 0;  // when a majority last responded
    std::int64_t checked_us_ = 0;
    bool has_quorum_ = true;           // at that time
    std::int64_t grace_until_us_ = 0;  // voters may still be running a command that was slow here
    std::int64_t warned_us_ = -3'600'000'000;
    std::map<std::string, std::int64_t> last_ack_us_;          // by voter id
    std::map<std::string, std::int64_t> responsive_since_us_;  // by run id
    std::vector<std::string> copies_;
    std::set<std::string> departed_;
    std::string unsaved_voter_;
};

}  // namespace keel::repl
