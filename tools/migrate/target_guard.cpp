// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/target_guard.h"

#include <fmt/core.h>

#include "replication/peer_restart.h"
#include "tools/migrate/command_statistics.h"
#include "tools/migrate/console.h"
#include "tools/migrate/key_walk.h"

namespace keel::migrate {

namespace {

// The beginnings of the names of the tool's own writes. The operator may also create search indexes, and move slots.
constexpr Bytes kOwnWrites =
    "restore unlink function| ft._ ft.alias ft.alter ft.config ft.create ft.dict ft.drop ft.syn migrate cluster| "
    "trimslots";

// What a replica also counts for them, and for expiry.
constexpr Bytes kReplicatedWrites = "del hdel hmset flush pexpireat hpexpireat";

Error would_delete(Bytes cause) {
    return Error{
        fmt::format("{}. To discard the target's data, repeat the command with --replace. To keep it, end the "
                    "migration by deleting the target's key {}",
                    cause, kClaimKey)};
}

Result<std::int64_t> count_client_writes(Node& node, Bytes ignored = {}) {
    KEEL_TRY(CommandStatistics statistics, read_command_statistics(node));
    std::int64_t& hmsets = statistics["hmset"].total;
    hmsets -= std::min(hmsets, statistics[kClaimWriteMarker].total);
    std::vector<std::string> names;
    for (const auto& [name, calls] : statistics) {
        if (!has_listed_prefix(name, kOwnWrites) && !has_listed_prefix(name, ignored)) names.push_back(name);
    }
    KEEL_TRY(const std::vector<CommandKind> kinds, read_command_kinds(node, names));
    if (!kinds.empty() && std::ranges::count(kinds, CommandKind::unknown) == std::ssize(kinds))
        return Error{fmt::format("{} refuses COMMAND INFO, without which the writes of its clients cannot be detected",
                                 node.name())};
    std::int64_t count = 0;
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (kinds[i] == CommandKind::write) count += statistics.at(names[i]).total;
    }
    return count;
}

// Replication and slot imports can be counted as commands too, so a failover or a slot migration begins a new term.
std::string term_of(Deployment& target, std::size_t shard) {
    const client::InfoFields& info = target.shards()[shard].info;
    if (target.kind() == Deployment::Kind::single) return info.text("run_id");
    return fmt::format("{}/{}/{}", info.text("run_id"), info.text("master_replid2"), target.count_slots(shard));
}

Status compare_client_writes(Deployment& target, const Baseline& before, const Baseline& now) {
    const client::InfoFields earlier{before.client_writes, " ", '='};
    const client::InfoFields current{now.client_writes, " ", '='};
    for (std::size_t shard = 0; shard < target.shards().size(); ++shard) {
        const std::string term = term_of(target, shard);
        std::int64_t count = integer_field(current, term);
        if (!earlier.values.contains(term) && target.kind() != Deployment::Kind::single) {
            if (before.client_writes.contains(target.shards()[shard].info.text("run_id"))) continue;
            KEEL_TRY(count, count_client_writes(target.shards()[shard].node, kReplicatedWrites));
        }
        // A restart and CONFIG RESETSTAT begin again at 0.
        if (count != 0 && count != integer_field(earlier, term))
            return would_delete(fmt::format(
                "clients have written to {} before the switch, and copying would undo their writes. Its INFO "
                "commandstats lists the commands, of which SORT, GEORADIUS, BITFIELD and GETEX count too",
                target.shards()[shard].node.name()));
    }
    return {};
}

Result<std::string> read_client_writes(Deployment& target) {
    std::string counts;
    for (std::size_t shard = 0; shard < target.shards().size(); ++shard) {
        KEEL_TRY(const std::int64_t count, count_client_writes(target.shards()[shard].node));
        counts += fmt::format("{}={} ", term_of(target, shard), count);
    }
    return counts;
}

Status check_source_kept_its_data(Deployment& source, Deployment& target, const Baseline& before) {
    const auto is_new = [&](const Shard& shard) { return !before.source_ids.contains(shard.info.text("run_id")); };
    if (std::ranges::none_of(source.shards(), is_new)) return {};
    std::vector<std::uint64_t> copied(source.shards().size());
    std::vector<std::uint64_t> lost(source.shards().size());
    const KeyVisitor count_lost_keys = [&](std::int64_t database, KeySpan keys) -> Status {
        KEEL_TRY(const Keys absent, find_absent_keys(source, database, keys));
        for (const std::string& key : keys) ++copied[source.shard_index(key)];
        for (const std::string& key : absent) ++lost[source.shard_index(key)];
        print_status("Checking that the source has kept its data");
        return {};
    };
    KEEL_TRY(walk_keys(target, count_lost_keys));
    for (std::size_t i = 0; i < copied.size(); ++i) {
        if (is_new(source.shards()[i]) && lost[i] > copied[i] / 2)
            return would_delete(fmt::format("after a restart or a failover, {} lacks {} of the {} that it has had",
                                            source.shards()[i].node.name(), lost[i], counted(copied[i], "key")));
    }
    // A value that went back cannot be told from a new write. A promoted replica has not been loaded from a snapshot.
    for (std::size_t i = 0; i < copied.size(); ++i) {
        const Shard& shard = source.shards()[i];
        const bool was_replica =
            source.kind() != Deployment::Kind::single && shard.info.text("total_net_repl_input_bytes") != "0";
        const bool has_joined = !shard.node_id.empty() && !before.source_ids.contains(shard.node_id);
        if (is_new(shard) && !was_replica && !has_joined && copied[i] > 0 &&
            repl::may_have_started_without_aof(shard.info.text("aof_enabled"), shard.info.text("aof_rewrites")))
            return would_delete(fmt::format(
                "{} has restarted, possibly without an AOF, so the target may have newer data", shard.node.name()));
    }
    return {};
}

}  // namespace

Result<Baseline> read_baseline(Deployment& source, Deployment& target) {
    Baseline baseline{.source_ids = source.process_ids() + source.node_ids()};
    KEEL_TRY(baseline.client_writes, read_client_writes(target));
    return baseline;
}

Status check_no_client_writes(Deployment& target, const Baseline& before) {
    Baseline now;
    KEEL_TRY(now.client_writes, read_client_writes(target));
    return compare_client_writes(target, before, now);
}

Status check_unused_since(Deployment& target, const Baseline& before) {
    KEEL_TRY(check_no_client_writes(target, before));
    const client::InfoFields earlier{before.client_writes, " ", '='};
    for (std::size_t shard = 0; shard < target.shards().size(); ++shard) {
        if (earlier.values.contains(term_of(target, shard))) continue;
        return Error{fmt::format(
            "{} has had a restart, a failover or a slot migration since the last switch, so it is unknown whether "
            "clients have written to it. keel-migrate verify lists the differences. If no client has written, repeat "
            "the command with --replace. Otherwise, delete the target's key {}, and copy the missing keys yourself",
            target.shards()[shard].node.name(), kClaimKey)};
    }
    return {};
}

Result<Baseline> check_target_is_only_a_copy(Deployment& source, Deployment& target, const Baseline& before) {
    KEEL_TRY(Baseline now, read_baseline(source, target));
    KEEL_TRY(compare_client_writes(target, before, now));
    KEEL_TRY(check_source_kept_its_data(source, target, before));
    return now;
}

}  // namespace keel::migrate
