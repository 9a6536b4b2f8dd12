// SPDX-License-Identifier: BSD-3-Clause
//
// Routine operations on a healthy group with Sentinels, one at a time and without other faults. That makes the expected result
// exact: the group recovers without help, and keeps every replicated write.
#include <fmt/core.h>

#include <algorithm>
#include <iterator>

#include "tests/sim/group.h"
#include "tests/sim/sentinel_set.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

class SentinelRoutines {
  public:
    SentinelRoutines(Group& group, SentinelSet& set) : group_(group), set_(set) {
        set.repoint_unmanaged_servers(group.current_primary());
    }

    void run_one() {
        struct Routine {
            const char* name;
            void (SentinelRoutines::*run)();
            bool allows_voters;
        };
        static constexpr Routine kRoutines[] = {
            {"planned failover", &SentinelRoutines::planned_failover, true},
            {"failover during CLIENT PAUSE", &SentinelRoutines::paused_failover, true},
            {"stalled primary at maxmemory", &SentinelRoutines::stall_at_maxmemory, true},
            {"primary with an empty volume", &SentinelRoutines::empty_primary, false},
            {"empty replica returns first", &SentinelRoutines::empty_replica_first, false},
            {"replica with a stale volume", &SentinelRoutines::stale_replica, true},
            {"new address", &SentinelRoutines::new_address, true},
            {"swapped addresses", &SentinelRoutines::swapped_addresses, true},
            {"address reused by another group", &SentinelRoutines::reused_address, true},
            {"change of a sentinel", &SentinelRoutines::change_sentinel, true},
            {"change by hand", &SentinelRoutines::change_by_hand, true}};
        const Routine& routine = kRoutines[random(std::size(kRoutines))];
        if ((group_.plan().voters > 0 && !routine.allows_voters) || !prepare()) return;
        name_ = routine.name;
        group_.trace(fmt::format("==== {}; primary {}, replica {}", name_, primary_, replica_));
        ++group_.figures_.operator_actions;
        (this->*routine.run)();
        if (!converge()) return;
        const ModelKeys& data = server(group_.current_primary()).data();
        for (const std::string& key : keys_) {
            if (data.get(0, key) == 0) group_.fail(name_ + ": " + key + " is lost");
        }
    }

  private:
    std::uint64_t random(std::uint64_t below) { return group_.random().below(below); }
    SimServer& server(int number) { return group_.server(number); }
    [[nodiscard]] int servers() const { return set_.first_number_; }

