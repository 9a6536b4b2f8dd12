// SPDX-License-Identifier: BSD-3-Clause
//
// What happens to a group whose clients use consistency levels (Plan::levels): the settings and clocks that a seed selects,
// further random faults, scripted scenarios, and the final check that every level works.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/level_clients.h"

namespace keel::sim {

class LevelScenarios {
  public:
    explicit LevelScenarios(Group& group);

    [[nodiscard]] LevelWorkload& workload() { return workload_; }
    // Before the servers start.
    void configure();
    // In each step with random faults.
    void disturb();
    // False: there is no scenario of this name.
    bool play(const std::string& name);
    // After the last fault.
    void check_liveness();
    [[nodiscard]] LevelCounts counts() const;

  private:
    enum class Leases : std::uint8_t { off, on, switched };

    void set_leases(Leases leases);
    void play_deposed_primary(bool restarts_voters);
    void play_failover_time();
    [[nodiscard]] std::uint64_t quorum_writes(int except) const;

    Group& group_;
    LevelWorkload workload_;
    Leases leases_ = Leases::off;
    std::uint64_t request_odds_ = 1;
};

}  // namespace keel::sim
