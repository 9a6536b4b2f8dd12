// SPDX-License-Identifier: BSD-3-Clause
//
// The sites of a group, and how far this site has their records.
//
//     join record ─> active ─ any site's forget record ─> leaving ─ all active sites have repeated it ─> removed
//
// The frontier of a site is the time up to which it has the records of all sites. The stable time is the least frontier
// that the sites have announced: every site has the records up to it, and no record that follows is concurrent with them.
//
// Invariants:
//   1. The records of a site form a hash chain, so a site that has lost some cannot continue unnoticed.
//   2. Neither the frontier nor the stable time decreases.
//   3. All leaving sites are removed together, because each can still relay the records of the others.
//   4. A proposed prefix becomes shared by the decision of any site that has the agreement of all. That record precedes
//      each write to the prefix. The answers alone would not do, because sites can complete a removal at different points.
#pragma once

#include <string>
#include <vector>

#include "replication/sites/record.h"
#include "replication/sites/restarts.h"

namespace keel::sites {

inline constexpr std::size_t kMaxSites = 8;
inline constexpr std::size_t kMaxPrefixes = 64;

struct Member {
    enum class State : std::uint8_t { active, leaving, removed };

    SiteId id = 0;
    std::string name{};
    Time last = 0;  // of its last record here, or else of its join
    Time joined = 0;
    Time frontier = 0;       // as it has announced
    std::uint32_t hash = 0;  // of its last record
    State state = State::active;
    std::vector<SiteId> forgotten{};  // it takes no more records from these

    [[nodiscard]] bool is_active() const { return state == State::active; }
    [[nodiscard]] bool has_forgotten(SiteId site) const { return std::ranges::count(forgotten, site) != 0; }
};

// A prefix that is about to be shared. A site agrees if it has no such keys, and lets no client create one meanwhile.
struct Proposal {
    Stamp stamp{};
    std::string prefix{};
    std::vector<SiteId> agreed{};

    [[nodiscard]] bool has_agreed(SiteId site) const { return std::ranges::contains(agreed, site); }
};

struct Objection {
    Stamp proposal{};
    std::string text{};
};

// The cause of a stopped link, with the remedy.
[[nodiscard]] Error lost_writes(const Member& member);

class Group {
  public:
    // A new group, whose id is that of its first site.
    Group(SiteId self, Bytes name, std::vector<std::string> prefixes, Time now);
    [[nodiscard]] static Result<Group> decode(Bytes bytes);
    // As the state of the site `self`.
    void encode(std::string& out, SiteId self) const;

    [[nodiscard]] SiteId id() const { return members_.front().id; }
    [[nodiscard]] const std::vector<std::string>& prefixes() const { return prefixes_; }
    // Whether that key is shared, or all keys with that prefix are.
    [[nodiscard]] bool shares(Bytes key) const;
    [[nodiscard]] const std::vector<Proposal>& proposals() const { return proposals_; }
    // A site whose answer is missing; null if there is none.
    [[nodiscard]] const Member* awaited_by(const Proposal& proposal) const;
    // The last one that has ended a proposal of this site. It is not saved.
    [[nodiscard]] const Objection& objection() const { return objection_; }
    [[nodiscard]] const std::vector<Member>& members() const { return members_; }
    [[nodiscard]] const Member& self() const { return members_[self_]; }
    [[nodiscard]] const Member* find(SiteId site) const;
    [[nodiscard]] const Member* find_active(Bytes name) const;
    // The site that keeps the stable time from advancing.
    [[nodiscard]] const Member& slowest() const;

    [[nodiscard]] VersionVector vector() const;
    [[nodiscard]] Time newest() const { return newest_; }
    [[nodiscard]] Time frontier() const { return least(&Member::last); }
    [[nodiscard]] Time stable() const { return stable_; }
    // Those after the stable time.
    [[nodiscard]] const Restarts& restarts() const { return restarts_; }

    [[nodiscard]] bool has(const Stamp& stamp) const;
    // How far the records of any one site are behind that vector; 0 if this site has all that it covers.
    [[nodiscard]] Time distance_to(const VersionVector& other) const;
    // Whether it is the valid next record of its site.
    [[nodiscard]] Status check(const Record& record) const;
    void apply(const Record& record);

  private:
    Group() = default;
    [[nodiscard]] Member& member(SiteId site);
    [[nodiscard]] Time least(Time Member::*field) const;
    [[nodiscard]] bool has_valid_body(const Record& record, const Member& author) const;
    void remove_forgotten();
    void apply_answer(const Member& author, WireReader& in);
    void apply_decision(const Stamp& stamp);

    std::vector<std::string> prefixes_;
    std::vector<Proposal> proposals_;
    Objection objection_;
    std::vector<Member> members_;
    Restarts restarts_;
    std::size_t self_ = 0;
    Time newest_ = 0;
    Time stable_ = 0;
};

}  // namespace keel::sites
