// SPDX-License-Identifier: BSD-3-Clause
//
// The `sentinel ...` lines of sentinel.conf: the operator's settings and the state that a Sentinel saves. Redis 7 and Valkey can
// read the file.
//
//     sentinel monitor group 10.0.0.1 6379 2           <- a setting; a failover changes the address
//     sentinel down-after-milliseconds group 1000
//     sentinel known-replica group 10.0.0.2 6379       <- state
//     # keel history group 5d0c...                     <- the group's replication ids, as a comment that Redis ignores
//
// Lines may come in any order.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/result.h"
#include "sentinel/group.h"

namespace keel::sentinel {

struct GroupSetup : SavedGroup {
    std::string name;
    bool is_monitored = false;  // its `monitor` line has come
    bool is_included = false;   // from an included file
    std::string first_line;     // that named it, and where that stands
    std::string place;

    GroupSettings settings;
    std::string user;  // for servers
    std::string password;
    std::string notification_script;
    std::string reconfig_script;
    std::map<std::string, std::string> renamed;  // commands, by their usual name in upper case
    std::set<std::string> said;                  // settings that are written even where they are the default
};

struct Setup {
    std::string id;
    std::uint64_t epoch = 0;
    std::string announce_host;
    std::int32_t announce_port = 0;
    std::string user;  // for other Sentinels
    std::string password;
    bool resolves_names = false;
    bool announces_names = false;
    bool denies_scripts = true;  // SENTINEL SET changes no script
    std::set<std::string> said;
    std::vector<std::unique_ptr<GroupSetup>> groups;

    // Reads the arguments after `sentinel`. finish() uses `line` and `place` in errors. The main file, which Sentinel rewrites,
    // overrides an included file's `monitor` line.
    Status read(std::span<const std::string> words, const std::string& line, const std::string& place,
                bool is_included = false);
    // Reads the `# keel history` lines of a whole file.
    void read_histories(Bytes text);
    // Whether it is complete. The error names file, line and reason.
    Status finish(Bytes product) const;
    [[nodiscard]] std::vector<std::string> lines() const;
    // `text` with the present histories at its end.
    [[nodiscard]] std::string with_histories(Bytes text) const;

    [[nodiscard]] GroupSetup* find(const std::string& name) const;
    // Creates the group if necessary.
    GroupSetup& group(const std::string& name);

  private:
    Status read_group(Bytes what, GroupSetup& group, std::span<const std::string> values, bool is_included);
    Status read_known(Bytes what, GroupSetup& group, std::span<const std::string> values, bool is_included);
    static Status read_monitor(GroupSetup& group, std::span<const std::string> values, bool is_included);
    Status read_own(Bytes what, const std::string& value);
};

// An address, not a name.
[[nodiscard]] bool is_ip(const std::string& host);
// The name appears in messages whose fields are separated by spaces and commas.
[[nodiscard]] bool is_group_name(Bytes name);

}  // namespace keel::sentinel
