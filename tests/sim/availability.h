// SPDX-License-Identifier: BSD-3-Clause
//
// What a group with voters or Sentinels must do while a fault lasts (held_faults.h), without an operator:
//   1. Within a time limit, a primary begins to confirm writes without interruption. Most Sentinels name it.
//   2. By then no healthy server holds an old request, and a replaced primary with voters refuses writes.
//   3. The voter list keeps its size.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace keel::sim {

class Group;

// The parts of a time limit, from the group's settings.
struct OutageLimits {
    explicit OutageLimits(const Group& group);

    std::int64_t closed_ms;     // until a primary whose connections have closed is given up
    std::int64_t silent_ms;     // ... one that does not reply
    std::int64_t full_disk_ms;  // ... one that cannot write
    std::int64_t hung_disk_ms;  // ... one whose fsync does not return
    std::int64_t recovery_ms;   // an election, and a full resynchronization with the winner

    static constexpr std::int64_t kMissingVoteMs = 10'000;    // a majority with a crashed voter waits for the others
    static constexpr std::int64_t kLostCandidateMs = 15'000;  // a voter waits for the candidate that has its vote
};

class Availability {
  public:
    // `faulty`: the servers from which nothing is required.
    Availability(Group& group, const std::set<int>& faulty) : group_(group), faulty_(faulty) {}

    // Runs the group with clients, and fails the run if a check fails. Returns false then.
    bool expect_service(const std::string& fault, std::int64_t limit_ms);
    void run_clients_for_ms(std::int64_t ms);
    // Whether healthy servers keep reporting `ready` for longer than it takes to detect any fault of a voter.
    [[nodiscard]] bool stays_ready();

  private:
    void step();
    void send_requests();
    [[nodiscard]] bool has_confirmed_write(int number);
    [[nodiscard]] bool primary_waits_for_bgsave() const;
    // Checks 2 and 3. Empty if they hold.
    [[nodiscard]] std::string find_violation() const;

    Group& group_;
    const std::set<int>& faulty_;
    std::vector<std::uint64_t> confirmed_;  // by server: writes up to the previous step
    std::int64_t next_request_us_ = 0;
    std::int64_t served_us_ = 0;  // when a write was last confirmed
};

}  // namespace keel::sim
