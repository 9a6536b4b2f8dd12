// SPDX-License-Identifier: BSD-3-Clause
//
// Rows: the process, its log, access.
#include <algorithm>

#include "conf/checks.h"
#include "conf/compared_values.h"
#include "conf/parameters.h"
#include "conf/settings.h"
#include "conf/special_kinds.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto process = field<&Settings::process, Member>;
template <auto Member>
constexpr auto logging = field<&Settings::logging, Member>;
template <auto Member>
constexpr auto acl = field<&Settings::acl, Member>;

constexpr Named<Process::Supervised> kSupervised[] = {{"upstart", Process::Supervised::upstart},
                                                      {"systemd", Process::Supervised::systemd},
                                                      {"auto", Process::Supervised::automatic},
                                                      {"no", Process::Supervised::no}};

constexpr Named<std::uint8_t> kShutdownFlags[] = {{"default", 0},
                                                  {"save", kShutdownSave},
                                                  {"nosave", kShutdownNosave},
                                                  {"now", kShutdownNow},
                                                  {"force", kShutdownForce},
                                                  {"safe", kShutdownSafe},
                                                  {"failover", kShutdownFailover}};

// "relative" comes last: of two names of one value the first is shown, as the peers do.
constexpr Named<Process::OomScore> kOomScore[] = {{"no", Process::OomScore::no},
                                                  {"yes", Process::OomScore::relative},
                                                  {"relative", Process::OomScore::relative},
                                                  {"absolute", Process::OomScore::absolute}};

constexpr Named<Logging::Level> kLogLevels[] = {{"debug", Logging::Level::debug},
                                                {"verbose", Logging::Level::verbose},
                                                {"notice", Logging::Level::notice},
                                                {"warning", Logging::Level::warning},
                                                {"nothing", Logging::Level::nothing}};

constexpr Named<Logging::Format> kLogFormats[] = {
    {"legacy", Logging::Format::legacy}, {"logfmt", Logging::Format::logfmt}, {"json", Logging::Format::json}};

constexpr Named<Logging::Timestamp> kLogTimestamps[] = {{"legacy", Logging::Timestamp::legacy},
                                                        {"iso8601", Logging::Timestamp::iso8601},
                                                        {"milliseconds", Logging::Timestamp::milliseconds}};

constexpr Named<Logging::Facility> kFacilities[] = {
    {"user", Logging::Facility::user},     {"local0", Logging::Facility::local0},
    {"local1", Logging::Facility::local1}, {"local2", Logging::Facility::local2},
    {"local3", Logging::Facility::local3}, {"local4", Logging::Facility::local4},
    {"local5", Logging::Facility::local5}, {"local6", Logging::Facility::local6},
    {"local7", Logging::Facility::local7}};

constexpr Named<Protected> kProtected[] = {{"no", Protected::no}, {"yes", Protected::yes}, {"local", Protected::local}};

constexpr Named<bool> kPubsubDefault[] = {{"allchannels", true}, {"resetchannels", false}};

// As the peers do: any number is taken, and the nearest sensible one is kept.
void keep_hz_in_bounds(Settings& settings) { settings.process.hz = std::clamp(settings.process.hz, 1, 500); }

