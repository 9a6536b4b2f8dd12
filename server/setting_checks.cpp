// SPDX-License-Identifier: BSD-3-Clause
#include "server/setting_checks.h"

#include <fmt/core.h>

#include <filesystem>

#include "conf/compared_values.h"
#include "conf/memory_sizes.h"
#include "conf/settings/acl.h"
#include "conf/settings/aof.h"
#include "conf/settings/cluster.h"
#include "conf/settings/namespaces.h"
#include "conf/settings/network.h"
#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/snapshot.h"
#include "conf/settings/tls.h"
#include "datatypes/array/compatibility.h"
#include "datatypes/core/newest_part.h"
#include "persistence/aof/folder.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "server/cluster/cluster_settings.h"
#include "server/memory/overflow_watch.h"
#include "server/namespaces/namespace_settings.h"
#include "server/process/start_checks.h"
#include "server/replication/group_settings.h"
#include "server/server.h"
#include "server/storage/data_files.h"
#include "server/storage/file_encryption.h"
#include "server/stores/backing_stores.h"
#include "server/tier/tier.h"

namespace keel {

namespace {

Error missing_after_restart(Bytes path) {
    return Error{
        fmt::format("a restart would not find {}, because the file has not moved with `dir` or `dbfilename`. Set "
                    "them back, or stop the server, move its files and edit the configuration file",
                    path)};
}

// It may have been reached through a symbolic link, or have moved with its directory.
bool is_found_at(const std::string& open, const std::string& configured) {
    std::error_code error;
    if (open == configured || std::filesystem::equivalent(open, configured, error)) return true;
    return !std::filesystem::exists(open, error) && std::filesystem::exists(configured, error);
}

// Open files stay where they are when `dir` or `dbfilename` changes.
Status check_open_files(const Server& server) {
    const SettingsView& settings = server.settings;
    const std::string& directory = settings.process.directory;
    if (const aof::Folder* const open = server.append_log.figures().open_folder;
        open != nullptr && settings.aof.enabled) {
        const aof::Folder configured{data_files(), directory, settings.aof.directory, settings.aof.file};
        if (!is_found_at(open->path(), configured.path())) return missing_after_restart(configured.manifest_path());
    }
    const std::string voter_file = join_path(directory, settings.snapshot.file + ".voter");
    const bool has_moved =
        server.replicator.node().voters().active() && !is_found_at(server.replicator.voter_file(), voter_file);
    return has_moved ? missing_after_restart(voter_file) : Status{};
}

Status check_relative_paths(const Server& server) {
    const SettingsView& settings = server.settings;
    if (settings.process.directory == server.facts.data_directory) return {};
    const Tls& tls = settings.tls;
    std::vector<std::string> paths{settings.acl.file, settings.latency.tracing.otlp_ca_cert_file};
    // A start creates these, but not their directories.
    for (const std::string& created : {settings.logging.file, settings.acl.audit_file, settings.network.unix_socket})
        paths.push_back(std::filesystem::path{created}.parent_path());
    if (server.cluster) paths.push_back(settings.cluster.config_file);
    if (tls.port != 0 || settings.replication.tls_relay_port != 0 || tls.replication || tls.cluster || tls.metrics) {
        paths.insert(paths.end(), {tls.cert_file, tls.key_file, tls.client_cert_file, tls.client_key_file,
                                   tls.ca_cert_file, tls.ca_cert_dir, tls.dh_params_file});
    }
    for (const std::string& path : paths) {
        if (!path.empty() && !path.starts_with('/') && !server.config.machine().exists(path))
            return missing_after_restart(path);
    }
    return {};
}

void add_consistency_warnings(const Server& server, std::vector<std::string>& warnings) {
    const Replication& settings = server.settings.replication;
    for (const auto& [user, level] : settings.user_levels) {
        if (server.users.find(user) != nullptr) continue;
        warnings.push_back(fmt::format("`consistency-user` names the user {}, which does not exist. Check the spelling",
                                       quoted(user_data(user))));
    }
    const bool needs_voters = settings.lease_reads || settings.election_timeout_ms != 0 || !settings.group_name.empty();
    if (needs_voters && settings.consistency_voters == 0) {
        warnings.emplace_back(
            "`consistency-lease-reads`, `consistency-election-timeout` and `consistency-group-name` have no effect "
            "without `consistency-voters`");
    }
    if (settings.sentinel_port != 0 && settings.consistency_voters == 0)
        warnings.emplace_back(
            "`consistency-sentinel-port` names no primary without `consistency-peers` or `consistency-voters`");
    if (settings.relay_port != 0 && server.settings.tls.replication) {
        warnings.emplace_back(
            "The clients of `primary-port` are relayed in clear text, although `tls-replication` is set. Use "
            "`tls-primary-port` instead");
    }
    for (const NamespaceSettings& space : server.settings.namespaces.all) {
        if (const Status provided = check_namespace_level(server.settings, space); !provided)
            warnings.push_back(
                fmt::format("{}. As a primary, this server may refuse its requests", provided.error().text()));
        // With a feed, it refuses a flush.
        if (space.level != ConsistencyLevel::eventual && !space.survives_flush && !space.has_feed()) {
            warnings.push_back(
                fmt::format("Namespace '{}' has consistency {}, but FLUSHDB and FLUSHALL delete its keys, and clients "
                            "send those to clear a cache. Add the option `flush no`",
                            space.name, level_name(space.level)));
        }
    }
}

void add_user_limit_warnings(const Server& server, std::vector<std::string>& warnings) {
    const std::string& of_replicas = server.settings.replication.primary_user;
    for (const auto& [user, limit] : server.settings.clients.user_limits) {
        if (server.users.find(user) == nullptr) {
            warnings.push_back(fmt::format("`user-limit` names the user {}, which does not exist. Check the spelling",
                                           quoted(user_data(user))));
        } else if ((limit.has_ceiling() || limit.connections != 0) && (user == "default" || user == of_replicas)) {
            warnings.push_back(
                fmt::format("`user-limit` restricts the user {}. Replicas, Sentinels and monitoring that log in as "
                            "that user can be delayed or refused. Give them another user",
                            quoted(user_data(user))));
        }
    }
}

}  // namespace

Status validate(const SettingsView& settings) {
    KEEL_TRY(refuse_unsafe(settings));
    KEEL_TRY(check_memory_limit(settings.memory, settings.replication.backlog_bytes));
    KEEL_TRY(check_cluster_settings(settings));
    KEEL_TRY(check_group_settings(settings));
    KEEL_TRY(compared::check_allowed_names(settings));
    KEEL_TRY(Tier::check_settings(settings));
    KEEL_TRY(BackingStores::check_settings(settings));
    return check_namespace_settings(settings);
}

Status check_addresses(const SettingsView& settings) {
    const bool has_tcp = !settings.network.bind.empty() && (settings.network.port != 0 || settings.tls.port != 0);
    if (has_tcp || !settings.network.unix_socket.empty()) return {};
    return Error{"Configured to not listen anywhere, exiting."};
}

Status check_restart(const Server& server) {
    if (!check_addresses(server.settings))
        return Error{"a restart would fail without an address to listen on. Set `port` and `bind` first"};
    KEEL_TRY(server.file_encryption->check_restart());
    KEEL_TRY(check_open_files(server));
    return check_relative_paths(server);
}

std::vector<std::string> setting_warnings(const Server& server) {
    std::vector<std::string> warnings;
    add_consistency_warnings(server, warnings);
    add_user_limit_warnings(server, warnings);
    if (auto warning = overflow_warning(server.settings.memory, server.settings.process))
        warnings.push_back(*std::move(warning));
    if (ArrayPart::any() && !array::is_supported_by(server.settings.snapshot.compatible_with)) {
        warnings.emplace_back(
            "The data set has arrays, so snapshots will fail with this value of 'rdb-compatible-with'. Delete the "
            "arrays, or set it to 'oldest' or 'redis-8.8'");
    }
    return warnings;
}

}  // namespace keel
