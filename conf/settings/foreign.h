// SPDX-License-Identifier: BSD-3-Clause
//
// Parameters of Redis and Valkey that keel has no use for.
#pragma once

#include <cstdint>
#include <string>

namespace keel {

// What the peers know and keel has no use for: kept, so that their files load and a round trip works.
struct Foreign {
    bool io_threads_do_reads = false;
    std::int32_t events_per_io_thread = 2;
    std::int32_t prefetch_batch_max_size = 16;
    std::int32_t min_io_threads_avoid_copy_reply = 7;
    std::uint64_t min_string_size_avoid_copy_reply_bytes = 16384;
    std::uint64_t min_string_size_avoid_copy_reply_threaded_bytes = 65536;
    bool active_defrag = false;
    std::uint64_t defrag_ignore_bytes = 100ULL << 20;
    std::int32_t defrag_threshold_lower = 10, defrag_threshold_upper = 100;
    std::int32_t defrag_cycle_min = 1, defrag_cycle_max = 25, defrag_cycle_us = 500;
    std::uint64_t defrag_max_scan_fields = 1000;
    bool extended_redis_compatibility = false;
    std::int32_t cluster_compatibility_sample_ratio = 0;
    bool mptcp = false, repl_mptcp = false;
    std::string rdma_bind;
    std::int32_t rdma_port = 0;
    std::int32_t rdma_completion_vector = -1;
    std::uint64_t rdma_rx_bytes = 1 << 20;
    // Redis 8.4 to 8.10.
    std::int32_t lookahead = 16;
    std::uint64_t aof_load_corrupt_tail_max_bytes = 0;
    std::string backup_folder = "backupdir", preload_file;
    std::uint64_t backup_sealed_ttl_s = 0;
    bool key_memory_histograms = false, lazy_expire_nested_arbitrary_keys = true;
    std::uint32_t array_slice_size = 4096, array_sparse_kmin = 5, array_sparse_kmax = 10;
    std::uint64_t hash_min_template_entries = 0, hash_max_template_entries = 0;
    std::uint64_t hash_load_min_template_entries = 0, hash_load_max_template_entries = 0;
    std::uint64_t hash_load_template_disassembly_threshold = 0;
    std::int32_t slot_migration_max_archived_tasks = 32;
    std::uint64_t slot_migration_handoff_max_lag_bytes = 1 << 20;
    std::uint64_t slot_migration_write_pause_ms = 10000, slot_migration_drain_ms = 60000;
};

}  // namespace keel