void add_process(Rows& rows) {
    rows.push_back(yes_no("daemonize", process<&Process::daemonize>, {kPublic, kLocal, kAtStartup},
                          "Detach from the terminal and run in the background."));
    rows.push_back(choice("supervised", process<&Process::supervised>, kSupervised, {kPublic, kLocal, kAtStartup},
                          "Service manager to notify when the server is ready. auto detects it from the environment."));
    rows.push_back(string("pidfile", process<&Process::pid_file>, {kPublic, kLocal, kAtStartup},
                          "File that holds the process ID while the server runs."));
    rows.push_back(string("encryption-key-file", process<&Process::encryption_key_file>,
                          {kPublic,
                           compared::encryption,
                           Hook::keys,
                           {ParameterFlag::guarded, ParameterFlag::reread, ParameterFlag::not_loading}},
                          "File with the keys that encrypt snapshots and the AOF. It also enables the encryption of "
                          "the tier and of temporary files. The first key encrypts, and all keys decrypt. CONFIG SET "
                          "reads the file again, and converts existing files. \"\" disables encryption."));
    rows.push_back(string("dir", process<&Process::directory>,
                          {kPublic, kLocal, Hook::directory, {ParameterFlag::guarded, ParameterFlag::not_loading}},
                          "Working directory. Snapshots, the AOF, the voter file and nodes.conf are written here.")
                       .checked(checks::directory));
    rows.push_back(integer("databases", process<&Process::databases>, {1, kMaxInt}, {kPublic, kLocal, kAtStartup},
                           "Number of databases outside cluster mode."));
    rows.push_back(integer("hz", process<&Process::hz>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                           "Runs of periodic background tasks per second. The value is clamped to the range 1 to 500.")
                       .adjusted(keep_hz_in_bounds));
    rows.push_back(yes_no("dynamic-hz", process<&Process::dynamic_hz>, {kPublic, kLocal, kIgnored},
                          "Periodic work always runs at the rate of hz."));
    rows.push_back(yes_no("always-show-logo", process<&Process::always_show_logo>, {kPublic, kLocal, kAtStartup},
                          "Print the startup banner even when the log does not go to a terminal."));
    rows.push_back(yes_no("set-proc-title", process<&Process::set_title>, {kPublic, kLocal, kAtStartup},
                          "Set the process title from proc-title-template."));
    rows.push_back(string("proc-title-template", process<&Process::title_template>, {kPublic, kLocal, kLive},
                          "Process title. Variables: {title}, {listen-addr}, {server-mode}, {port}, {tls-port}, "
                          "{unixsocket} and {config-file}.")
                       .checked(checks::title_template));
    rows.push_back(string("locale-collate", process<&Process::collate>, {kPublic, kLocal, Hook::locale},
                          "Locale for SORT ALPHA. If unset, it comes from the environment."));
    rows.push_back(string("availability-zone", process<&Process::availability_zone>, {kPublic, kLocal, kLive},
                          "Availability zone that the server reports to clients and to other cluster nodes."));
    rows.push_back(yes_no("activerehashing", process<&Process::active_rehashing>, {kPublic, kLocal, kIgnored},
                          "Hash tables are resized one segment at a time, during writes."));
    rows.push_back(string("hash-seed", process<&Process::hash_seed>, {kSecret, kLocal, kAtStartup},
                          "Seed of the hash function, for repeatable tests. If unset, the seed is random. A client "
                          "that knows the seed can choose colliding keys."));
    rows.push_back(yes_no("debug-key-digests", process<&Process::keeps_key_digests>,
                          {kPublic, kLocal, kAtStartup, ParameterFlag::hidden},
                          "For tests: keeps a digest of each key, for DEBUG KEY-DIGESTS."));
    rows.push_back(yes_no("import-mode", process<&Process::import_mode>, {kPublic, kLocal, kLive},
                          "Suspend expiry and eviction while a tool copies data into this primary."));
}

void add_system(Rows& rows) {
    rows.push_back(integer("shutdown-timeout", process<&Process::shutdown_timeout_s>, {0, kMaxInt},
                           {kPublic, kLocal, kLive}, "Maximum seconds that a shutdown waits for lagging replicas."));
    rows.push_back(any_of("shutdown-on-sigint", process<&Process::shutdown_on_sigint>, kShutdownFlags,
                          {kPublic, kLocal, kLive, ParameterFlag::multi_word},
                          "SHUTDOWN options that SIGINT uses. default saves a snapshot if save points are configured.")
                       .checked(checks::shutdown_flags));
    rows.push_back(any_of("shutdown-on-sigterm", process<&Process::shutdown_on_sigterm>, kShutdownFlags,
                          {kPublic, kLocal, kLive, ParameterFlag::multi_word},
                          "SHUTDOWN options that SIGTERM uses. default saves a snapshot if save points are configured.")
                       .checked(checks::shutdown_flags));
    rows.push_back(choice("oom-score-adj", process<&Process::oom_score_adjust>, kOomScore,
                          {kPublic, kLocal, Hook::oom_score},
                          "Whether to set the score for the kernel's OOM killer from oom-score-adj-values. relative "
                          "(or yes) adds them to the score at startup; absolute uses them as they are."));
    rows.push_back(oom_score_values({kPublic, kLocal, Hook::oom_score, ParameterFlag::multi_word},
                                    "OOM scores of a primary, a replica and a forked child process."));
    rows.push_back(yes_no("disable-thp", process<&Process::disable_thp>, {kPublic, kLocal, kAtStartup},
                          "Disable transparent huge pages for this process. They increase latency and copy-on-write "
                          "memory after a fork."));
    rows.push_back(string("server-cpulist", process<&Process::server_cpus>, {kPublic, kLocal, kAtStartup},
                          "CPU affinity of the main thread and the I/O threads, for example 0,2,4-6 or 0-7:2. List one "
                          "CPU for each thread.")
                       .also("server_cpulist"));
    rows.push_back(string("bio-cpulist", process<&Process::background_cpus>, {kPublic, kLocal, kAtStartup},
                          "CPU affinity of the threads for lazy freeing and AOF fsync.")
                       .also("bio_cpulist"));
    rows.push_back(string("aof-rewrite-cpulist", process<&Process::aof_rewrite_cpus>, {kPublic, kLocal, kAtStartup},
                          "CPU affinity of the AOF rewrite process.")
                       .also("aof_rewrite_cpulist"));
    rows.push_back(string("bgsave-cpulist", process<&Process::snapshot_cpus>, {kPublic, kLocal, kAtStartup},
                          "CPU affinity of the BGSAVE process.")
                       .also("bgsave_cpulist"));
    rows.push_back(string("ignore-warnings", process<&Process::ignored_warnings>, {kPublic, kLocal, kIgnored},
                          "No system warning prevents startup."));
}

