// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/held_faults.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>

#include "tests/sim/availability.h"
#include "tests/sim/group.h"
#include "tests/sim/sentinel_set.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

// Controls get held faults only with --fault. With this name the seed selects them, as it does in other runs.
constexpr std::string_view kAnyFault = "any";

class HeldFault {
  public:
    enum class Needs : std::uint8_t {
        nothing,
        minority,   // the group can spare a server. Five voters get two of these faults at once
        successor,  // the same, as the only fault
        voters,     // ... in a group with voters
        request,    // like `voters`, and only if --fault names it
        data_loss,  // the checks of the plan allow all servers to crash
    };
    struct Kind {
        std::string_view name;
        // Returns how long the group may take to react, in milliseconds.
        std::int64_t (HeldFault::*inject)(int victim);
        Needs needs;
    };

    static std::span<const Kind> kinds() {
        using Link = LinkFaults::Kind;
        static constexpr Kind kKinds[] = {
            {"crash", &HeldFault::crash, Needs::minority},
            {"pause", &HeldFault::pause, Needs::minority},
            {"partition", &HeldFault::partition, Needs::minority},
            {"inbound-connections", &HeldFault::break_links<Link::inbound_connections>, Needs::minority},
            {"outbound-connections", &HeldFault::break_links<Link::outbound_connections>, Needs::minority},
            {"inbound-packets", &HeldFault::break_links<Link::inbound_packets>, Needs::minority},
            {"outbound-packets", &HeldFault::break_links<Link::outbound_packets>, Needs::minority},
            {"refusal", &HeldFault::break_links<Link::refusal>, Needs::minority},
            {"full-disk", &HeldFault::fill_disk, Needs::minority},
            {"hung-disk", &HeldFault::hang_disk, Needs::minority},
            {"restart", &HeldFault::restart, Needs::nothing},
            {"group-restart", &HeldFault::restart_group, Needs::nothing},
            {"power-loss", &HeldFault::lose_power, Needs::data_loss},
            {"crash-in-failover", &HeldFault::crash_in_failover, Needs::successor},
            {"crash-in-maintenance", &HeldFault::crash_in_maintenance, Needs::voters},
            {"eviction", &HeldFault::evict, Needs::voters},
            {"voter-count", &HeldFault::change_voter_count, Needs::voters},
            {"no-snapshots", &HeldFault::withhold_snapshots, Needs::request}};
        return kKinds;
    }

    explicit HeldFault(Group& group) : group_(group), plan_(group.plan()), limits_(group), clients_(group, faulty_) {}

    void run(std::string_view name) {
        const Kind* const kind = pick_kind([&](const Kind& one) {
            return one.name == name || (one.needs != Needs::request && (name.empty() || name == kAnyFault));
        });
        if (kind == nullptr) return group_.fail(fmt::format("the fault {} does not apply to this group", name));
        if (!prepare()) return;
        if (kind->needs != Needs::voters && kind->needs != Needs::request) add_complications();
        std::int64_t limit_ms = inject(*kind, one_in(4) ? pick_replica() : primary_);
        if (plan_.voters >= 5 && kind->needs == Needs::minority && one_in(2)) {
            const Kind* const second = pick_kind([](const Kind& one) { return one.needs == Needs::minority; });
            limit_ms += inject(*second, pick_replica());
        }
        if (group_.sentinels_ && one_in(4)) group_.sentinels_->pick().crash();
        if (check(limit_ms)) repair();
    }

  private:
    bool one_in(std::uint64_t odds) { return group_.random().below(odds) == 0; }
    std::int64_t below(std::int64_t bound) {
        return static_cast<std::int64_t>(group_.random().below(static_cast<std::uint64_t>(bound)));
    }
    SimServer& server(int number) { return group_.server(number); }

    [[nodiscard]] bool applies(Needs needs) const {
        if (needs == Needs::nothing) return true;
        if (needs == Needs::data_loss) return plan_.disks || !plan_.levels;
        return plan_.voters > 1 || (plan_.voters == 0 && needs != Needs::voters && needs != Needs::request);
    }

    const Kind* pick_kind(const std::function<bool(const Kind&)>& is_wanted) {
        std::vector<const Kind*> found;
        for (const Kind& kind : kinds()) {
            if (applies(kind.needs) && is_wanted(kind)) found.push_back(&kind);
        }
        return found.empty() ? nullptr : found[group_.random().below(found.size())];
    }

    // A healthy one, which votes if there are voters. The primary if there is none.
    int pick_replica() {
        std::erase_if(replicas_, [this](int number) { return faulty_.contains(number); });
        return replicas_.empty() ? primary_ : replicas_[group_.random().below(replicas_.size())];
    }

