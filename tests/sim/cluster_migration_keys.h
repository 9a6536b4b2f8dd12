// SPDX-License-Identifier: BSD-3-Clause
//
// The keys of the migration simulation, and the clients that write them. A key is a counter, and each of its versions is one
// write in a shard's log.
//
// A write is committed once every node of its shard has it, so that no failover can lose it. This stands for WAIT with voters.
//
// Checks:
//   1. No version of a key is committed twice, which would be a lost update.
//   2. No key is served by the current primaries of two shards.
//   3. Some node always has the last committed version of each key, or a later one.
//   4. After the operator has repaired the cluster, that node is the owner of the slot.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster_world.h"

namespace keel::sim {

class MigrationKeys {
  public:
    using Key = std::uint64_t;
    // A write in the log of a node.
    struct LogEntry {
        ClusterMember* member = nullptr;
        std::size_t index = 0;
        std::uint64_t id = 0;

        [[nodiscard]] bool is_on(const ClusterMember& other) const {
            return index < other.data_.log.size() && other.data_.log[index].id == id;
        }
    };

    MigrationKeys(ClusterWorld& world, std::vector<ClusterMember*> members);

    void create(ClusterMember& owner, unsigned slot);
    // Once per step: a client writes, and checks 1 to 3 run.
    void step(bool clients_write);
    void check_owners();

    // ---- For the operator

    // An entry that changes no key.
    LogEntry append_marker(ClusterMember& member);
    [[nodiscard]] bool is_committed(const LogEntry& entry) const;
    [[nodiscard]] std::vector<Key> keys_in(const ClusterMember& member, unsigned slot) const;
    // RESTORE with REPLACE
    LogEntry copy(const ClusterMember& from, ClusterMember& to, unsigned slot, Key key);
    LogEntry remove(ClusterMember& member, unsigned slot, Key key);
    std::function<void(const ClusterMember&, unsigned slot)> on_remove;
    // The shard neither serves nor redirects a write of a locked key. A real lock ends with its process, but a new primary
    // redirects no write before a majority has its log.
    void lock(const ClusterMember& member, Key key) { locks_.insert({shard_of(member), key}); }
    void unlock(Key key) {
        std::erase_if(locks_, [key](const auto& lock) { return lock.second == key; });
    }
    // Whether some key of the slot exists in two shards.
    [[nodiscard]] bool has_duplicates(unsigned slot) const;
    [[nodiscard]] const std::string& shard_of(const ClusterMember& member) const {
        return last_seen_[static_cast<std::size_t>(member.number)].shard;
    }

    [[nodiscard]] bool has_uncommitted_writes() const { return !uncommitted_.empty(); }
    [[nodiscard]] std::uint64_t committed_writes() const { return committed_writes_; }

  private:
    struct Version {
        Key key = 0;
        std::uint64_t number = 0;
    };
    struct Tracked {
        unsigned slot = 0;
        std::uint64_t committed = 0;
    };
    struct Role {  // also of a node that is down
        std::string shard;
        bool is_primary = false;
        std::uint64_t epoch = 0;
    };

    [[nodiscard]] Version version_of(std::uint64_t id) const;
    // The id of the write that holds the key on this node.
    [[nodiscard]] std::optional<std::uint64_t> find(const ClusterMember& member, unsigned slot, Key key) const;
    LogEntry append(ClusterMember& member, unsigned slot, std::uint64_t removes);
    LogEntry put(ClusterMember& member, unsigned slot, const Version& version);
    [[nodiscard]] ClusterMember* running(const cluster::Node* node) const;
    // The node that executes a write of an existing key, if the client asks `first` and follows redirects.
    [[nodiscard]] ClusterMember* route(ClusterMember& first, unsigned slot, Key key) const;
    [[nodiscard]] bool is_deposed(const ClusterMember& member) const;
    [[nodiscard]] bool is_lost_in_failover(const LogEntry& entry) const;
    void write();
    void commit();
    void check(Key key, const Tracked& tracked);

    ClusterWorld& world_;
    std::vector<ClusterMember*> members_;
    std::vector<Role> last_seen_;
    std::map<Key, Tracked> tracked_;
    std::vector<Version> versions_;      // by the id of the write; key 0: none
    std::vector<LogEntry> uncommitted_;  // writes of clients, oldest first
    std::set<std::pair<std::string, Key>> locks_;
    std::uint64_t committed_writes_ = 0;
};

}  // namespace keel::sim