void add_logging(Rows& rows) {
    rows.push_back(choice("loglevel", logging<&Logging::level>, kLogLevels, {kPublic, kLocal, kLive},
                          "Minimum severity of logged messages."));
    rows.push_back(string("logfile", logging<&Logging::file>, {kPublic, kLocal, kAtStartup},
                          "Path of the log file. If unset, the log goes to standard output."));
    rows.push_back(choice("log-format", logging<&Logging::format>, kLogFormats, {kPublic, kLocal, kLive},
                          "Format of log lines. logfmt writes key=value pairs."));
    rows.push_back(choice("log-timestamp-format", logging<&Logging::timestamp>, kLogTimestamps,
                          {kPublic, kLocal, kLive}, "Format of the timestamps in the log."));
    rows.push_back(
        yes_no("syslog-enabled", logging<&Logging::syslog>, {kPublic, kLocal, kAtStartup}, "Also log to syslog."));
    rows.push_back(string("syslog-ident", logging<&Logging::syslog_ident>, {kPublic, kLocal, kAtStartup},
                          "Program name in syslog."));
    rows.push_back(choice("syslog-facility", logging<&Logging::syslog_facility>, kFacilities,
                          {kPublic, kLocal, kAtStartup}, "Syslog facility."));
    rows.push_back(yes_no("crash-log-enabled", logging<&Logging::crash_log>, {kPublic, kLocal, kLive},
                          "Write a crash report to the log when the process crashes."));
    rows.push_back(yes_no("crash-memcheck-enabled", logging<&Logging::crash_memcheck>, {kPublic, kLocal, kIgnored},
                          "Crash reports include no memory test; use --test-memory."));
    rows.push_back(
        yes_no("hide-user-data-from-log", logging<&Logging::hide_user_data>, {kPublic, kLocal, kLive},
               "Omit user data, such as keys, values and client names, from the log and from crash reports."));
}

constexpr Named<bool> kAuditOnError[] = {{"continue", false}, {"refuse", true}};

void add_access(Rows& rows) {
    rows.push_back(
        string("requirepass", acl<&Acl::require_pass>, {kSecret, kLocal, kLive}, "Password of the default user."));
    rows.push_back(string("aclfile", acl<&Acl::file>, {kPublic, kLocal, kAtStartup},
                          "File that defines the ACL users. Cannot be combined with user directives."));
    rows.push_back(choice("acl-pubsub-default", acl<&Acl::pubsub_all_channels>, kPubsubDefault,
                          {kPublic, kLocal, kLive}, "Pub/Sub channel permissions of new users."));
    rows.push_back(integer("acllog-max-len", acl<&Acl::log_max_entries>, {0, kMaxLong}, {kPublic, kLocal, kLive},
                           "Maximum number of entries in ACL LOG."));
    rows.push_back(string("audit-file", acl<&Acl::audit_file>, {kPublic, kLocal, kAtStartup},
                          "Path of the audit log. If unset, no audit log is written."));
    rows.push_back(string("audit-commands", acl<&Acl::audit_commands>, {kPublic, kLocal, kAtStartup},
                          "Commands in the audit log, as ACL rules. Logins and ACL denials are always logged."));
    rows.push_back(choice("audit-on-error", acl<&Acl::audit_refuses_on_error>, kAuditOnError,
                          {kPublic, kLocal, kAtStartup},
                          "Whether audited commands run while the audit log can't be written."));
    rows.push_back(choice(
        "enable-protected-configs", acl<&Acl::protected_configs>, kProtected, {kPublic, kLocal, kAtStartup},
        "Allow CONFIG SET for dir and dbfilename. local allows it only on loopback and Unix socket connections."));
    rows.push_back(choice("enable-debug-command", acl<&Acl::debug_command>, kProtected, {kPublic, kLocal, kAtStartup},
                          "Allow the DEBUG command. local allows it only on loopback and Unix socket connections."));
    rows.push_back(choice("enable-module-command", acl<&Acl::module_command>, kProtected, {kPublic, kLocal, kAtStartup},
                          "Allow the MODULE command. local allows it only on loopback and Unix socket connections."));
}

}  // namespace

void add_process_rows(Rows& rows) {
    add_process(rows);
    add_system(rows);
    add_logging(rows);
    add_access(rows);
}

}  // namespace keel
