// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/shareable.h"

#include <fmt/core.h>

#include "conf/key_prefix.h"
#include "conf/settings/memory.h"
#include "conf/settings/namespaces.h"
#include "conf/settings/stores.h"
#include "datatypes/cold/store.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/namespace.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "replication/sites/group.h"
#include "server/replication/older_voters.h"
#include "server/replication/replicator.h"
#include "server/session/sessions.h"
#include "server/storage/migrations.h"

namespace keel::sites {

bool overlaps(const SharedKeys& shared, Bytes prefix) {
    const auto has_overlap = [prefix](Bytes own) { return prefixes_overlap(own, prefix); };
    return std::ranges::any_of(shared.prefixes, has_overlap) || std::ranges::any_of(shared.proposed, has_overlap);
}

bool is_proposed(const SharedKeys& shared, int db, Bytes key) {
    const auto is_prefix = [key](const std::string& prefix) { return key.starts_with(prefix); };
    return db == 0 && std::ranges::any_of(shared.proposed, is_prefix) && !shared.has_prefix(key);
}

void follow_prefixes(const Dependencies& deps, const Group& group) {
    SharedKeys& shared = deps.keyspace.shared;
    if (shared.prefixes.size() != group.prefixes().size()) deps.keyspace.share_prefixes(group.prefixes());
    if (std::ranges::equal(shared.proposed, group.proposals(), {}, {}, &Proposal::prefix)) return;
    shared.proposed.clear();
    for (const Proposal& proposal : group.proposals()) shared.proposed.push_back(proposal.prefix);
}

Status check_key_owners(const SettingsView& settings, const SharedKeys& shared) {
    constexpr Bytes kMarkers = "keel:";  // server/stores/delete_marker.h
    for (const StoreSettings& store : settings.stores.all) {
        if (store.db != 0) continue;
        if (overlaps(shared, store.prefix))
            return Error{fmt::format("the keys of backing store '{}' cannot be shared between sites", store.name)};
        if (store.is_writable() && overlaps(shared, kMarkers)) {
            return Error{
                fmt::format("backing store '{}' writes keys with the prefix '{}', which cannot be shared between sites",
                            store.name, kMarkers)};
        }
    }
    for (const NamespaceSettings& space : settings.namespaces.all) {
        if (space.has_feed() &&
            (shared.contains(space.db, space.feed_key) || is_proposed(shared, space.db, space.feed_key))) {
            return Error{fmt::format(
                "the feed of namespace '{}' cannot be shared between sites. Give its key another prefix", space.name)};
        }
    }
    return {};
}

Status check_shareable(const Dependencies& deps, const SharedKeys& shared) {
    if (deps.migrations.has_locks()) return Error{"keys cannot become shared while MIGRATE runs"};
    return check_key_owners(deps.settings, shared);
}

// The size of a cold value is not known, so some of them are loaded.
Status check_cold_keys(const Dependencies& deps, const SharedKeys& shared) {
    constexpr std::uint64_t kMaxSamples = 64;
    const std::uint64_t max_bytes = deps.settings.memory.max_bytes;
    if (deps.keyspace.cold_store == nullptr || max_bytes == 0) return {};
    std::uint64_t bytes = 0;
    std::uint64_t cold_keys = 0;
    std::uint64_t samples = 0;
    std::uint64_t sampled_bytes = 0;
    deps.keyspace.db(0).each(KeyScope::stored, [&](const Entry& entry) {
        if (!shared.has_prefix(entry.key())) return;
        bytes += charge_of(entry);
        if (!entry.is_cold() || ++cold_keys > kMaxSamples || sampled_bytes > max_bytes) return;
        if (const Result<cold::LoadedValue> value = cold::value_of(deps.keyspace, entry)) {
            sampled_bytes += std::max(type_ops(entry.logical_type()).memory(value->get()), value->get().text.size());
            ++samples;
        }
    });
    if (samples == 0) return {};
    bytes += sampled_bytes / samples * cold_keys;
    if (bytes <= max_bytes) return {};
    return Error{
        fmt::format("shared keys cannot stay in the tier, and these need about {} bytes. Raise maxmemory", bytes)};
}

namespace {

// A replica says its port. Tools that only read the stream do not.
bool applies_stream(const repl::Replica& replica) {
    return replica.port != 0 && !replica.wants_only_snapshot && !replica.is_backup;
}

}  // namespace

// OlderVoters checks the voters.
bool lacks_sites(const repl::Replica& replica) {
    return replica.voter.empty() && replica.release < Release::v0_2 && applies_stream(replica);
}

Release oldest_release(const Dependencies& deps) {
    const OlderVoter* const voter = deps.replicator.older_voter();
    Release oldest = voter != nullptr ? voter->release : kOwnRelease;
    for (const repl::Replica* const replica : deps.replicator.node().replicas().all()) {
        if (replica->state != repl::Replica::State::greeting && applies_stream(*replica))
            oldest = std::min(oldest, replica->release);
    }
    return oldest;
}

Status check_replicas(const Dependencies& deps) {
    for (const repl::Replica* const replica : deps.replicator.node().replicas().all()) {
        if (replica->state == repl::Replica::State::greeting || !lacks_sites(*replica)) continue;
        return Error{fmt::format("replica {} could not apply the writes of a site. Remove it, or replace it with keel",
                                 replica->name())};
    }
    return {};
}

void close_foreign_replicas(const Dependencies& deps) {
    std::vector<std::uint64_t> sessions;
    for (const repl::Replica* const replica : deps.replicator.node().replicas().all()) {
        if (replica->is_online() && lacks_sites(*replica)) sessions.push_back(replica->session);
    }
    for (const std::uint64_t id : sessions) {
        if (Session* const session = deps.clients.find(id)) deps.clients.close(*session);
    }
}

Status check_existing_keys(const Keyspace& keyspace, const SharedKeys& shared) {
    const Entry* refused = nullptr;
    keyspace.db(0).each(KeyScope::stored, [&](const Entry& entry) {
        const Type type = entry.logical_type();
        const bool can_merge = type == Type::string || type == Type::set || type == Type::zset ||
                               (type == Type::hash && MemberDeadlineTraits::deadline(&entry) == kNoDeadline);
        if (!can_merge && shared.has_prefix(entry.key())) refused = &entry;
    });
    if (refused == nullptr) return {};
    return Error{
        fmt::format("key {} cannot be shared: only strings, sets, sorted sets and hashes without field TTLs can",
                    quoted(refused->key().substr(0, 128)))};
}

}  // namespace keel::sites
