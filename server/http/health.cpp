// SPDX-License-Identifier: BSD-3-Clause
#include "server/http/health.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <set>

#include "conf/settings/clients.h"
#include "conf/settings/encodings.h"
#include "conf/settings/memory.h"
#include "conf/settings/namespaces.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/tier.h"
#include "datatypes/hash/shape_table.h"
#include "datatypes/keyspace/namespaces.h"
#include "protocol/base/number.h"
#include "protocol/base/overflow_file.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "server/cluster/cluster_node.h"
#include "server/http/group_problems.h"
#include "server/http/site_problems.h"
#include "server/info/info.h"
#include "server/info/site_report.h"
#include "server/namespaces/namespace_limits.h"
#include "server/namespaces/namespace_settings.h"
#include "server/otlp/exporter.h"
#include "server/relay/primary_port.h"
#include "server/script/scripting.h"
#include "server/search/search_service.h"
#include "server/sentinel/sentinel_node.h"
#include "server/server.h"
#include "server/storage/file_encryption.h"
#include "server/stores/backing_stores.h"
#include "server/tier/tier.h"

namespace keel {

namespace {

using Problems = std::vector<Problem>;
constexpr Bytes kCritical = "critical";
constexpr Bytes kWarning = "warning";
constexpr std::int64_t kMaxHealthyLagUs = 10'000'000;
constexpr std::int64_t kMaxHealthyThrottleUs = 60'000'000;

bool is_near_limit(std::uint64_t value, std::uint64_t limit) { return limit != 0 && value >= limit - limit / 10; }

void check_process(const Server& server, Problems& out) {
    if (const std::uint32_t limit = server.settings.clients.max_clients; is_near_limit(server.clients.count(), limit))
        out.push_back({"clients_near_limit", kWarning,
                       fmt::format("{} of {} client connections are in use.", server.clients.count(), limit),
                       "Raise maxclients, or find leaked connections with CLIENT LIST."});
    if (const std::size_t users = server.clients.shares().throttled_for(kMaxHealthyThrottleUs).size(); users != 0)
        out.push_back({"user_throttled", kWarning,
                       fmt::format("Users whose requests have been waiting for a ceiling for a minute: {}.", users),
                       "INFO users shows them. Raise their user-limit, or reduce their load."});
    if (server.scripting->runner.busy())
        out.push_back({"script_busy", kCritical, "A script is running for so long that other commands get BUSY.",
                       "Stop it with SCRIPT KILL or FUNCTION KILL. If it has written, wait or use SHUTDOWN NOSAVE."});
    if (server.audit.last_write_failed())
        out.push_back({"audit_write_failed", kCritical, "The audit log cannot be written.",
                       "See the server log for the error. Free disk space or fix the permissions of audit-file."});
    if (server.exporter->is_failing())
        out.push_back({"trace_export_failed", kWarning, "Traces cannot be exported.",
                       "See the server log for the error. Check the collector and otlp-endpoint."});
}

void check_certificates(const Server& server, Problems& out) {
    constexpr std::int64_t kDaySeconds = 86'400;
    constexpr std::int64_t kRenewalDays = 14;
    std::int64_t left_s = kRenewalDays * kDaySeconds;
    const std::int64_t now_ms = server.clock.wall_ms();
    for (const auto& facts :
         {server.tls.certificate(now_ms), server.tls.link_certificate(now_ms), server.tls.authority(now_ms)}) {
        if (facts) left_s = std::min(left_s, facts->expires_in_s);
    }
    if (left_s < kRenewalDays * kDaySeconds)
        out.push_back({"certificate_expiring", left_s <= 0 ? kCritical : kWarning,
                       left_s <= 0 ? "A TLS certificate has expired."
                                   : fmt::format("A TLS certificate expires within {} days.", left_s / kDaySeconds + 1),
                       "INFO tls shows which one. Renew it, and load it with CONFIG SET or tls-auto-reload-interval."});
}

// Whether a tenth of the keys are rows that eviction may drop even under noeviction. From a sample of each database.
bool has_many_clean_rows(const Server& server) {
    constexpr std::size_t kSamples = 256;
    if (!server.stores || !server.evictor.may_evict()) return false;
    std::size_t estimate = 0;
    for (int index = 0; index < server.keyspace.count(); ++index) {
        const Database& db = server.keyspace.db(index);
        if (db.deadline_count() == 0) continue;
        std::size_t keys = 0;
        std::size_t rows = 0;
        const auto count = [&](const Entry* entry) {
            ++keys;
            if (entry->has_deadline() && server.stores->is_row(index, entry->key())) ++rows;
        };
        std::uint64_t cursor = 0;
        do cursor = db.table().scan(cursor, count);
        while (cursor != 0 && keys < kSamples);
        estimate += db.size() * rows / std::max<std::size_t>(keys, 1);
    }
    return 10 * estimate > server.keyspace.keys();
}

// An estimate, from the average size of the namespace's keys.
std::uint64_t bytes_of_some_keys(const Namespace& space, std::uint64_t keys) {
    if (keys >= space.keys()) return space.bytes();
    return space.bytes() / space.keys() * keys;
}

// Requires a limit, because a namespace has no candidates without one.
std::uint64_t evictable_bytes_of(const Namespace& space) {
    return space.has_candidate_index() ? bytes_of_some_keys(space, space.candidates().size()) : 0;
}

std::uint64_t evictable_bytes_of_default(const Database& db) {
    const Namespace& part = db.namespaces()->default_part();
    const EvictableKeys rule = evictable_keys(part.policy());
    if (rule == EvictableKeys::none) return 0;
    if (part.has_candidate_index()) return evictable_bytes_of(part);
    return bytes_of_some_keys(part, rule == EvictableKeys::all ? db.size() : db.deadline_count());
}

// The part of `used` that no eviction policy can free. Without namespaces, a policy that evicts counts as freeing all.
std::uint64_t unevictable_bytes(const Server& server, std::uint64_t used) {
    const Namespaces* const namespaces = server.keyspace.namespaces();
    if (namespaces == nullptr) return server.settings.memory.policy == EvictionPolicy::noeviction ? used : 0;
    if (namespaces->is_scanning() && server.evictor.may_evict()) return 0;  // the counts are incomplete
    std::uint64_t evictable = 0;
    for (const auto& space : namespaces->named()) evictable += evictable_bytes_of(*space);
    for (int db = 0; db < server.keyspace.count(); ++db)
        evictable += evictable_bytes_of_default(server.keyspace.db(db));
    return used - std::min(used, evictable);
}

void check_pool(const Server& server, Problems& out) {
    if (const int error = overflow::figures().last_error; error != 0 && server.settings.memory.uses_overflow_file)
        out.push_back({"memory_overflow_failed", kWarning,
                       fmt::format("A command has exceeded memory-limit, and the overflow file cannot be used: {}.",
                                   std::strerror(error)),
                       "Give memory-overflow-dir, or else dir, free space on a disk. The kernel may kill the server."});
    if (!server.memory.guard.was_short()) return;
    const PoolUse::Consumer largest = server.memory.pool_use().largest();
    out.push_back(
        {"memory_short", kWarning,
         fmt::format("The process has come close to its memory-limit of {}, so clients may have waited or been "
                     "closed. Data takes {}, and the largest consumer beside it is mem_pool_{}, with {}.",
                     human_bytes(server.settings.memory.limit_bytes), human_bytes(server.memory.data_bytes()),
                     largest.name, human_bytes(largest.bytes)),
         "The log names closed clients. Fix them, raise the limit, or lower maxmemory."});
}

void check_shapes(const Server& server, Problems& out) {
    if (!hash::shape_table.is_full() || !server.settings.encodings.hash_shapes) return;
    out.push_back({"hash_shapes_full", kWarning,
                   fmt::format("The table of hash shapes is full, with {} lists of field names. Hashes with other "
                               "names take more memory, and a replica may need more than its primary.",
                               hash::shape_table.size()),
                   "Write the fields of objects in a fixed order, or leave room for the field names of every hash."});
}

void check_memory(const Server& server, Problems& out) {
    const std::uint64_t limit = server.settings.memory.max_bytes;
    const std::uint64_t used = server.evictor.used_bytes();
    if (server.role.is_replica || !is_near_limit(used, limit)) return;
    const std::uint64_t unevictable = std::max(unevictable_bytes(server, used), unevictable_site_bytes(server));
    if (!is_near_limit(unevictable, limit) || has_many_clean_rows(server)) return;
    const bool has_namespaces = server.keyspace.namespaces() != nullptr;
    out.push_back(
        {"memory_near_limit", unevictable >= limit ? kCritical : kWarning,
         fmt::format("{} of maxmemory {} are in use{}. At the limit, writes fail with OOM.", human_bytes(unevictable),
                     human_bytes(limit), has_namespaces ? " and cannot be evicted" : ""),
         has_namespaces ? "Raise maxmemory or delete keys. INFO namespaces has each one's size and policy."
                        : "Raise maxmemory or delete keys. For a cache, set a maxmemory-policy that evicts."});
}

void check_search_indexes(const Server& server, Problems& out) {
    if (const std::size_t count = server.search->count_lacking_memory(); count != 0) {
        out.push_back({"indexes_lack_memory", kWarning,
                       fmt::format("{} of the search indexes cannot be built completely, so queries get OOM.", count),
                       "Raise maxmemory, or delete data. The indexes have the status 'OOM failure' in FT.INFO."});
    }
    const std::size_t count = server.search->unsupported_count();
    if (count == 0) return;
    out.push_back({"unsupported_indexes", kWarning,
                   fmt::format("{} of the loaded search indexes cannot be used.", count),
                   "The log has their names and the reasons. Create them again, or remove them with FT.DROPINDEX."});
}

void check_namespace_limits(const Server& server, Problems& out) {
    const Namespaces* const namespaces = server.keyspace.namespaces();
    if (namespaces == nullptr || server.role.is_replica || server.settings.process.import_mode) return;
    for (const auto& space : namespaces->named()) {
        const NamespaceSettings& settings = space->settings();
        const std::uint64_t unevictable = space->bytes() - evictable_bytes_of(*space);
        if (space->is_pending(Namespace::kCandidates) || !is_near_limit(unevictable, settings.max_bytes)) continue;
        if (server.namespace_limits->can_cool(*space)) continue;
        out.push_back(
            {"namespace_near_limit", unevictable > settings.max_bytes ? kCritical : kWarning,
             fmt::format("Namespace '{}' cannot evict {} of its maxmemory {}. At the limit, its writes fail with OOM.",
                         settings.name, human_bytes(unevictable), human_bytes(settings.max_bytes)),
             settings.has_feed()
                 ? "Check the consumers of its feed. Raise its limit with NAMESPACE SET, or delete keys."
                 : "Raise its limit with NAMESPACE SET, or delete keys."});
    }
}

void check_namespace_levels(const Server& server, Problems& out) {
    if (server.role.is_replica) return;
    for (const NamespaceSettings& space : server.settings.namespaces.all) {
        const Status provided = check_namespace_level(server.settings, space);
        // Without an AOF of its own, a primary provides STRONG if a majority of the voters has one.
        if (provided || max_level(server.replicator.watermarks()) >= space.level) continue;
        out.push_back({"namespace_level_unavailable", kCritical,
                       fmt::format("{}. Its requests are refused.", provided.error().text()),
                       "Change that setting, or lower the level with NAMESPACE SET."});
    }
}

void check_evictable_writes(const Server& server, Problems& out) {
    if (const std::uint64_t writes = server.stats.consistency.evictable_writes; writes != 0)
        out.push_back({"evictable_writes", kWarning,
                       fmt::format("QUORUM or STRONG writes to keys that can be evicted: {}.", writes),
                       "The log names a key. Put such keys in a noeviction namespace, then run CONFIG RESETSTAT."});
}

// Empty while the tier can take more data. Requires that memory is near maxmemory.
Bytes remedy_for_full_tier(const Server& server) {
    const TierSettings& settings = server.settings.tier;
    const Tier::Figures figures = server.tier->figures();
    if (figures.limit == tier::Limit::disk_error) return "Repair the disk of tier-dir, or raise maxmemory.";
    if (figures.limit == tier::Limit::disk_size ||
        (settings.mode == TierMode::disk && is_near_limit(cold::usage.disk.bytes, figures.capacity_bytes)))
        return "Raise tier-max-size, free disk space or delete keys.";
    if (figures.limit == tier::Limit::indexes)
        return "Search indexes cannot become cold. Raise maxmemory, or index fewer fields or keys.";
    if (figures.limit == tier::Limit::large_values)
        return "The remaining values cannot become cold. Raise maxmemory, or check tier-min-value and tier-max-value.";
    const std::uint64_t cold_share =
        server.settings.memory.max_bytes / 100 * static_cast<std::uint64_t>(100 - settings.hot_percent);
    if (figures.limit == tier::Limit::keys || server.tier->coolable_bytes() < cold_share / 10)
        return "Raise maxmemory, lower tier-hot-percent or delete keys.";
    return {};
}

// A tier keeps memory near maxmemory, so only its remaining capacity matters.
void check_tiered_memory(const Server& server, Problems& out) {
    const Memory& memory = server.settings.memory;
    const std::uint64_t used = server.evictor.used_bytes();
    const bool is_replica = server.role.is_replica;
    if (!is_near_limit(unevictable_bytes(server, used), memory.max_bytes)) return;
    const Bytes remedy = remedy_for_full_tier(server);
    if (remedy.empty() || has_many_clean_rows(server)) return;
    out.push_back(
        {"memory_near_limit", is_replica || server.tier->is_making_room() ? kWarning : kCritical,
         fmt::format("{} of maxmemory {} are in use, and the tier can take little or no more data. {}",
                     human_bytes(used), human_bytes(memory.max_bytes),
                     is_replica ? "This replica can exceed the limit." : "At the limit, writes fail with OOM."),
         remedy});
}

void check_tier_disk(const Tier::Figures& figures, Problems& out) {
    if (figures.limit == tier::Limit::disk_error)
        out.push_back({"tier_write_failed", kCritical, "The disk tier cannot be written, so memory cannot be freed.",
                       "See the log for the error. Repair the disk of tier-dir, or fail over to a replica."});
    if (figures.counters.errors != 0)
        out.push_back({"tier_errors", kWarning,
                       fmt::format("Failed reads and writes of the tier: {}.", figures.counters.errors),
                       "The log names the cause and unreadable keys. Check the disk, then run CONFIG RESETSTAT."});
}

void check_store_writes(const stores::Store& store, Problems& out) {
    const std::string& name = store.settings.name;
    const stores::StoreWriter& writer = store.writes->writer;
    if (store.is_fenced())
        out.push_back({"store_fenced", kCritical,
                       fmt::format("Backing store '{}' answers STOREFENCED: {}.", name, writer.fence().refusal()),
                       "If this server is the only primary, use STORE TAKEOVER."});
    if (std::cmp_greater_equal(writer.pending().key_count(), store.settings.max_pending))
        out.push_back({"store_full", kCritical,
                       fmt::format("Backing store '{}' has reached max-pending. Writes get STOREFULL.", name),
                       "Check keel-store and the database, and look for rejected keys with STORE FAILED."});
    if (const std::size_t count = writer.pending().rejections().size(); count != 0)
        out.push_back({"store_rejected", kWarning,
                       fmt::format("Backing store '{}' cannot save {} of its keys.", name, count),
                       "List them with STORE FAILED. Correct them, or use STORE RETRY or STORE DISCARD."});
}

// Without the connector's message, which may contain a key that the user may not read.
void check_stores(const stores::StoreList& all, Problems& out) {
    for (const stores::Store& store : all) {
        if (store.writes) check_store_writes(store, out);
        if (!store.is_down()) continue;
        out.push_back(
            {"store_down", kCritical,
             fmt::format("Backing store '{}' is down. {}", store.settings.name,
                         store.loads.is_breaker_open() ? "Reads that need a load get a stale value or STOREDOWN."
                                                       : "Writes are not being saved."),
             "See the log for the cause. Check keel-store and the database."});
    }
}

void check_compared_settings(const Server& server, Problems& out) {
    std::set<Bytes> names;
    bool is_essential = false;
    for (const auto& [relation, peers] : server.settings_comparison.peers_by_relation()) {
        for (const auto& [address, peer] : peers) {
            for (const profile::Difference& difference : peer.differences) {
                names.insert(difference.setting);
                is_essential = is_essential || difference.is_essential;
            }
        }
    }
    if (names.empty()) return;
    out.push_back({"settings_mismatch", is_essential ? kCritical : kWarning,
                   fmt::format("Another node differs in {}.", joined(names, ", ")),
                   "INFO settings lists the differences. Make the settings equal, or list them in allow-mismatch."});
}

void check_persistence(const Server& server, Problems& out) {
    if (server.loading.active())
        out.push_back(
            {"loading", kWarning,
             fmt::format("The data is being loaded ({:.0f} %). Clients get LOADING.", server.loading.percent()),
             "Wait. If no restart or full resync was planned, see the log for the cause."});
    const AppendLog::Figures aof = server.append_log.figures();
    if (!aof.last_write_ok)
        out.push_back({"aof_write_failed", kCritical, "The AOF cannot be written, so writes are refused.",
                       "See the log for the error. Free disk space or repair the disk."});
    if (!aof.last_rewrite_ok)
        out.push_back({"aof_rewrite_failed", kWarning, "The last AOF rewrite failed.",
                       "See the log for the error. Free disk space, then run BGREWRITEAOF."});
    if (aof.failed_commands != 0)
        out.push_back(
            {"aof_load_incomplete", kWarning,
             fmt::format("{} commands failed while the AOF was loaded. Data may be missing.", aof.failed_commands),
             "The log names them. Keep a copy of the AOF before it is rewritten."});
    if (!server.snapshots.figures().last_ok)
        out.push_back({"snapshot_failed", kCritical, "The last snapshot failed. Writes may be refused with MISCONF.",
                       "See the log for the error. Free disk space or fix the permissions of dir, then run BGSAVE."});
}

void check_encryption(const FileEncryption::Report& report, Problems& out) {
    using KeyFileStatus = FileEncryption::KeyFileStatus;
    if (report.key_file == KeyFileStatus::not_configured)
        out.push_back({"encryption_not_configured", kWarning,
                       "A restart would lack an encryption key, because the configuration does not name the key file.",
                       "The log names the file. Set encryption-key-file in the configuration file or command line."});
    else if (report.key_file != KeyFileStatus::ok)
        out.push_back({"encryption_key_missing", kCritical,
                       fmt::format("The key file {}, so a restart could not decrypt the data.",
                                   report.key_file == KeyFileStatus::unreadable ? "cannot be loaded" : "lacks a key"),
                       "Do not stop this server. Restore the key file, or copy the data with a replica."});
    if (report.status == "stale-files")
        out.push_back({"encryption_stale_files", kWarning,
                       fmt::format("Data files that do not match encryption-key-file: {}. Not encrypted: {}.",
                                   report.stale_files, report.plain_files),
                       "The log names each file and its remedy. The server does not convert them."});
}

void check_primary_link(const repl::ReplicaLink& link, Problems& out) {
    if (link.is_out_of_memory())
        out.push_back(
            {"replica_out_of_memory", kCritical,
             "This replica has stopped replicating, because the primary's data does not fit in its memory.",
             "The log has the sizes. Raise its memory limit, or delete keys on the primary and repeat REPLICAOF."});
    if (!link.up())
        out.push_back({"primary_link_down", kCritical,
                       fmt::format("This replica is not synchronized with its primary {}:{}. {}", link.primary().host,
                                   link.primary().port, link.last_error()),
                       "Unless a full resync is in progress, check the primary, the network and masterauth."});
    if (link.failed_commands() != 0)
        out.push_back({"replica_rejected_data", kCritical,
                       fmt::format("{} commands from the primary failed on this replica.", link.failed_commands()),
                       "The log names them. Fix the cause, and do not promote this replica before a full resync."});
}

void check_replicas(const Server& server, Problems& out) {
    const repl::Replicas& replicas = server.replicator.node().replicas();
    const auto lagging = std::count_if(replicas.all().begin(), replicas.all().end(), [&replicas](const auto& replica) {
        return replica->is_online() && replicas.lag_us(*replica) > kMaxHealthyLagUs;
    });
    if (lagging != 0)
        out.push_back({"replica_lagging", kWarning, fmt::format("Replicas more than 10 seconds behind: {}.", lagging),
                       "Check their CPU, disk and network. A failover now could lose recent writes."});
    const auto wanted = server.settings.replication.min_replicas_to_write;
    if (!server.role.is_replica && std::cmp_less(replicas.count_good(), wanted))
        out.push_back(
            {"too_few_replicas", kCritical,
             fmt::format("Writes are refused: {} of {} required replicas are in sync.", replicas.count_good(), wanted),
             "Start the missing replicas, or lower min-replicas-to-write."});
}

void check_backup(const Server& server, Problems& out) {
    const auto age_s = server.replicator.node().replicas().backup_lag().seconds(server.role.is_replica);
    if (!age_s || !is_backup_stale(server, *age_s)) return;
    out.push_back({"backup_stale", kCritical, fmt::format("The newest backup is {} seconds old.", *age_s),
                   "Check that keel-backup runs, can log in to this server, and can write to its archive. If backups "
                   "were ended on purpose, run CONFIG SET backup-max-age 0."});
}

void check_voters(const repl::VoterGroup& voters, Problems& out) {
    const Bytes state = voters.state();
    if (state == "ready" || state == "no-primary") return;  // the latter is primary_link_down
    if (state == "degraded" || state == "recovering")
        out.push_back({"voters_degraded", kWarning,
                       fmt::format("The voters are {}: the group may not survive another failure.", state),
                       "Bring back the missing voter. INFO replication on the primary shows which one."});
    else if (state == "forming")
        out.push_back({"voters_forming", kWarning, "The voter group has not formed. QUORUM and STRONG are refused.",
                       "Start the other voters as replicas of the primary, with the same consistency-voters."});
    else
        out.push_back({"voters_unavailable", kCritical,
                       fmt::format("Writes are refused: the voters' state is {}.", state),
                       "Start a majority of the voters, and check the network between them."});
}

void check_cluster(ClusterNode& node, Problems& out) {
    const cluster::ThisNode& rules = node.rules();
    std::string reason = rules.is_up() ? "" : std::string{rules.why_down()};
    std::erase(reason, '`');
    if (!rules.is_up())
        out.push_back({"cluster_down", kCritical, fmt::format("The cluster is down: {}.", reason),
                       "Run keel-cluster status. Start the failed nodes, or assign the uncovered slots."});
    const auto failing = std::count_if(rules.nodes().all().begin(), rules.nodes().all().end(),
                                       [](const auto& entry) { return !entry.second->is_up(); });
    if (failing != 0)
        out.push_back({"cluster_nodes_failing", kWarning,
                       fmt::format("Cluster nodes flagged PFAIL or FAIL: {}.", failing),
                       "Find them with CLUSTER NODES. Restart them, or remove them from the cluster."});
    if (const auto keys = node.foreign_keys().count(); keys != 0)
        out.push_back({"cluster_unowned_keys", kWarning,
                       fmt::format("This primary has {} keys in slots that it does not own.", keys),
                       "The log names the slots. Finish their migration, or delete the keys with CLUSTER FLUSHSLOT."});
    if (!node.file().last())
        out.push_back({"cluster_config_write_failed", kCritical, "The cluster configuration file cannot be written.",
                       "CLUSTER INFO shows the error. Free disk space or fix the permissions."});
}

void check_sentinel(const sentinel::Sentinel& rules, Problems& out) {
    if (rules.is_tilted())
        out.push_back({"sentinel_tilt", kWarning, "This Sentinel is in TILT mode, and starts no failover.",
                       "Find out why its process has stalled. TILT ends after 3 seconds without a stall."});
    for (const auto& [name, group] : rules.groups()) {
        if (group->primary().is_sdown)
            out.push_back({"sentinel_primary_down", kCritical, fmt::format("The primary of '{}' is down.", name),
                           "If no failover follows, the log of this Sentinel says why."});
        if (!has_quorum(*group))
            out.push_back({"sentinel_no_quorum", kCritical,
                           fmt::format("Too few Sentinels are reachable for a failover of '{}'.", name),
                           "Start the missing Sentinels. SENTINEL CKQUORUM shows what is lacking."});
    }
}

}  // namespace

bool is_ready(const Server& server) {
    if (server.loading.active() || server.shutdown.is_waiting()) return false;
    if (server.sentinel) return true;
    if (!server.primary_port->is_ready() || !is_site_serving(server)) return false;
    const repl::Node& node = server.replicator.node();
    if (server.replicator.follows() && (!node.link().up() || node.link().is_out_of_memory())) return false;
    if (!node.voters().active()) return true;
    const Bytes state = node.voters().state();
    if (state != "degraded") return state == "ready";  // a replica outside the list of a complete group is a spare
    // A replacement is appended to the list before its predecessor is removed. Until then the majority is larger, so a
    // rolling restart must not continue.
    const repl::VoterRecord& record = node.voters().record();
    const bool is_surplus =
        std::cmp_greater(record.voters.all.size(), server.settings.replication.consistency_voters) &&
        record.voters.all.back().id == record.id;
    return node.voters().is_voter() && !is_surplus;
}

bool is_backup_stale(const Server& server, std::int64_t age_s) {
    const std::int32_t max_age_s = server.settings.replication.backup_max_age_s;
    return max_age_s != 0 && age_s > max_age_s;
}

std::vector<Problem> current_problems(const Server& server) {
    Problems problems;
    check_process(server, problems);
    check_certificates(server, problems);
    if (server.sentinel) {
        check_sentinel(server.sentinel->rules(), problems);
    } else {
        const repl::Node& node = server.replicator.node();
        if (server.tier && server.settings.tier.mode != TierMode::off)
            check_tiered_memory(server, problems);
        else
            check_memory(server, problems);
        check_pool(server, problems);
        check_shapes(server, problems);
        check_namespace_limits(server, problems);
        check_namespace_levels(server, problems);
        check_search_indexes(server, problems);
        check_evictable_writes(server, problems);
        if (server.tier) check_tier_disk(server.tier->figures(), problems);
        if (server.stores) check_stores(server.stores->all(), problems);
        check_persistence(server, problems);
        check_encryption(server.file_encryption->report(), problems);
        if (reports_as_replica(server)) check_primary_link(node.link(), problems);
        check_replicas(server, problems);
        check_backup(server, problems);
        add_site_problems(server, problems);
        add_group_problems(server, problems);
        check_compared_settings(server, problems);
        if (node.voters().active()) check_voters(node.voters(), problems);
        if (server.cluster) check_cluster(*server.cluster, problems);
    }
    std::stable_partition(problems.begin(), problems.end(),
                          [](const Problem& one) { return one.severity == kCritical; });
    return problems;
}

}  // namespace keel
