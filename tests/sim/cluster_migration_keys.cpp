// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_migration_keys.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <limits>

namespace keel::sim {

MigrationKeys::MigrationKeys(ClusterWorld& world, std::vector<ClusterMember*> members)
    : world_(world), members_(std::move(members)), last_seen_(members_.size()) {}

// ---- Data

// The world's own writes are keys that no client here updates.
MigrationKeys::Version MigrationKeys::version_of(std::uint64_t id) const {
    return id < versions_.size() && versions_[id].key != 0 ? versions_[id] : Version{.key = id, .number = 0};
}

std::vector<MigrationKeys::Key> MigrationKeys::keys_in(const ClusterMember& member, unsigned slot) const {
    std::vector<Key> keys;
    for (const std::uint64_t id : member.data_.keys_in(slot)) keys.push_back(version_of(id).key);
    return keys;
}

std::optional<std::uint64_t> MigrationKeys::find(const ClusterMember& member, unsigned slot, Key key) const {
    const ShardData& data = member.data_;
    for (std::uint32_t link = data.first_link(slot); link != 0; link = data.older[link - 1]) {
        const std::uint64_t id = data.log[link - 1].id;
        if (version_of(id).key == key) return id;
    }
    return std::nullopt;
}

MigrationKeys::LogEntry MigrationKeys::append(ClusterMember& member, unsigned slot, std::uint64_t removes) {
    const std::uint64_t id = world_.new_write();
    member.change({id, slot, removes});
    return {.member = &member, .index = member.data_.log.size() - 1, .id = id};
}

MigrationKeys::LogEntry MigrationKeys::append_marker(ClusterMember& member) {
    return append(member, 0, std::numeric_limits<std::uint64_t>::max());
}

MigrationKeys::LogEntry MigrationKeys::put(ClusterMember& member, unsigned slot, const Version& version) {
    if (const auto old = find(member, slot, version.key)) append(member, slot, *old);
    const LogEntry entry = append(member, slot, 0);
    versions_.resize(entry.id + 1);
    versions_[entry.id] = version;
    return entry;
}

void MigrationKeys::create(ClusterMember& owner, unsigned slot) {
    const Key key = world_.new_write();
    tracked_[key] = {.slot = slot, .committed = 0};
    uncommitted_.push_back(put(owner, slot, {.key = key, .number = 1}));
}

MigrationKeys::LogEntry MigrationKeys::copy(const ClusterMember& from, ClusterMember& to, unsigned slot, Key key) {
    const auto id = find(from, slot, key);
    return id ? put(to, slot, version_of(*id)) : append_marker(to);
}

MigrationKeys::LogEntry MigrationKeys::remove(ClusterMember& member, unsigned slot, Key key) {
    const auto id = find(member, slot, key);
    if (id && on_remove) on_remove(member, slot);
    return id ? append(member, slot, *id) : append_marker(member);
}

bool MigrationKeys::is_committed(const LogEntry& entry) const {
    return std::all_of(members_.begin(), members_.end(), [&](const ClusterMember* one) {
        return shard_of(*one) != shard_of(*entry.member) || entry.is_on(*one);
    });
}

bool MigrationKeys::has_duplicates(unsigned slot) const {
    std::map<Key, std::string> shards;
    for (const ClusterMember* const one : members_) {
        for (const Key key : keys_in(*one, slot)) {
            if (shards.try_emplace(key, shard_of(*one)).first->second != shard_of(*one)) return true;
        }
    }
    return false;
}

// ---- Clients

ClusterMember* MigrationKeys::running(const cluster::Node* node) const {
    const auto found = std::find_if(members_.begin(), members_.end(), [node](const ClusterMember* one) {
        return node != nullptr && one->runs() && one->self().id == node->id;
    });
    return found == members_.end() ? nullptr : *found;
}

// As server/cluster/slot_router.h does.
ClusterMember* MigrationKeys::route(ClusterMember& first, unsigned slot, Key key) const {
    ClusterMember* at = &first;
    bool is_asking = false;
    constexpr int kMaxRedirects = 4;
    for (int i = 0; i < kMaxRedirects && at != nullptr; ++i) {
        if (!at->node().is_up() || at->is_held() || locks_.contains({shard_of(*at), key})) return nullptr;
        const cluster::Nodes& nodes = at->node().nodes();
        const bool is_owner = nodes.owner(slot) == &nodes.self();
        const bool has_key = find(*at, slot, key).has_value();
        const bool imports = is_asking && !nodes.self().is_replica && nodes.arrives_from(slot) != nullptr;
        is_asking = is_owner && !has_key && nodes.leaves_to(slot) != nullptr;
        if (!is_asking && (is_owner || imports)) return has_key && at->is_primary() ? at : nullptr;
        at = running(is_asking ? nodes.leaves_to(slot) : nodes.owner(slot));
    }
    return nullptr;
}

void MigrationKeys::write() {
    Random& random = world_.random();
    ClusterMember& first = *members_[random.below(members_.size())];
    const auto& [key, tracked] =
        *std::next(tracked_.begin(), static_cast<std::ptrdiff_t>(random.below(tracked_.size())));
    ClusterMember* const server = first.runs() ? route(first, tracked.slot, key) : nullptr;
    const auto id = server != nullptr ? find(*server, tracked.slot, key) : std::nullopt;
    if (id) uncommitted_.push_back(put(*server, tracked.slot, {.key = key, .number = version_of(*id).number + 1}));
}

// A replaced primary normally loses such a write by resynchronizing. If it stays a primary, the write remains in its log,
// and must not count as committed when the shard splits.
bool MigrationKeys::is_lost_in_failover(const LogEntry& entry) const {
    const ClusterMember& writer = *entry.member;
    if (!writer.is_alive() || writer.self().is_replica) return false;
    const unsigned slot = tracked_.at(version_of(entry.id).key).slot;
    if (writer.self().slots.test(slot)) return false;
    return std::any_of(members_.begin(), members_.end(), [&](const ClusterMember* one) {
        return shard_of(*one) == shard_of(writer) && last_seen_[static_cast<std::size_t>(one->number)].is_primary &&
               !entry.is_on(*one);
    });
}

void MigrationKeys::commit() {
    std::erase_if(uncommitted_, [this](const LogEntry& entry) {
        if (!entry.is_on(*entry.member) || is_lost_in_failover(entry)) return true;
        if (!is_committed(entry)) return false;
        const Version version = version_of(entry.id);
        Tracked& tracked = tracked_.at(version.key);
        if (version.number <= tracked.committed)
            world_.fail(fmt::format("lost update: node {} commits version {} of key {} in slot {} after version {}",
                                    entry.member->number, version.number, version.key, tracked.slot,
                                    tracked.committed));
        tracked.committed = version.number;
        ++committed_writes_;
        return true;
    });
}

// ---- Checks

bool MigrationKeys::is_deposed(const ClusterMember& member) const {
    return std::any_of(last_seen_.begin(), last_seen_.end(), [&](const Role& role) {
        return role.is_primary && role.shard == member.self().shard && role.epoch > member.self().epoch;
    });
}

void MigrationKeys::check(Key key, const Tracked& tracked) {
    std::uint64_t newest = 0;
    const ClusterMember* holder = nullptr;
    bool is_in_two_shards = false;
    for (const ClusterMember* const one : members_) {
        const auto id = find(*one, tracked.slot, key);
        if (!id) continue;
        newest = std::max(newest, version_of(*id).number);
        is_in_two_shards = is_in_two_shards || (holder != nullptr && shard_of(*holder) != shard_of(*one));
        holder = one;
    }
    if (newest < tracked.committed)
        return world_.fail(
            fmt::format("lost key: no node has version {} of key {} in slot {}", tracked.committed, key, tracked.slot));
    if (!is_in_two_shards) return;
    std::set<std::string> servers;
    for (ClusterMember* const one : members_) {
        const ClusterMember* const server = one->runs() ? route(*one, tracked.slot, key) : nullptr;
        if (server != nullptr && !is_deposed(*server)) servers.insert(shard_of(*server));
    }
    if (servers.size() > 1) world_.fail(fmt::format("key {} in slot {} is served by two shards", key, tracked.slot));
}

void MigrationKeys::step(bool clients_write) {
    for (const ClusterMember* const one : members_) {
        if (!one->is_alive()) continue;
        const cluster::Node& self = one->self();
        last_seen_[static_cast<std::size_t>(one->number)] = {self.shard, !self.is_replica, self.epoch};
    }
    if (clients_write) write();
    commit();
    for (const auto& [key, tracked] : tracked_) check(key, tracked);
}

void MigrationKeys::check_owners() {
    for (const auto& [key, tracked] : tracked_) {
        const ClusterMember* const server = route(*members_.front(), tracked.slot, key);
        const auto id = server != nullptr ? find(*server, tracked.slot, key) : std::nullopt;
        if (!id || version_of(*id).number < tracked.committed)
            return world_.fail(fmt::format("lost key: version {} of key {} in slot {} is not served after the repair",
                                           tracked.committed, key, tracked.slot));
    }
}

}  // namespace keel::sim
