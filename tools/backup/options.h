// SPDX-License-Identifier: BSD-3-Clause
//
// The command line of keel-backup, and its configuration file, which has the same options without their dashes.
// The command line takes precedence. Options in the file that belong to other commands are skipped.
#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/backup/archive/command_names.h"
#include "tools/backup/archive/target.h"
#include "tools/backup/run/retention_policy.h"
#include "tools/backup/store/object_store.h"
#include "tools/client/address.h"
#include "tools/client/connection_options.h"

namespace keel::backup {

enum class Action : std::uint8_t { run, prune, list, restore, verify, status, history, help, version };

struct Options {
    Action action = Action::help;
    StoreOptions store;
    std::string key_file;
    std::string spool_directory;
    client::ConnectionOptions connection;

    // run
    std::vector<client::Address> servers;
    std::vector<client::Address> sentinels;
    std::vector<client::Address> cluster_nodes;
    std::string primary_name;
    std::string sentinel_user;
    std::optional<std::string> sentinel_password;
    std::int64_t interval_ms = 5000;
    std::int64_t base_interval_ms = 86'400'000;
    std::uint64_t spool_bytes = 1U << 30U;
    bool accept_new_source = false;

    // run and prune
    RetentionOptions retention;
    std::string keep_text;  // as it was given
    bool dry_run = false;   // also for restore

    // restore
    Target target;
    std::string directory;
    std::optional<client::Address> into;
    std::optional<std::int64_t> database;
    std::optional<std::string> pattern;
    bool replace = false;
    std::string server_program;
    std::string rdb_file;
    std::optional<std::int64_t> to_database;
    std::optional<std::uint64_t> memory_bytes;  // of the temporary server
    CommandNames command_names;                 // also for the other commands
    std::string note;                           // on how an option was read

    // history, which also has `database`
    std::optional<std::string> key;
    std::optional<UnixMs> since;
    std::int64_t max_events = 100;

    bool load = false;                  // verify
    std::int64_t max_age_ms = 120'000;  // status

    // For requests that are repeated every second, so that an unreachable server does not delay finding its successor.
    [[nodiscard]] client::ConnectionOptions polling_connection() const {
        client::ConnectionOptions polling = connection;
        polling.timeout_s = std::min(polling.timeout_s, 3.0);
        return polling;
    }
};

[[nodiscard]] std::string usage_text();
[[nodiscard]] Result<Options> parse_options(std::span<const std::string> arguments);

}  // namespace keel::backup
