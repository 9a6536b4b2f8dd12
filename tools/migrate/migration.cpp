// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/migration.h"

#include <fmt/core.h>

#include "tools/migrate/change_listener.h"
#include "tools/migrate/console.h"
#include "tools/migrate/definitions.h"
#include "tools/migrate/replication.h"
#include "tools/migrate/target_guard.h"
#include "tools/migrate/target_snapshot.h"

namespace keel::migrate {

namespace {

Status check_distinct(Deployment& source, Deployment& target) {
    for (const Shard& from : source.shards()) {
        for (const Shard& to : target.shards()) {
            const std::string run_id = from.info.text("run_id");
            if (from.node.address() == to.node.address() || (!run_id.empty() && run_id == to.info.text("run_id")))
                return Error{
                    fmt::format("the source and the target have the same primary, {}", to.node.address().text())};
        }
    }
    return {};
}

Result<Migration> read_migration(const Options& options, bool names_connections) {
    KEEL_TRY(Deployment source, Deployment::connect(options.source));
    KEEL_TRY(Deployment target, Deployment::connect(options.target));
    KEEL_TRY(check_distinct(source, target));
    Migration migration{std::move(source), std::move(target)};
    for (Shard& shard : migration.target.shards()) {
        if (!names_connections) break;
        KEEL_TRY(name_connection(shard.node));
        KEEL_TRY(shard.info, shard.node.info("default"));
    }
    if (migration.target.first().info.text("role") == "master") {
        KEEL_TRY(migration.claim, read_claim(migration.target));
    }
    KEEL_TRY(migration.fence_stage, read_fence_stage(migration.source));  // last, because a switch commits it first
    return migration;
}

// The URL of an earlier run may have named another node, or the same one in another way.
bool names_source(const Claim& claim, Deployment& source) {
    const auto is_named = [&](const client::Address& address) { return address.text() == claim.source; };
    const auto is_known = [&](const Shard& shard) {
        const std::string run_id = shard.info.text("run_id");
        return (!run_id.empty() && claim.baseline.source_ids.contains(run_id)) || is_named(shard.node.address()) ||
               std::ranges::any_of(shard.replicas, is_named);
    };
    return claim.source == source.endpoint().name() || std::ranges::any_of(source.shards(), is_known);
}

Status check_primary(Deployment& deployment) {
    const Shard& shard = deployment.first();
    if (shard.info.text("role") == "master") return {};
    return Error{fmt::format("{} is a replica of {}:{}. Name a primary", shard.node.name(),
                             shard.info.text("master_host"), shard.info.text("master_port"))};
}

Status check_replaceable(Migration& migration, bool may_replace) {
    if (migration.claim && !may_replace)
        return Error{
            fmt::format("the target has an unfinished migration from {}. Use that source, or add --replace to "
                        "delete the target's data",
                        migration.claim->source)};
    KEEL_TRY(const std::uint64_t keys, migration.target.count_all_keys());
    KEEL_TRY(const std::uint64_t source_keys, migration.source.count_all_keys());
    if (source_keys == 0 && keys > 0)
        return Error{
            fmt::format("the source is empty, but the target has {}. Check the order of SOURCE and TARGET, or "
                        "send the target FLUSHALL",
                        counted(keys, "key"))};
    if (may_replace) return {};
    KEEL_TRY(const bool has_other_data, has_definitions(migration.target));
    if (keys == 0 && !has_other_data) return {};
    return Error{
        fmt::format("the target already has {}. If that is not the result of a switch, --replace deletes "
                    "its data",
                    keys > 0 ? counted(keys, "key") : "functions or search indexes")};
}

Status check_databases(Deployment& source, Deployment& target) {
    for (Shard& shard : source.shards()) {
        KEEL_TRY(const KeyCounts counts, count_keys(shard.node));
        if (counts.empty()) continue;
        const std::int64_t highest = counts.rbegin()->first;
        const Status selected = target.select(highest);
        if (selected) continue;
        if (is_temporary(selected.error())) return selected.error();
        return Error{fmt::format("the source has keys in database {}, but {}. Raise the target's {}", highest,
                                 selected.error().text(),
                                 target.kind() == Deployment::Kind::cluster ? "cluster-databases" : "databases")};
    }
    return {};
}

// A read of such a key loads it, and a deletion can delete its row in the database.
Status check_no_backing_store(Deployment& deployment) {
    for (Shard& shard : deployment.shards()) {
        KEEL_TRY(const std::optional<std::string> stores, shard.node.setting("backing-store"));
        if (stores.value_or("").empty()) continue;
        return Error{
            fmt::format("{} has a backing store, whose keys cannot be migrated. Remove the setting "
                        "backing-store until the switch",
                        shard.node.name())};
    }
    return {};
}

// The writes of other sites would pass a fence, and be deleted from a target as surplus keys.
Status check_no_sites(Deployment& deployment) {
    Node& node = deployment.first().node;
    KEEL_TRY(const std::optional<std::string> peers, node.setting("site-peer"));
    if (peers.value_or("").empty()) return {};
    return Error{
        fmt::format("{} is an active-active site, whose peers can write to it at any time. Remove the setting "
                    "site-peer until the switch",
                    node.name())};
}

Result<Method> choose_method(Migration& migration, const Options& options) {
    if (const std::optional<Method> method = migration.current_method()) {
        if (method == Method::replication && migration.source.kind() != Deployment::Kind::single)
            return Error{
                "the target is a replica within the source's group, which would undo a switch. Remove it from "
                "the group, send it REPLICAOF NO ONE, and add --replace"};
        if (options.method == Method::automatic || options.method == method) return *method;
        return Error{fmt::format("this migration has begun by {}. Omit --method to continue it",
                                 method == Method::scan ? "scan" : "replication")};
    }
    KEEL_TRY(check_primary(migration.target));
    KEEL_TRY(check_replaceable(migration, options.replace));
    // Without a fence, nothing shows that an earlier run of the same command has finished.
    if (options.writers_stopped && !check_replaceable(migration, /*may_replace=*/false))
        return Error{
            "the target has data, which may be the result of a switch. If it is not, run sync with --replace first"};
    if (options.method == Method::scan) return Method::scan;
    KEEL_TRY(const std::string obstacle, find_replication_obstacle(migration.source, migration.target));
    if (obstacle.empty()) {
        KEEL_TRY(const bool is_at_risk,
                 would_restart_empty_target(migration.source.first().node, migration.target.first().node));
        KEEL_TRY(const bool omits_updates, may_omit_vector_updates(migration.source));
        if (!(is_at_risk || omits_updates) || options.method == Method::replication) return Method::replication;
        print_note(fmt::format("Replication is not used, because {}.",
                               is_at_risk ? "the source has no persistence, and its restart would empty the target"
                                          : "Redis does not replicate a VADD that updates an element"));
        return Method::scan;
    }
    if (options.method == Method::replication) return Error{"replication is not possible, because " + obstacle};
    print_note(fmt::format("Replication is not used, because {}.", obstacle));
    return Method::scan;
}

}  // namespace

Result<Migration> Migration::inspect(const Options& options) { return read_migration(options, false); }

Result<Migration> Migration::open(const Options& options) {
    KEEL_TRY(Migration migration, read_migration(options, true));
    if (migration.is_fenced() || !is_replica_of(migration.source, migration.target)) return migration;
    KEEL_TRY(const bool is_exchanged, is_marked_as_target(migration.source.first().node));
    if (!is_exchanged) return migration;
    return Error{"the source is itself an unfinished copy of the target. Check the order of SOURCE and TARGET"};
}

std::optional<Method> Migration::current_method() {
    if (is_replica_of(target, source)) return Method::replication;
    return claim && names_source(*claim, source) ? std::optional{Method::scan} : std::nullopt;
}

std::string Migration::target_id() {
    return claim && current_method() == Method::scan ? claim->switch_id : target.endpoint().name();
}

bool Migration::is_finished() {
    if (claim || target.first().info.text("role") != "master") return false;
    return fence_stage == FenceStage::committed || is_replica_of(source, target);
}

// By scan, only the snapshot of one shard has the claim, which would make the switch unfinished. Replication IDs are
// evidence only until the next restart of either side, or until Redis frees its backlog.
Status Migration::check_target_kept_switched_data() {
    if (fence_stage != FenceStage::committed || is_replica_of(source, target)) return {};
    const client::InfoFields& from = source.first().info;
    for (Shard& to : target.shards()) {
        KEEL_TRY(const bool was_promoted, has_run_replicaof(to.node));
        KEEL_TRY(const bool needs_snapshots, relies_on_snapshots(to.node));
        if (was_promoted || !needs_snapshots || to.info.text("rdb_last_load_keys_loaded") == "0") continue;
        const bool is_behind =
            to.info.text("master_replid2") == from.text("master_replid") &&
            integer_field(to.info, "second_repl_offset") <= integer_field(from, "master_repl_offset");
        return Error{fmt::format(
            "the source has been switched, but {} {}. Run keel-migrate verify before you direct clients to it, make "
            "the source a replica or move back. If the target lacks writes, and no client has written to it, set "
            "min-replicas-to-write of the source to its last six digits, and repeat switch with --replace. If clients "
            "have written, copy the missing keys yourself",
            to.node.name(),
            is_behind ? "seems to have restarted from a snapshot that precedes the switch"
                      : "has restarted, possibly before it had saved the switched data")};
    }
    return {};
}

Result<Method> Migration::plan(const Options& options) {
    KEEL_TRY(check_primary(source));
    KEEL_TRY(const std::optional<Claim> source_claim, read_claim(source));
    if (source_claim)
        return Error{
            fmt::format("the source is itself an unfinished copy of {}. Finish that migration, or delete its key {}",
                        source_claim->source, kClaimKey)};
    KEEL_TRY(check_databases(source, target));
    KEEL_TRY(check_no_backing_store(source));
    KEEL_TRY(check_no_backing_store(target));
    KEEL_TRY(check_no_sites(source));
    KEEL_TRY(check_no_sites(target));
    KEEL_TRY(const Method method, choose_method(*this, options));
    if (method == Method::replication) {
        KEEL_TRY(current_method() ? check_source_not_emptied(source, target, options.replace) : Status{});
        accepts_emptied_source = options.replace;
        return method;
    }
    const bool is_guarded = current_method().has_value() && !options.replace;
    // A crash of the target can bring back the claim of a finished switch.
    if (is_guarded && (fence_stage == FenceStage::committed || claim->has_unfenced_switch)) {
        KEEL_TRY(check_unused_since(target, claim->baseline));
    }
    KEEL_TRY(baseline,
             is_guarded ? check_target_is_only_a_copy(source, target, claim->baseline) : read_baseline(source, target));
    return method;
}

Status Migration::begin(Method method) {
    const bool is_under_way = current_method().has_value();
    KEEL_TRY(disconnect_other_runs(target));
    if (method == Method::scan && is_under_way) {
        KEEL_TRY(const std::optional<Claim> current, read_claim(target));
        if (!current) return Error{"another run has just finished the switch"};
    }
    if (method == Method::replication) {
        KEEL_TRY(extend_keep_data_time(target.first().node));
        if (!is_under_way) {
            KEEL_TRY(start_replication(target, source));
        } else if (accepts_emptied_source) {
            KEEL_TRY(give_up_kept_data(target.first().node));
        }
    }
    // On the way back, the target still has the fence of the first switch.
    KEEL_TRY(const std::optional<FenceStage> target_stage, read_fence_stage(target));
    if (target_stage.value_or(FenceStage::open) != FenceStage::open) {
        KEEL_TRY(Fence fence, Fence::connect(target));
        KEEL_TRY(fence.lift());
        if (method == Method::scan)
            print_warning("the target accepts writes again. Keep its clients away until the switch");
    }
    if (method == Method::replication) return {};
    if (target.kind() == Deployment::Kind::single) {
        KEEL_TRY(complete_manual_promotion(target, source));
    }
    KEEL_TRY(write_claim(target, source.endpoint(), baseline));
    if (!is_under_way) {
        KEEL_TRY(record_notifications(target, false));  // the claim may have been that of another source
    }
    return disconnect_other_runs(target);  // a `sync` may have reconnected while the claim was still its own
}

Status Migration::renew_baseline() {
    KEEL_TRY(baseline, check_target_is_only_a_copy(source, target, claim->baseline));
    return record_baseline(target, baseline);
}

Status Migration::restore_notifications() {
    KEEL_TRY(const std::optional<Claim> current, read_claim(target));
    if (!current || !current->is_own || !current->has_enabled_notifications) return {};
    disable_notifications(source);
    return record_notifications(target, false);
}

void restore_notifications_or_warn(const Options& options) {
    Result<Migration> migration = Migration::open(options);
    if (migration && migration->restore_notifications()) return;
    print_warning(
        "notify-keyspace-events may still be enabled on the source. The next sync, switch or cancel resets it");
}

}  // namespace keel::migrate
