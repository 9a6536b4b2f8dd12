// SPDX-License-Identifier: BSD-3-Clause
//
// Rows: what the peers know and keel has no use for. One line of help says why.
#include "conf/parameters.h"
#include "conf/settings.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto theirs = field<&Settings::foreign, Member>;

void add_threads(Rows& rows) {
    rows.push_back(yes_no("io-threads-do-reads", theirs<&Foreign::io_threads_do_reads>,
                          {kPublic, kLocal, kIgnoredAtStartup}, "I/O threads always read."));
    rows.push_back(integer("events-per-io-thread", theirs<&Foreign::events_per_io_thread>, {0, kMaxInt},
                           {kPublic, kLocal, kIgnored, ParameterFlag::hidden},
                           "I/O threads are used whenever several clients are ready at once."));
    rows.push_back(integer("prefetch-batch-max-size", theirs<&Foreign::prefetch_batch_max_size>, {0, 128},
                           {kPublic, kLocal, kIgnored}, "The prefetch batch size is fixed."));
    rows.push_back(integer("min-io-threads-avoid-copy-reply", theirs<&Foreign::min_io_threads_avoid_copy_reply>,
                           {0, kMaxInt}, {kPublic, kLocal, kIgnored, ParameterFlag::hidden},
                           "Large replies are never copied."));
    rows.push_back(memory("min-string-size-avoid-copy-reply", theirs<&Foreign::min_string_size_avoid_copy_reply_bytes>,
                          {0, kMaxLong}, {kPublic, kLocal, kIgnored, ParameterFlag::hidden},
                          "Large replies are never copied."));
    rows.push_back(memory("min-string-size-avoid-copy-reply-threaded",
                          theirs<&Foreign::min_string_size_avoid_copy_reply_threaded_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kIgnored, ParameterFlag::hidden}, "Large replies are never copied."));
}

void add_defrag(Rows& rows) {
    rows.push_back(yes_no("activedefrag", theirs<&Foreign::active_defrag>, {kPublic, kLocal, kIgnored},
                          "Defragmentation is always automatic."));
    rows.push_back(memory("active-defrag-ignore-bytes", theirs<&Foreign::defrag_ignore_bytes>, {1, kMaxLong},
                          {kPublic, kLocal, kIgnored}, "Defragmentation is always automatic."));
    rows.push_back(integer("active-defrag-threshold-lower", theirs<&Foreign::defrag_threshold_lower>, {0, 1000},
                           {kPublic, kLocal, kIgnored}, "Defragmentation is always automatic."));
    rows.push_back(integer("active-defrag-threshold-upper", theirs<&Foreign::defrag_threshold_upper>, {0, 1000},
                           {kPublic, kLocal, kIgnored}, "Defragmentation is always automatic."));
    rows.push_back(integer("active-defrag-cycle-min", theirs<&Foreign::defrag_cycle_min>, {1, 99},
                           {kPublic, kLocal, kIgnored}, "Defragmentation is always automatic."));
    rows.push_back(integer("active-defrag-cycle-max", theirs<&Foreign::defrag_cycle_max>, {1, 99},
                           {kPublic, kLocal, kIgnored}, "Defragmentation is always automatic."));
    rows.push_back(integer("active-defrag-cycle-us", theirs<&Foreign::defrag_cycle_us>, {0, 100000},
                           {kPublic, kLocal, kIgnored}, "Defragmentation is always automatic."));
    rows.push_back(integer("active-defrag-max-scan-fields", theirs<&Foreign::defrag_max_scan_fields>, {1, kMaxLong},
                           {kPublic, kLocal, kIgnored}, "Defragmentation is always automatic."));
}

void add_transport(Rows& rows) {
    rows.push_back(
        yes_no("mptcp", theirs<&Foreign::mptcp>, {kPublic, kLocal, kIgnoredAtStartup}, "keel has no MPTCP."));
    rows.push_back(
        yes_no("repl-mptcp", theirs<&Foreign::repl_mptcp>, {kPublic, kLocal, kIgnoredAtStartup}, "keel has no MPTCP."));
    rows.push_back(string("rdma-bind", theirs<&Foreign::rdma_bind>, {kPublic, kLocal, kIgnored}, "keel has no RDMA."));
    rows.push_back(
        integer("rdma-port", theirs<&Foreign::rdma_port>, kPort, {kPublic, kLocal, kIgnored}, "keel has no RDMA."));
    rows.push_back(integer("rdma-completion-vector", theirs<&Foreign::rdma_completion_vector>, {-1, 1024},
                           {kPublic, kLocal, kIgnoredAtStartup}, "keel has no RDMA."));
    rows.push_back(memory("rdma-rx-size", theirs<&Foreign::rdma_rx_bytes>, {64 << 10, 16 << 20},
                          {kPublic, kLocal, kIgnoredAtStartup}, "keel has no RDMA."));
    rows.push_back(yes_no("extended-redis-compatibility", theirs<&Foreign::extended_redis_compatibility>,
                          {kPublic, kLocal, kIgnored}, "keel always shows the Redis version it is compatible with."));
    rows.push_back(integer("cluster-compatibility-sample-ratio", theirs<&Foreign::cluster_compatibility_sample_ratio>,
                           {0, 100}, {kPublic, kLocal, kIgnored},
                           "Commands are not sampled for cluster compatibility."));
}

