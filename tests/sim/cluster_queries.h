// SPDX-License-Identifier: BSD-3-Clause
//
// Queries over all shards during a migration scenario (keel_cluster_sim --queries 1). Any node coordinates a query with
// cluster::Fanout, and the shards answer with cluster::cover() and their keys. This class models server/fanout.
//
// Messages stall during partitions. Half of the queries have unreliable links, which also delay messages for seconds, lose
// them, or break. Queries have their own random numbers, and change no node.
//
// Checks:
//   1. A query that succeeds returns no key twice.
//   2. It returns each key that existed throughout. A fault or an operator can strand a key of a key-by-key migration, so that
//      GET returns nil. For that time the key does not exist.
//   3. A query ends by its deadline, and keeps no reply that is not a part of its result.
//   4. Without faults, no key is stranded, and 90 % of the queries with reliable links succeed.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/fanout/coverage.h"
#include "cluster/fanout/fanout.h"
#include "tests/sim/cluster_world.h"

namespace keel::sim {

class ClusterQueries {
  public:
    using Key = std::uint64_t;
    struct Dataset {
        std::vector<unsigned> slots;
        std::function<std::vector<Key>(const ClusterMember&, unsigned slot)> keys_in;
        std::function<cluster::SlotSet(const ClusterMember&)> unavailable_slots;
    };

    // The keys that exist now must never be deleted.
    ClusterQueries(ClusterWorld& world, Dataset dataset);

    void step();
    // MIGRATE has removed a key.
    void note_departure(const ClusterMember& member, unsigned slot);
    // Check 4 applies to the queries that start before this call.
    void allow_faults() { has_faults_ = true; }
    void check_success_rate();

  private:
    using CallId = cluster::Fanout::CallId;
    struct Call {
        enum class Phase : std::uint8_t { queued, request, reply, received } phase = Phase::queued;
        std::string node;
        std::string message;  // the encoded assignment, and then the coverage; empty: the link has broken
        std::int64_t arrives_us = 0;
        std::vector<Key> keys{};
    };
    struct Query final : cluster::Fanout::Transport {
        Query(ClusterMember& member, const keel::Cluster& settings, std::int64_t deadline);
        void send(CallId id, const cluster::Node& to, const cluster::Assignment& assignment) override {
            calls.emplace(id, Call{.node = to.id, .message = assignment.encode()});
        }
        void discard(CallId id) override { calls.erase(id); }

        ClusterMember& coordinator;
        const std::uint64_t life;
        const std::int64_t deadline_us;  // these two by the coordinator's clock
        std::int64_t next_tick_us = 0;
        std::uint64_t number = 0;
        bool is_reliable = false;
        bool should_succeed = false;
        std::set<Key> stranded;
        std::map<CallId, Call> calls;
        cluster::Fanout state;
    };

    [[nodiscard]] bool one_in(std::uint64_t many) { return random_.below(many) == 0; }
    [[nodiscard]] cluster::Departures& departures_of(const ClusterMember& member) {
        return departures_[{member.number, member.life()}];
    }
    void start_query();
    // True: it has ended.
    bool advance(Query& query);
    void transmit(const Query& query, Call& call, Call::Phase phase);
    void deliver(Query& query, CallId id);
    [[nodiscard]] cluster::Coverage cover(ClusterMember& shard, const cluster::Assignment& assignment);
    void answer(const Query& query, ClusterMember& shard, Call& call);
    [[nodiscard]] std::optional<std::vector<Key>> readable_keys(ClusterMember& member, unsigned slot) const;
    void note_stranded_keys(ClusterMember& member);
    void check_result(const Query& query);

    ClusterWorld& world_;
    const Dataset dataset_;
    Random random_;
    std::map<unsigned, std::set<Key>> keys_;                                   // by slot
    std::map<std::pair<int, std::uint64_t>, cluster::Departures> departures_;  // by process
    std::list<Query> queries_;
    bool has_faults_ = false;
    unsigned expected_successes_ = 0;  // these two for check 4
    unsigned successes_ = 0;
};

}  // namespace keel::sim
