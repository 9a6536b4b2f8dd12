// SPDX-License-Identifier: BSD-3-Clause
//
// What the clients of consistency levels were told, and whether it is true. The ledger knows nothing of watermarks or
// histories. Each write stores a new version number in one of a few registers, and the versions form a tree:
//
//     0 ── 1 ── 2 ── 4        a write's parent is the newest version in the data that it was applied to
//               `─── 3        written by a deposed primary, and lost
//
// So the newest version in a server's data, its head, identifies all writes that the server has.
//
// Checks, numbered as in README.md:
//   2. A version that a QUORUM or STRONG reply has shown is in the data of every later primary.
//   3. Before that reply, a majority of the voters has had the version in memory, and for STRONG on disk.
//   4. Servers at the same epoch and offset have the same head.
//   5. A QUORUM or STRONG read includes the version of its register that any such reply showed before the read began.
//   6. A read with a token includes the token's head. A read with MAXAGE includes what was confirmed that long before.
//
// If a majority may crash, QUORUM replies guarantee nothing to later requests.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "conf/settings/consistency_level.h"
#include "protocol/base/clock.h"
#include "replication/voters.h"

namespace keel::sim {

using Version = std::uint64_t;  // 0: no write
inline constexpr std::size_t kRegisters = 4;

class LevelLedger {
  public:
    // A QUORUM or STRONG reply.
    struct Reply {
        ConsistencyLevel level;
        std::uint64_t epoch;
        std::size_t key;
        Version shown;     // written or read
        Version required;  // newest_confirmed(key) when the request began
    };
    struct Token {
        std::string text;
        Version head;
        bool is_confirmed;  // it was taken atomically with a write whose reply guarantees that it survives
    };

    LevelLedger(const Clock& clock, bool majority_may_crash, std::function<void(const std::string&)> fail)
        : clock_(clock), majority_may_crash_(majority_may_crash), fail_(std::move(fail)) {}

    [[nodiscard]] Version add_write(Version parent);
    [[nodiscard]] Version newest_confirmed(std::size_t key) const { return newest_confirmed_[key]; }
    [[nodiscard]] bool survives_faults(ConsistencyLevel level) const {
        return level == ConsistencyLevel::strong || (level == ConsistencyLevel::quorum && !majority_may_crash_);
    }

    // `disk_heads`: of each state that a crash could leave.
    void note_voter(const std::string& id, Version head, const std::vector<Version>& disk_heads);
    // Marks the versions up to a primary's head that a majority of its list has had.
    void note_list(const repl::VoterList& list, Version head);
    void note_leader(std::uint64_t epoch, Version head);
    void note_position(const repl::LogEnd& position, Version head);
    void note_reply(const Reply& reply);
    void check_token(const Token& token, Version head) const;
    void check_age(std::int64_t since_us, Version head) const;

  private:
    // A set of versions that contains the ancestors of each member.
    using VersionSet = std::vector<bool>;
    struct Copies {
        VersionSet memory;
        VersionSet disk;
    };

    [[nodiscard]] bool includes(Version head, Version version) const;
    void insert(VersionSet& set, Version head) const;
    void mark_majority(const repl::VoterList& list, Version head, VersionSet Copies::*medium);
    void check_survival(std::uint64_t epoch, Version version, std::uint64_t leader_epoch, Version leader_head) const;

    const Clock& clock_;
    const bool majority_may_crash_;
    const std::function<void(const std::string&)> fail_;
    std::vector<Version> parents_{0};
    std::map<std::string, Copies> voters_;  // by id: what each has ever had
    Copies majority_;
    std::map<std::uint64_t, Version> leaders_;    // by epoch: the head at the election
    std::map<std::uint64_t, Version> confirmed_;  // by epoch: the newest version that a reply has shown
    std::map<std::int64_t, Version> timeline_;    // by time: the same for all epochs
    std::map<repl::LogEnd, Version> positions_;
    std::array<Version, kRegisters> newest_confirmed_{};
};

}  // namespace keel::sim
