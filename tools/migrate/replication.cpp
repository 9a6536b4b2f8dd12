// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/replication.h"

#include <fmt/core.h>

#include "protocol/base/number.h"
#include "replication/peer_restart.h"
#include "tools/migrate/command_statistics.h"
#include "tools/migrate/console.h"

namespace keel::migrate {

namespace {

constexpr Bytes kUnsavedPromotion = "Remove any replicaof from its configuration before it restarts";

constexpr Bytes kKeepDataTime = "replica-keep-data-time";

// Nothing if the server lacks the setting.
Result<std::optional<std::int64_t>> read_keep_data_time(Node& node) {
    KEEL_TRY(const std::optional<std::string> text, node.setting(kKeepDataTime));
    return parse_integer(text.value_or(""));
}

// Nothing unless a migration has extended the time.
Result<std::optional<std::string>> read_own_keep_data_time(Node& node) {
    KEEL_TRY(const std::optional<std::int64_t> time_s, read_keep_data_time(node));
    return repl::unmarked_keep_data_time(time_s.value_or(0)).transform([](std::int32_t own_s) {
        return std::to_string(own_s);
    });
}

Status report_lost_data(const Node& source, Deployment& target, Bytes event = "has restarted without its data") {
    KEEL_TRY(const std::uint64_t copied_keys, target.count_all_keys());
    return Error{
        fmt::format("{} {}, and the target has {}. To keep those, send the target "
                    "REPLICAOF NO ONE and CONFIG REWRITE now. To migrate what the source has instead, repeat the "
                    "command with --replace",
                    source.name(), event, counted(copied_keys, "key"))};
}

bool receives_stream_of(const client::InfoFields& replica, const client::InfoFields& primary) {
    return replica.text("master_link_status") == "up" && replica.text("master_replid") == primary.text("master_replid");
}

bool prepares_snapshot_for_replica(const client::InfoFields& primary) {
    return std::ranges::any_of(replica_lines(primary), [](const auto& line) { return line.text("state") != "online"; });
}

Error link_failure(Node& source, Node& target, Bytes cause) {
    return Error{
        fmt::format("{} does not replicate from {}: {}. Correct that, or send it REPLICAOF NO ONE and use "
                    "--method scan",
                    target.name(), source.address().text(), cause.empty() ? "see its log for the cause" : cause)};
}

bool has_other_login(const Deployment& primary, const Deployment& replica) {
    const client::ConnectionOptions& own = replica.endpoint().connection;
    const client::ConnectionOptions& passed_on = primary.endpoint().connection;
    return passed_on.password && (passed_on.password != own.password || passed_on.user != own.user);
}

// The arguments are invalid, so a server that allows the command only complains about them.
Result<bool> probe_psync(Node& node) {
    KEEL_TRY(const ReplyValue reply, node.ask({"PSYNC", "?", "probe"}));
    return reply.text.contains("not an integer");
}

}  // namespace

Result<bool> has_persistence(Node& node) {
    KEEL_TRY(const std::optional<std::string> append_only, node.setting("appendonly"));
    KEEL_TRY(const std::optional<std::string> save_points, node.setting("save"));
    return append_only == "yes" || !save_points.value_or("").empty();
}

// A replica cannot store a claim. Instead, the failed PSYNC of the probe stays in the source's statistics until it
// restarts. The uptimes rule out most links that were set up by hand, and most uses of CONFIG RESETSTAT.
Status check_source_not_emptied(Deployment& source, Deployment& target, bool is_accepted) {
    Node& node = source.first().node;
    const client::InfoFields& info = source.first().info;
    if (is_accepted) {
        KEEL_TRY(probe_psync(node));
        return {};
    }
    KEEL_TRY(CommandStatistics statistics, read_command_statistics(node));
    const bool is_younger =
        integer_field(info, "uptime_in_seconds") < integer_field(target.first().info, "uptime_in_seconds");
    if (statistics["psync"].failed > 0 || !is_younger || info.text("loading") == "1") return {};
    KEEL_TRY(const std::uint64_t keys, source.count_all_keys());
    const bool began_empty = info.text("aof_enabled") == "0" && info.text("rdb_last_load_keys_loaded") == "0";
    if (keys > 0 && !began_empty) return {};
    return report_lost_data(node, target);
}

Result<bool> may_omit_vector_updates(Deployment& source) {
    if (source.first().info.values.contains("keel_version")) return false;
    KEEL_TRY(const CommandStatistics statistics, read_command_statistics(source.first().node));
    return statistics.contains("vadd");
}

Result<bool> would_restart_empty_target(Node& source, Node& target) {
    KEEL_TRY(const std::optional<std::int64_t> time_s, read_keep_data_time(target));
    if (time_s) return false;
    KEEL_TRY(const bool source_persists, has_persistence(source));
    return !source_persists;
}

Status extend_keep_data_time(Node& target) {
    KEEL_TRY(const std::optional<std::int64_t> time_s, read_keep_data_time(target));
    if (!time_s || *time_s >= repl::kLongKeepDataS) return {};
    KEEL_TRY(
        target.call({"CONFIG", "SET", std::string{kKeepDataTime}, std::to_string(*time_s + repl::kKeepDataMarkS)}));
    KEEL_TRY(target.ask({"CONFIG", "REWRITE"}));  // start_replication() and promote() warn if that is not possible
    return {};
}

Result<bool> is_marked_as_target(Node& node) {
    KEEL_TRY(const std::optional<std::string> own_time, read_own_keep_data_time(node));
    return own_time.has_value();
}

// A replica keeps only data that came from its current primary. In the transaction, no client can write to it.
Status give_up_kept_data(Node& node) {
    KEEL_TRY(const std::optional<std::int64_t> time_s, read_keep_data_time(node));
    KEEL_TRY(const client::InfoFields link, node.info("replication"));
    if (!time_s || link.text("master_link_status") != "down" || link.text("master_sync_in_progress") == "1") return {};
    KEEL_TRY(node.call({"MULTI"}));
    KEEL_TRY(node.call({"REPLICAOF", "NO", "ONE"}));
    KEEL_TRY(node.call({"REPLICAOF", link.text("master_host"), link.text("master_port")}));
    // The promotion has reset and saved both settings.
    KEEL_TRY(node.call({"CONFIG", "SET", std::string{kKeepDataTime}, std::to_string(*time_s)}));
    KEEL_TRY(node.call({"EXEC"}));
    return save_configuration(node, "After a restart it would be a primary again");
}

Result<std::string> find_replication_obstacle(Deployment& source, Deployment& target) {
    // Sentinels and voters would undo the change of roles, and cluster nodes refuse REPLICAOF.
    for (const Deployment* const side : {&source, &target}) {
        if (side->kind() != Deployment::Kind::single)
            return fmt::format("the {} is not a single server", side->endpoint().role);
    }
    if (source.first().node.is_loopback() != target.first().node.is_loopback())
        return std::string{"one URL has a loopback address, which the other server cannot reach"};
    KEEL_TRY(const bool allows_psync, probe_psync(source.first().node));
    if (!allows_psync) return std::string{"the source refuses PSYNC"};
    KEEL_TRY(const ReplyValue replicaof, target.first().node.ask({"REPLICAOF", "probe", "probe"}));
    if (!replicaof.text.contains("port") && !replicaof.text.contains("not an integer"))
        return std::string{"the target refuses REPLICAOF"};
    KEEL_TRY(const std::optional<std::string> read_only, target.first().node.setting("replica-read-only"));
    if (!read_only) return std::string{"the target refuses CONFIG"};
    if (source.endpoint().connection.tls && !target.endpoint().connection.tls)
        return std::string{"only the source uses TLS"};
    KEEL_TRY(const std::optional<std::string> requires_tls, target.first().node.setting("tls-replication"));
    if (requires_tls == "yes" && !source.endpoint().connection.tls)
        return std::string{"the target replicates with TLS, and the URL of the source has none"};
    return std::string{};
}

bool is_replica_of(Deployment& replica, Deployment& primary) {
    const client::InfoFields& info = replica.first().info;
    const client::Address& address = primary.first().node.address();
    if (info.text("role") == "master") return false;
    if (primary.first().info.text("role") == "master" && receives_stream_of(info, primary.first().info)) return true;
    return info.text("master_host") == address.host && integer_field(info, "master_port") == address.port;
}

Status start_replication(Deployment& replica, Deployment& primary) {
    Node& node = replica.first().node;
    const client::ConnectionOptions& login = primary.endpoint().connection;
    client::Command configure{"CONFIG",     "SET",      "masterauth",        login.password.value_or(""),
                              "masteruser", login.user, "replica-read-only", "yes"};
    KEEL_TRY(const std::optional<std::string> uses_tls, node.setting("tls-replication"));
    if (login.tls != (uses_tls == "yes"))
        configure.insert(configure.end(), {"tls-replication", login.tls ? "yes" : "no"});
    KEEL_TRY(const std::optional<std::string> own_password, node.setting("masterauth"));
    if (!own_password.value_or("").empty() && own_password != login.password)
        print_warning(
            fmt::format("masterauth and masteruser of {} are overwritten. If it needs them later, set them "
                        "again after the switch",
                        node.name()));
    KEEL_TRY(node.call(configure));
    const client::Address& address = primary.first().node.address();
    KEEL_TRY(node.call({"REPLICAOF", address.host, std::to_string(address.port)}));
    return save_configuration(node, "After a restart it would be a primary again");
}

// The commands leave in one packet. Otherwise a restart could make it a replica again, and discard its new writes.
Status promote(Deployment& replica, const Deployment& primary) {
    Node& node = replica.first().node;
    const bool forgets = has_other_login(primary, replica);
    KEEL_TRY(const std::optional<std::string> own_time, read_own_keep_data_time(node));
    node.queue({"REPLICAOF", "NO", "ONE"});
    if (own_time) node.queue({"CONFIG", "SET", kKeepDataTime, *own_time});
    if (forgets) node.queue({"CONFIG", "SET", "masterauth", "", "masteruser", ""});
    node.queue({"CONFIG", "REWRITE"});
    KEEL_TRY(const ReplyValue promoted, node.receive());
    if (own_time) {
        KEEL_TRY(const ReplyValue restored, node.receive());
        if (restored.is_error()) print_warning(node.refusal("to restore replica-keep-data-time", restored).text());
    }
    if (forgets) {
        KEEL_TRY(const ReplyValue forgotten, node.receive());
        if (forgotten.is_error()) print_warning(node.refusal("to clear masterauth", forgotten).text());
    }
    KEEL_TRY(const ReplyValue saved, node.receive());
    if (promoted.is_error()) return node.refusal("REPLICAOF NO ONE", promoted);
    warn_if_unsaved(node, saved, kUnsavedPromotion);
    return {};
}

Result<bool> has_run_replicaof(Node& node) {
    KEEL_TRY(CommandStatistics statistics, read_command_statistics(node));
    const auto has_succeeded = [&](const char* name) { return statistics[name].total > statistics[name].failed; };
    return has_succeeded("replicaof") || has_succeeded("slaveof");
}

Status complete_manual_promotion(Deployment& target, const Deployment& source) {
    Node& node = target.first().node;
    KEEL_TRY(const std::optional<std::string> own_time, read_own_keep_data_time(node));
    if (own_time) {
        KEEL_TRY(node.call({"CONFIG", "SET", std::string{kKeepDataTime}, *own_time}));
    }
    KEEL_TRY(const bool was_promoted, has_run_replicaof(node));
    if (!was_promoted) return {};
    KEEL_TRY(const std::optional<std::string> password, node.setting("masterauth"));
    if (has_other_login(source, target) && password == source.endpoint().connection.password) {
        KEEL_TRY(node.call({"CONFIG", "SET", "masterauth", "", "masteruser", ""}));
    }
    return save_configuration(node, kUnsavedPromotion);
}

Result<LinkState> read_link_state(Node& source, Node& target) {
    KEEL_TRY(const client::InfoFields primary, source.info("replication"));
    KEEL_TRY(const client::InfoFields replica, target.info("replication"));
    const std::int64_t lag = integer_field(primary, "master_repl_offset") - integer_field(replica, "slave_repl_offset");
    return LinkState{receives_stream_of(replica, primary), std::max<std::int64_t>(lag, 0)};
}

Result<bool> await_contact(Node& primary, Node& replica) {
    constexpr std::int64_t kPatienceMs = 3000;
    for (const std::int64_t deadline_ms = steady_ms() + kPatienceMs; steady_ms() < deadline_ms;) {
        KEEL_TRY(const client::InfoFields sender, primary.info("replication"));
        KEEL_TRY(const client::InfoFields receiver, replica.info("replication"));
        if (receives_stream_of(receiver, sender) || receiver.text("master_sync_in_progress") == "1" ||
            prepares_snapshot_for_replica(sender))
            return true;
        KEEL_TRY(sleep_ms(10));
    }
    return false;
}

Status await_link(Deployment& source, Deployment& target) {
    constexpr std::int64_t kMaxFullSyncs = 3;  // each one forks the source
    KEEL_TRY(const std::int64_t earlier_syncs, source.sum("stats", "sync_full"));
    Node& from = source.first().node;
    Node& to = target.first().node;
    const auto patience_ms = static_cast<std::int64_t>(target.endpoint().connection.timeout_s * 1000);
    for (std::int64_t deadline_ms = steady_ms() + patience_ms;;) {
        KEEL_TRY(const client::InfoFields primary, from.info("replication"));
        KEEL_TRY(const client::InfoFields replica, to.info("replication"));
        if (replica.text("role") == "master") return temporary_error(to.name() + " is no longer a replica");
        if (receives_stream_of(replica, primary)) return {};
        if (replica.text("master_link_error").contains("restarted without data")) return report_lost_data(from, target);
        if (replica.text("master_link_error").contains("restarted from older data"))
            return report_lost_data(
                from, target,
                fmt::format("has restarted from an older snapshot, unless the link was down for longer than its "
                            "repl-backlog-ttl. It has been running for {} s",
                            source.first().info.text("uptime_in_seconds")));
        const bool is_receiving = replica.text("master_sync_in_progress") == "1";
        if (is_receiving || prepares_snapshot_for_replica(primary)) deadline_ms = steady_ms() + patience_ms;
        if (steady_ms() > deadline_ms) return link_failure(from, to, replica.text("master_link_error"));
        KEEL_TRY(const std::int64_t syncs, source.sum("stats", "sync_full"));
        if (syncs > earlier_syncs + kMaxFullSyncs)
            return link_failure(from, to,
                                "the full resynchronization keeps failing. Check the logs of both servers, the "
                                "target's disk, and the source's client-output-buffer-limit for replicas");
        const auto received = static_cast<std::uint64_t>(integer_field(replica, "master_sync_read_bytes"));
        const std::int64_t total = integer_field(replica, "master_sync_total_bytes");  // unknown if diskless
        if (is_receiving && total > 0)
            print_progress("Receiving the snapshot's bytes", received, static_cast<std::uint64_t>(total));
        else
            print_status(is_receiving && received > 0 ? "Receiving the snapshot: " + human_bytes(received)
                                                      : "Waiting for the source's snapshot");
        KEEL_TRY(sleep_ms(50));
    }
}

Status await_offset(Node& source, Node& target, const std::function<Status()>& keep_waiting) {
    KEEL_TRY(const client::InfoFields primary, source.info("replication"));
    while (true) {
        KEEL_TRY(const client::InfoFields replica, target.info("replication"));
        if (!receives_stream_of(replica, primary))
            return temporary_error(fmt::format("the replication link of {} is down", target.name()));
        if (integer_field(replica, "slave_repl_offset") >= integer_field(primary, "master_repl_offset")) return {};
        KEEL_TRY(keep_waiting());
        KEEL_TRY(sleep_ms(1));
    }
}

}  // namespace keel::migrate
