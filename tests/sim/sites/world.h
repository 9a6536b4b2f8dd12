// SPDX-License-Identifier: BSD-3-Clause
//
// A group of 2 to 8 sites under random writes, faults and changes of membership. Then the faults end, and an operator
// removes the sites whose links stay down. That can leave several groups, each of which is checked.
//
// Invariants:
//   1. After each write and each delivery, a site has the result of running its changes in sorted order.
//   2. A record is merged once, and after all records that its writer had.
//   3. A key whose TTL was extended in time comes back whole, unless the site that hid it has written to it.
//   4. Background expiry erases no concurrent write that followed the expiry time. A key that is created after
//      its expiry and all its other changes has none of its old cells, unless a third site lags.
//   5. The conflict log lists only writes that the winner had not seen, or that had not seen the TTL that deleted them.
//   6. A link stops only because of clock skew, membership or a restore, and then the cause names the restored site.
//   7. Once idle, sites with working links have the same records and keys, also after a restore.
//   8. At the end no history, expired key, leaving site or full journal remains.
//   9. A site can load what it has saved and logged.
//  10. A new site reaches a site that it knows without its sponsor, unless a site has been forgotten or restored.
//  11. A write that a site has acknowledged has reached all its members, or the site lists it as unsent.
//  12. A site is told to rejoin only after its removal, or its own restore.
//  13. Sites with working links end with the same prefixes, and without a proposal.
#pragma once

#include "tests/sim/sites/clients.h"
#include "tests/sim/sites/sim_link.h"

namespace keel::sites::sim {

class World {
  public:
    explicit World(Run& run);

    // These throw a Violation.
    void run_steps(int steps);
    void finish();

  private:
    struct Join {
        SiteId id = 0;
        SiteId source = 0;
        std::string name;
    };

    [[nodiscard]] Link& link(const Node& from, const Node& to);
    [[nodiscard]] std::size_t number_of(const Node& node) const {
        return static_cast<std::size_t>(&node - nodes_.data());
    }
    [[nodiscard]] std::vector<Node*> active_nodes();
    [[nodiscard]] bool are_linked(const Node& a, const Node& b) { return link(a, b).is_up() && link(b, a).is_up(); }
    [[nodiscard]] SiteId draw_id();

    void step(Node& node, Node& other);
    void inject_fault(Node& node, Node& other);
    void join(Node& joiner, Node& source);
    void count_join(const Node& source, const Join& join);
    void forget(Node& node, const std::string& name);
    void remove_site(Node& node, Node& other);
    void transfer(Node& from, Node& to);

    void settle();
    bool remove_unreachable();
    void check_unsent(const Node& node);
    void check_joins();
    void check_equality();
    void check_cleanup(Node& node) const;

    Run& run_;
    Clients clients_;
    Ledger ledger_;
    std::vector<Node> nodes_;
    std::deque<Link> links_;
    std::vector<Join> joins_;  // the interrupted one of each node
    SiteId id_count_ = 0;
    int max_skew_ms_;
    int max_step_ms_;
    int fault_period_;  // one in so many steps
    int exchange_period_;
    bool changes_members_;
    bool restores_;
};

}  // namespace keel::sites::sim
