// SPDX-License-Identifier: BSD-3-Clause
//
// The process and its log.
#pragma once

#include <array>
#include <cstdint>
#include <string>

namespace keel {

// Bits of shutdown-on-sigint and shutdown-on-sigterm; none: save if there are save points.
enum ShutdownFlag : std::uint8_t {
    kShutdownSave = 1,
    kShutdownNosave = 2,
    kShutdownNow = 4,
    kShutdownForce = 8,
    kShutdownSafe = 16,
    kShutdownFailover = 32,
};

struct Process {
    bool daemonize = false;
    enum class Supervised : std::uint8_t { no, upstart, systemd, automatic } supervised = Supervised::no;
    std::string pid_file;
    std::string directory;            // absolute: the working directory of the process
    std::string encryption_key_file;  // empty: new data files are not encrypted
    std::int32_t databases = 16;
    std::int32_t hz = 10;  // periodic work, times a second
    bool dynamic_hz = true;
    bool always_show_logo = false;
    bool set_title = true;
    std::string title_template = "{title} {listen-addr} {server-mode}";
    std::string collate;            // locale of string comparison; empty: from the environment
    std::string availability_zone;  // told to clients in INFO and HELLO
    std::int32_t shutdown_timeout_s = 10;
    std::uint8_t shutdown_on_sigint = 0;   // ShutdownFlag bits
    std::uint8_t shutdown_on_sigterm = 0;  // ShutdownFlag bits
    enum class OomScore : std::uint8_t { no, relative, absolute } oom_score_adjust = OomScore::no;
    std::array<std::int32_t, 3> oom_score_values{0, 200, 800};  // primary, replica, child
    bool disable_thp = true;                                    // transparent huge pages
    std::string server_cpus, background_cpus, aof_rewrite_cpus, snapshot_cpus;
    std::string ignored_warnings;
    bool import_mode = false;  // data is being copied in: nothing expires by itself
    bool active_rehashing = true;
    std::string hash_seed;  // empty: a random hash secret
    bool keeps_key_digests = false;
};

struct Logging {
    enum class Level : std::uint8_t { debug, verbose, notice, warning, nothing } level = Level::notice;
    std::string file;  // empty: standard output
    enum class Format : std::uint8_t { legacy, logfmt, json } format = Format::legacy;
    enum class Timestamp : std::uint8_t { legacy, iso8601, milliseconds } timestamp = Timestamp::legacy;
    bool syslog = false;
    std::string syslog_ident = "redis";
    enum class Facility : std::uint8_t {
        user,
        local0,
        local1,
        local2,
        local3,
        local4,
        local5,
        local6,
        local7
    } syslog_facility = Facility::local0;
    bool crash_log = true;
    bool crash_memcheck = true;
    bool hide_user_data = false;
};

}  // namespace keel
