// SPDX-License-Identifier: BSD-3-Clause
//
// Rows: snapshots and the append-only log.
#include "conf/checks.h"
#include "conf/compared_values.h"
#include "conf/parameters.h"
#include "conf/settings.h"
#include "conf/special_kinds.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto snapshot = field<&Settings::snapshot, Member>;
template <auto Member>
constexpr auto aof = field<&Settings::aof, Member>;

constexpr Named<Snapshot::Sanitize> kSanitize[] = {
    {"no", Snapshot::Sanitize::no}, {"yes", Snapshot::Sanitize::yes}, {"clients", Snapshot::Sanitize::clients}};

constexpr Named<Snapshot::Method> kSnapshotMethod[] = {{"fork", Snapshot::Method::fork},
                                                       {"forkless", Snapshot::Method::forkless},
                                                       {"auto", Snapshot::Method::automatic}};

constexpr Named<Snapshot::VersionCheck> kVersionCheck[] = {{"strict", Snapshot::VersionCheck::strict},
                                                           {"relaxed", Snapshot::VersionCheck::relaxed}};

constexpr Named<Snapshot::CompatibleWith> kCompatibleWith[] = {{"oldest", Snapshot::CompatibleWith::oldest},
                                                               {"redis-7.0", Snapshot::CompatibleWith::redis70},
                                                               {"redis-7.2", Snapshot::CompatibleWith::redis72},
                                                               {"redis-7.4", Snapshot::CompatibleWith::redis74},
                                                               {"redis-8.8", Snapshot::CompatibleWith::redis88},
                                                               {"valkey-9", Snapshot::CompatibleWith::valkey9}};

constexpr Named<Aof::Fsync> kFsync[] = {
    {"everysec", Aof::Fsync::everysec}, {"always", Aof::Fsync::always}, {"no", Aof::Fsync::no}};