    bool prepare() {
        group_.end_faults();
        if (group_.sentinels_) group_.sentinels_->repoint_unmanaged_servers(group_.current_primary());
        if (group_.sentinels_ && !group_.sentinels_->await_discovery()) return false;
        if (!group_.reach("the group is healthy", [this] { return group_.has_converged(-1) && group_.is_ready(); }))
            return false;
        group_.mode_ = Group::Mode::held;
        if (plan_.levels) group_.levels()->workload().one_in = 32;
        clients_.run_clients_for_ms(1500 + below(1000));
        primary_ = group_.current_primary();
        if (primary_ < 0) return group_.fail("a healthy group has lost its primary"), false;
        for (int number = 0; number < std::ssize(group_.servers_); ++number) {
            if (number != primary_ && (plan_.voters == 0 || server(number).node().voters().is_voter()))
                replicas_.push_back(number);
        }
        return true;
    }

    // What also happens in a healthy group: BGSAVE, a replica that lags, and writes that are on their way.
    void add_complications() {
        if (one_in(4)) {
            for (const int number : replicas_) server(number).begin_bgsave(20'000 + below(40'000));
        }
        if (const int lagging = pick_replica(); lagging != primary_ && one_in(3)) {
            group_.trace(fmt::format("{} lags", lagging));
            server(lagging).pause(20);
            group_.close_wires(lagging);
            for (int i = 0; i < 100; ++i) server(primary_).write();  // more than a small backlog holds
            group_.run(20);
        }
        for (std::int64_t steps = below(6); steps > 0; --steps) {
            group_.run(1);
            server(primary_).write();
        }
    }

    std::int64_t inject(const Kind& kind, int victim) {
        name_ += fmt::format("{}{} ({} {})", name_.empty() ? "" : " and ", kind.name,
                             victim == primary_ ? "primary" : "replica", victim);
        group_.trace("==== " + name_);
        ++group_.figures_.held_faults;
        if (kind.needs == Needs::minority) faulty_.insert(victim);
        const std::int64_t reaction_ms = (this->*kind.inject)(victim);
        const bool spares_primary = kind.needs == Needs::minority && !faulty_.contains(primary_);
        return limits_.recovery_ms + (spares_primary ? 0 : reaction_ms);
    }

    bool check(std::int64_t limit_ms) {
        if (!clients_.expect_service(name_, limit_ms)) return false;
        if (one_in(8)) {  // the timeouts of the faulty server expire
            clients_.run_clients_for_ms(below(limits_.silent_ms + 10'000));
            if (!clients_.expect_service(name_ + ", later", limit_ms)) return false;
        }
        if (plan_.voters < 3 || faulty_.empty() || !is_detectable_ || !clients_.stays_ready()) return true;
        // `ready` promises that the group survives this.
        const int primary = group_.current_primary();
        if (primary < 0) return group_.fail("`ready` without a primary, during " + name_), false;
        group_.trace("==== the group is ready, and loses its primary");
        return clients_.expect_service(name_ + ", and a crash of the primary in the state `ready`",
                                       crash(primary) + limit_ms);
    }

    void repair() {
        group_.trace("==== repair");
        for (const auto& one : group_.servers_) {
            std::int32_t& voters = one->settings().replication.consistency_voters;
            if (one->alive() && (one->has_evicted() || voters != plan_.voters)) one->shut_down();
            voters = plan_.voters;
            one->settings().replication.priority = group_.settings.replication.priority;
            one->set_forks_fail(false);
        }
        group_.end_faults();
        group_.await_convergence(-1);
        group_.departures_ = 0;
    }

    // ---- Faults of one server

    std::int64_t crash(int victim) {
        faulty_.insert(victim);
        server(victim).crash();
        return limits_.closed_ms;
    }

    std::int64_t pause(int victim) {
        server(victim).pause(1'000'000);
        return limits_.silent_ms;
    }

    std::int64_t partition(int victim) {
        group_.cut_[static_cast<std::size_t>(victim)] = 1;
        return limits_.silent_ms;
    }

    template <LinkFaults::Kind kKind>
    std::int64_t break_links(int victim) {
        const bool is_partial = plan_.sentinels == 0 && one_in(4);
        const std::uint64_t peers = is_partial ? group_.random().next() : LinkFaults::kAllPeers;
        group_.trace(fmt::format("affected peers: {:08b}", peers & 0xffU));
        group_.link_faults_.add(kKind, victim, peers);
        if (kKind == LinkFaults::Kind::refusal && one_in(2)) group_.close_wires(victim);
        // The primary knows only the state of its own open connections.
        if (is_partial || kKind == LinkFaults::Kind::refusal) is_detectable_ = false;
        return limits_.silent_ms;
    }

    std::int64_t fill_disk(int victim) {
        server(victim).set_disk(SimServer::Disk::full);
        return limits_.full_disk_ms;
    }

    std::int64_t hang_disk(int victim) {
        server(victim).set_disk(SimServer::Disk::hung);
        return limits_.hung_disk_ms;
    }

    std::int64_t restart(int victim) {
        if (plan_.voters == 1 && !plan_.disks) server(victim).shut_down();
        group_.stop_server(victim);
        server(victim).start();
        return limits_.closed_ms;
    }

    // The primary cannot fork, and all replicas fall out of its backlog. Each may yield to it once.
    std::int64_t withhold_snapshots(int /*victim*/) {
        faulty_.insert(primary_);
        is_detectable_ = false;
        SimServer& primary = server(primary_);
        if (one_in(2)) primary.settings().replication.priority = 0;
        primary.set_forks_fail(true);
        for (int number = 0; number < std::ssize(group_.servers_); ++number) {
            if (number == primary_) continue;
            server(number).pause(20);
            group_.close_wires(number);
        }
        const std::uint64_t end = primary.node().history().offset();
        while (primary.accepts_writes() && primary.node().history().offset() < end + 150'000) primary.write();
        return plan_.voters * std::max<std::int64_t>(limits_.closed_ms, 20'000);
    }

    // ---- Faults of all servers

    std::int64_t restart_group(int first) {
        server(first).shut_down();
        clients_.run_clients_for_ms(below(400));
        for (const auto& one : group_.servers_) {
            if (one->alive()) one->shut_down();
        }
        for (const auto& one : group_.servers_) one->start();
        return limits_.closed_ms;
    }

    std::int64_t lose_power(int victim) {
        group_.crash_all_servers();
        if (!plan_.disks) group_.confirmed_.forget_writes();
        if (plan_.voters > 1 && one_in(2)) faulty_.insert(victim);
        for (int number = 0; number < std::ssize(group_.servers_); ++number) {
            if (!faulty_.contains(number)) server(number).start();
        }
        return limits_.closed_ms + (faulty_.empty() ? 0 : OutageLimits::kMissingVoteMs);
    }

    // ---- Operators

    std::int64_t crash_in_failover(int victim) {
        const int successor = victim == primary_ ? pick_replica() : victim;
        std::int64_t pause_ms = 0;
        if (group_.sentinels_) {
            static_cast<void>(group_.sentinels_->pick().monitored().fail_over());
        } else if (one_in(2)) {
            server(successor).lead();
        } else if (server(primary_).fail_over(group_.address_of(successor))) {
            pause_ms = group_.settings.replication.timeout_s * 1000;  // the default TIMEOUT of FAILOVER
        }
        clients_.run_clients_for_ms(below(600));
        return std::max(victim == primary_ ? 0 : pause_ms, crash(victim) + OutageLimits::kLostCandidateMs);
    }

    // A voter crashes while it is moved, replaced, restored or reset.
    std::int64_t crash_in_maintenance(int victim) {
        const int other = victim == primary_ ? pick_replica() : primary_;
        group_.back_up(victim);
        clients_.run_clients_for_ms(below(3000));
        switch (below(4)) {
            case 0: group_.restart_at_new_address(victim); break;
            case 1:
                group_.restart_empty(victim, group_.address_of(victim), other);
                group_.departures_ = 1;
                break;
            case 2: group_.restart_from_backup(victim); break;
            default: group_.reset_server(victim); group_.departures_ = 1;
        }
        clients_.run_clients_for_ms(below(one_in(2) ? 500 : 8000));
        return crash(victim) + OutageLimits::kLostCandidateMs;
    }

    // A replica evicts confirmed keys, and the primary crashes. Confirmed checks that the successor has them.
    std::int64_t evict(int /*victim*/) {
        if (plan_.levels) group_.levels()->workload().one_in = 0;
        const int replica = pick_replica();
        group_.reach("all voters have all writes", [this] { return group_.has_converged(-1); });
        server(replica).evict_keys();
        group_.run_for_ms(below(2000));
        if (one_in(2)) server(primary_).write();
        group_.run(static_cast<int>(below(4)));
        crash(primary_);
        if (plan_.sentinels == 0 && one_in(2)) server(replica).lead();
        return limits_.closed_ms + OutageLimits::kMissingVoteMs;
    }

    // A replica restarts with another `consistency-voters`, and is promoted.
    std::int64_t change_voter_count(int /*victim*/) {
        SimServer& replica = server(pick_replica());
        replica.shut_down();
        replica.settings().replication.consistency_voters = one_in(4) ? plan_.voters + 2 : 1;
        replica.follow(primary_);
        replica.start();
        clients_.run_clients_for_ms(below(3000));
        replica.lead();
        return limits_.closed_ms;
    }

    Group& group_;
    const Plan& plan_;
    const OutageLimits limits_;
    std::set<int> faulty_;
    Availability clients_;
    std::string name_;
    int primary_ = 0;  // before the fault
    std::vector<int> replicas_;
    bool is_detectable_ = true;  // `ready` can take the fault into account
};

bool is_held_fault(std::string_view name) {
    return name == kAnyFault ||
           std::ranges::any_of(HeldFault::kinds(), [name](const HeldFault::Kind& kind) { return kind.name == name; });
}

void run_held_fault(Group& group, std::string_view name) { HeldFault{group}.run(name); }

}  // namespace keel::sim