    bool await(const char* what, const std::function<bool()>& holds) {
        // 100 s, and Sentinel's timeouts.
        const sentinel::GroupSettings& settings = group_.sentinel_settings;
        const auto max_steps = static_cast<int>((100'000 + settings.down_after_ms + settings.failover_timeout_ms) / 15);
        if (group_.run_until(holds, max_steps)) return true;
        group_.fail(fmt::format("{}: timed out waiting for {}", name_, what));
        for (int number = 0; number < servers(); ++number) group_.trace(server(number).state());
        return false;
    }
    bool converge() {
        return await("one primary with all replicas", [this] { return group_.has_converged(-1); });
    }
    bool await_failover() {
        return await("the failover", [this] {
            const int number = group_.number_at(set_.all_.front()->monitored().primary().address);
            return number >= 0 && number != primary_ && server(number).leads() &&
                   set_.agree_on(group_.address_of(number));
        });
    }
    void wait_ms(std::uint64_t ms) {
        const std::int64_t until_us = group_.clock().steady_us() + static_cast<std::int64_t>(ms) * 1000;
        group_.run_until([&] { return group_.clock().steady_us() >= until_us; }, 10'000);
    }
    void write(int number) {
        server(number).write_and_wait();
        keys_.push_back("w" + std::to_string(group_.next_key_));
    }

    // Waits until every Sentinel knows every member and the current history, and all servers have a new key.
    bool prepare() {
        if (!set_.await_discovery()) return false;
        primary_ = group_.current_primary();
        replica_ = (primary_ + 1 + static_cast<int>(random(static_cast<std::uint64_t>(servers() - 1)))) % servers();
        group_.back_up(replica_);
        write(primary_);
        wait_ms(500);
        return converge();
    }

    void request_failover() {
        await("SENTINEL FAILOVER to be accepted",
              [this] { return set_.pick().monitored().fail_over() == sentinel::Group::FailoverResult::started; });
    }

    void planned_failover() {
        set_.clients_killed_.clear();
        request_failover();
        await("the handover", [this] {
            if (!server(primary_).leads()) return true;
            if (!server(primary_).failover().active() && random(4) == 0) write(primary_);
            return false;
        });
        await("the disconnection of the old primary's clients", [this] {
            if (set_.clients_killed_.contains(primary_)) return true;
            if (!server(primary_).failover().active() && !set_.is_paused_by_sentinel(primary_))
                group_.fail(name_ + ": the clients of the old primary get READONLY");
            return false;
        });
        await_failover();
    }

    void paused_failover() {
        set_.client_paused_.insert(primary_);
        wait_ms(random(900));
        request_failover();
        if (await_failover()) await("the demotion", [this] { return !server(primary_).leads(); });
        set_.client_paused_.clear();
    }

    void stall_at_maxmemory() {
        set_.at_maxmemory_.insert(primary_);
        server(primary_).pause(100'000);
        await_failover();
        server(primary_).pause(0);
        converge();
        set_.at_maxmemory_.clear();
    }

    void empty_primary() {
        server(primary_).crash();
        wait_ms(random(2) == 0 ? 0 : random(5000));
        server(primary_).set_volume({});
        server(primary_).start();
        for (std::uint64_t count = random(10); count > 0; --count) server(primary_).write();
        wait_ms(1000);
    }

    void empty_replica_first() {
        for (int number = 0; number < servers(); ++number) server(number).shut_down();
        server(replica_).set_volume({});
        server(replica_).start();
        wait_ms(random(10'000));
        for (int number = 0; number < servers(); ++number) {
            if (number != replica_) server(number).start();
        }
    }

    void stale_replica() {
        group_.restart_from_backup(replica_);
        if (group_.plan().voters == 0) restart_primary_after_failover();
    }

    void restart_primary_after_failover() {
        server(primary_).crash();
        await_failover();
        server(primary_).start();
    }

    // An orchestrator asks a Sentinel for the primary when it starts a server.
    void start_at_new_address(int number) {
        server(number).set_address({"sim", group_.next_port_++});
        server(number).follow(set_.all_.front()->monitored().current());
        server(number).start();
    }

    void new_address() {
        const int number = random(2) == 0 ? primary_ : replica_;
        server(number).shut_down();
        if (number != primary_ || await_failover()) start_at_new_address(number);
    }

    void swapped_addresses() {
        const int other = group_.pick();
        if (other != replica_) group_.swap_addresses(replica_, other);
    }

    void reused_address() {
        const int number = random(2) == 0 ? primary_ : replica_;
        server(number).shut_down();
        wait_ms(random(2) == 0 ? 0 : random(5000));
        set_.foreign_ = {group_.address_of(number), random(2) == 0};
        if (number == primary_) await_failover();
        wait_ms(40'000);
        set_.foreign_.reset();
        start_at_new_address(number);
    }

    void change_sentinel() {
        set_.run_operator_action();
        wait_ms(1000);
        if (prepare()) restart_primary_after_failover();
    }

    void change_by_hand() {
        const int other = group_.pick();
        if (other == replica_)
            server(replica_).lead();
        else if (other == primary_)
            static_cast<void>(server(primary_).fail_over(group_.address_of(replica_)));
        else
            server(replica_).follow(other);
        wait_ms(1000);
    }

    Group& group_;
    SentinelSet& set_;
    std::string name_ = "before the first routine";
    int primary_ = 0;
    int replica_ = 0;
    std::vector<std::string> keys_;
};

void run_sentinel_routines(Group& group, SentinelSet& set, int count) {
    if (!group.error().empty()) return;
    SentinelRoutines routines{group, set};
    for (int i = 0; i < count && group.error().empty(); ++i) routines.run_one();
}

}  // namespace keel::sim