void add_snapshot(Rows& rows) {
    rows.push_back(save_points({kPublic, compared::save_points, kLive, ParameterFlag::multi_word},
                               "Save points. A snapshot is saved when, for one pair, at least that many seconds have "
                               "passed and that many changes were made. \"\" disables automatic snapshots."));
    rows.push_back(string("dbfilename", snapshot<&Snapshot::file>, {kPublic, kLocal, kLive, ParameterFlag::guarded},
                          "Name of the RDB snapshot file in dir.")
                       .checked(checks::rdb_file_name));
    rows.push_back(choice("snapshot-method", snapshot<&Snapshot::method>, kSnapshotMethod, {kPublic, kLocal, kLive},
                          "How BGSAVE, AOF rewrites and full resyncs read the data: in a child process, or in slices "
                          "between commands. auto forks if a second copy of the process would fit into memory-limit. If "
                          "fork() fails, the forkless method is used."));
    rows.push_back(memory("snapshot-buffer-limit", snapshot<&Snapshot::buffer_limit_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kLive},
                          "Extra memory of a forkless snapshot. At the limit, writes to keys that are not saved yet "
                          "wait. 0 means 2% of the used memory and at least 64mb, but at most a quarter of the pool."));
    rows.push_back(integer("snapshot-stall-timeout", snapshot<&Snapshot::stall_timeout_s>, {1, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Seconds after which a forkless snapshot fails if writes wait for it and its disk or "
                           "replica accepts no data. While no write waits, the timeout is six times as long."));
    rows.push_back(yes_no("rdbcompression", snapshot<&Snapshot::compression>, {kPublic, kLocal, kLive},
                          "Compress strings in snapshots with LZF."));
    rows.push_back(yes_no("rdbchecksum", snapshot<&Snapshot::checksum>, {kPublic, kLocal, kAtStartup},
                          "Write a CRC-64 checksum at the end of snapshots, and verify it when loading."));
    rows.push_back(yes_no("stop-writes-on-bgsave-error", snapshot<&Snapshot::stop_writes_on_error>,
                          {kPublic, kLocal, kLive},
                          "Refuse writes while save points are configured and the last background save has failed."));
    rows.push_back(
        yes_no("rdb-save-incremental-fsync", snapshot<&Snapshot::incremental_fsync>, {kPublic, kLocal, kLive},
               "Flush a snapshot to disk incrementally while it is written, to avoid a latency spike at the end."));
    rows.push_back(yes_no("rdb-del-sync-files", snapshot<&Snapshot::delete_sync_files>, {kPublic, kLocal, kIgnored},
                          "Without persistence, the files of a full sync are always deleted."));
    rows.push_back(choice("sanitize-dump-payload", snapshot<&Snapshot::sanitize_payload>, kSanitize,
                          {kPublic, kLocal, kIgnored}, "Loaded values are always validated."));
    rows.push_back(choice("rdb-version-check", snapshot<&Snapshot::version_check>, kVersionCheck,
                          {kPublic, kLocal, kLive},
                          "strict rejects an RDB version that keel does not know; relaxed tries to load it."));
    rows.push_back(choice("rdb-compatible-with", snapshot<&Snapshot::compatible_with>, kCompatibleWith,
                          {kPublic, kLocal, kLive},
                          "Which servers must be able to read snapshots and DUMP payloads. oldest selects the oldest "
                          "RDB version that can hold the data."));
    rows.push_back(integer("rdb-key-save-delay", snapshot<&Snapshot::key_save_delay_us>, {kMinInt, kMaxInt},
                           {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "For tests: microseconds to sleep after each saved key."));
    rows.push_back(integer("key-load-delay", snapshot<&Snapshot::key_load_delay_us>, {kMinInt, kMaxInt},
                           {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "For tests: microseconds to sleep after each loaded key."));
    rows.push_back(integer("loading-process-events-interval-bytes", snapshot<&Snapshot::load_events_interval_bytes>,
                           {1024, kMaxInt}, {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "Bytes of data to load before clients are served again."));
}

void add_aof(Rows& rows) {
    rows.push_back(
        yes_no("appendonly", aof<&Aof::enabled>,
               {kPublic, compared::appendonly, Hook::guarantees | Hook::aof, ParameterFlag::not_loading},
               "Enable the append-only file (AOF). appendfsync determines how many writes a power failure can lose."));
    rows.push_back(
        string("appendfilename", aof<&Aof::file>, {kPublic, kLocal, kAtStartup}, "Prefix of the AOF file names.")
            .checked(checks::aof_file_name));
    rows.push_back(string("appenddirname", aof<&Aof::directory>, {kPublic, kLocal, kAtStartup},
                          "Name of the AOF directory in dir.")
                       .checked(checks::aof_directory_name));
    rows.push_back(choice("appendfsync", aof<&Aof::fsync>, kFsync, {kPublic, compared::fsync_policy, kLive},
                          "When the AOF is fsynced. always: before a write is acknowledged. everysec: every second; a "
                          "power failure loses about the last two seconds of writes. no: when the kernel flushes."));
    rows.push_back(yes_no("no-appendfsync-on-rewrite", aof<&Aof::no_fsync_on_rewrite>, {kPublic, kLocal, kLive},
                          "Skip AOF fsyncs while a child process saves or rewrites. A power failure during that time "
                          "can lose as much as with appendfsync no."));
    rows.push_back(integer(
        "auto-aof-rewrite-percentage", aof<&Aof::rewrite_percentage>, {0, kMaxInt}, {kPublic, kLocal, kLive},
        "Growth of the AOF since the last rewrite, in percent, that starts a rewrite. 0 disables automatic rewrites."));
    rows.push_back(memory("auto-aof-rewrite-min-size", aof<&Aof::rewrite_min_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kLive}, "Minimum AOF size for an automatic rewrite."));
    rows.push_back(yes_no("aof-load-truncated", aof<&Aof::load_truncated>, {kPublic, kLocal, kLive},
                          "Load an AOF whose last command is incomplete, and remove that command. With no, the server "
                          "refuses to start."));
    rows.push_back(yes_no("aof-use-rdb-preamble", aof<&Aof::rdb_preamble>, {kPublic, kLocal, kLive},
                          "Write the AOF base file in RDB format instead of as commands."));
    rows.push_back(yes_no("aof-timestamp-enabled", aof<&Aof::timestamps>, {kPublic, kLocal, kLive},
                          "Write timestamp annotations to the AOF, for point-in-time recovery with keel-check-aof."));
    rows.push_back(yes_no("aof-rewrite-incremental-fsync", aof<&Aof::rewrite_incremental_fsync>,
                          {kPublic, kLocal, kLive},
                          "Flush the base file to disk incrementally during an AOF rewrite."));
    rows.push_back(yes_no("aof-disable-auto-gc", aof<&Aof::disable_auto_gc>,
                          {kPublic, kLocal, kLive, ParameterFlag::hidden}, "For tests: keep obsolete AOF files."));
}

}  // namespace

void add_persistence_rows(Rows& rows) {
    add_snapshot(rows);
    add_aof(rows);
}

}  // namespace keel