// Redis 8.4 to 8.10.
void add_newer(Rows& rows) {
    constexpr Bytes kArrays = "Arrays are B-trees whose leaves adapt to the data.";
    constexpr Bytes kBackups = "keel has no BACKUP command.";
    constexpr Bytes kHashes = "Hashes share no templates of field names.";
    constexpr Bytes kSlots = "keel uses Valkey's settings for atomic slot migration.";
    rows.push_back(integer("aof-load-corrupt-tail-max-size", theirs<&Foreign::aof_load_corrupt_tail_max_bytes>,
                           {0, kMaxLong}, {kPublic, kLocal, kIgnored},
                           "A corrupt AOF is never repaired at startup; use keel-check-aof."));
    rows.push_back(integer("array-slice-size", theirs<&Foreign::array_slice_size>, {256, 65536},
                           {kPublic, kLocal, kIgnored}, kArrays));
    rows.push_back(integer("array-sparse-kmax", theirs<&Foreign::array_sparse_kmax>, {0, 256},
                           {kPublic, kLocal, kIgnored}, kArrays));
    rows.push_back(integer("array-sparse-kmin", theirs<&Foreign::array_sparse_kmin>, {0, 256},
                           {kPublic, kLocal, kIgnored}, kArrays));
    rows.push_back(integer("backup-sealed-ttl", theirs<&Foreign::backup_sealed_ttl_s>, {0, kMaxLong},
                           {kPublic, kLocal, kIgnored}, kBackups));
    rows.push_back(
        string("backupdirname", theirs<&Foreign::backup_folder>, {kPublic, kLocal, kIgnoredAtStartup}, kBackups));
    rows.push_back(string("preload-file", theirs<&Foreign::preload_file>, {kPublic, kLocal, kAtStartup},
                          "Not supported: the server refuses to start rather than run without this data."));
    rows.push_back(memory("cluster-slot-migration-handoff-max-lag-bytes",
                          theirs<&Foreign::slot_migration_handoff_max_lag_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kIgnored}, kSlots));
    rows.push_back(integer("cluster-slot-migration-max-archived-tasks",
                           theirs<&Foreign::slot_migration_max_archived_tasks>, {1, kMaxInt},
                           {kPublic, kLocal, kIgnored, ParameterFlag::hidden}, kSlots));
    rows.push_back(integer("cluster-slot-migration-sync-buffer-drain-timeout",
                           theirs<&Foreign::slot_migration_drain_ms>, {0, kMaxLong},
                           {kPublic, kLocal, kIgnored, ParameterFlag::hidden}, kSlots));
    rows.push_back(integer("cluster-slot-migration-write-pause-timeout",
                           theirs<&Foreign::slot_migration_write_pause_ms>, {0, kMaxLong}, {kPublic, kLocal, kIgnored},
                           kSlots));
    rows.push_back(integer("hash-max-template-entries", theirs<&Foreign::hash_max_template_entries>, {0, kMaxLong},
                           {kPublic, kLocal, kIgnored}, kHashes));
    rows.push_back(integer("hash-min-template-entries", theirs<&Foreign::hash_min_template_entries>, {0, kMaxLong},
                           {kPublic, kLocal, kIgnored}, kHashes));
    rows.push_back(integer("hash-rdb-load-max-template-entries", theirs<&Foreign::hash_load_max_template_entries>,
                           {0, kMaxLong}, {kPublic, kLocal, kIgnored}, kHashes));
    rows.push_back(integer("hash-rdb-load-min-template-entries", theirs<&Foreign::hash_load_min_template_entries>,
                           {0, kMaxLong}, {kPublic, kLocal, kIgnored}, kHashes));
    rows.push_back(integer("hash-rdb-load-template-disassembly-threshold",
                           theirs<&Foreign::hash_load_template_disassembly_threshold>, {0, kMaxLong},
                           {kPublic, kLocal, kIgnored}, kHashes));
    rows.push_back(yes_no("key-memory-histograms", theirs<&Foreign::key_memory_histograms>, {kPublic, kLocal, kIgnored},
                          "INFO has no histograms of memory per key."));
    rows.push_back(yes_no("lazyexpire-nested-arbitrary-keys", theirs<&Foreign::lazy_expire_nested_arbitrary_keys>,
                          {kPublic, kLocal, kIgnored, ParameterFlag::hidden},
                          "Keys expire on time, wherever a command runs."));
    rows.push_back(integer("lookahead", theirs<&Foreign::lookahead>, {1, kMaxInt}, {kPublic, kLocal, kIgnored},
                           "The prefetch batch size is fixed."));
}

}  // namespace

void add_foreign_rows(Rows& rows) {
    add_threads(rows);
    add_defrag(rows);
    add_transport(rows);
    add_newer(rows);
}

}  // namespace keel
