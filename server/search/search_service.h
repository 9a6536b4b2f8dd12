// SPDX-License-Identifier: BSD-3-Clause
//
// Owns the search indexes, and runs the work that no command starts: builds, graph linking and the end of TEMPORARY indexes.
//
// Invariants:
//   1. Nothing runs while data is loading.
//   2. A build pauses above maxmemory, except on a replica that ignores that limit.
//   3. Only a primary that accepts writes drops an idle index. It has been the primary for the whole idle time, because a
//      replica does not see the queries of its primary. In a cluster, no index is dropped that way.
//
// Not here: the slices of queries (server/request/sliced_replies.h), and snapshots (datatypes/search/saved_indexes.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "protocol/base/slice_pacer.h"
#include "server/core/core_services.h"
#include "server/core/service.h"

namespace keel {

class DefinitionSync;
class FanoutService;
class MemoryGuard;
class MemoryLimit;
class MetricSink;
class Replicator;
class Snapshots;
struct ClusterDependencies;

namespace search {
class Catalog;
class Index;
class ModuleData;
class SavedDefinitions;
class SharedDefinitions;
enum class MemoryState : std::uint8_t;
}  // namespace search

class SearchService final : public Service {
  public:
    struct Dependencies : CoreServices {
        const Replicator& replicator;
        const Snapshots& snapshots;
        MemoryLimit& memory_limit;
        const MemoryGuard& guard;
        std::function<void()> wake_queries;  // those that wait for an index
    };

    explicit SearchService(Dependencies deps);
    ~SearchService() override;

    // At startup, in cluster mode.
    void join_cluster(const ClusterDependencies& deps, FanoutService& fanout);

    [[nodiscard]] std::size_t unsupported_count() const;
    // The indexes that refuse some or all queries until there is free memory.
    [[nodiscard]] std::size_t count_lacking_memory() const;
    // For INFO search.
    void report(MetricSink& out) const;

    // ---- Service. It is enabled while there are indexes or dictionaries.

    bool work() override;
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const override;
    void cron() override;
    void reset_counters() override;
    [[nodiscard]] std::uint64_t data_bytes() const override;
    [[nodiscard]] std::uint64_t pool_bytes() const override;

  private:
    [[nodiscard]] search::MemoryState memory_state() const;
    [[nodiscard]] search::MemoryState margin_state() const;
    [[nodiscard]] std::size_t free_bytes() const;
    [[nodiscard]] bool cannot_evict() const;
    bool announce_unbuilt_fields();
    void pace_writers();
    void drop_if_idle(search::Index& index);
    void warn_of_replicas();

    const Dependencies deps_;
    const std::unique_ptr<search::Catalog> catalog_;
    const std::unique_ptr<search::SharedDefinitions> shared_;
    const std::unique_ptr<search::SavedDefinitions> saved_;
    const std::unique_ptr<search::ModuleData> module_data_;
    std::unique_ptr<DefinitionSync> sync_;  // null outside cluster mode
    SlicePacer pacer_;
    bool is_waiting_ = false;  // the last step could do nothing
    bool has_eviction_failed_ = false;
    std::int64_t primary_since_ms_ = 0;
    std::int64_t next_check_us_ = 0;
    std::vector<std::uint64_t> warned_replicas_;  // their sessions
};

}  // namespace keel
