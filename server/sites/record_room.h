// SPDX-License-Identifier: BSD-3-Clause
//
// Adds up the memory that the writes of one request need as a record, and refuses those that do not fit. The other sites
// must be able to merge the record, too. They make room for it, but only within their own limit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "conf/settings/memory.h"
#include "datatypes/command/growth.h"
#include "replication/sites/record_memory.h"
#include "server/sites/merge_rules.h"

namespace keel::sites {

class RecordRoom {
  public:
    explicit RecordRoom(const Memory& settings) : settings_(settings) {}

    // A refused write is not counted.
    Status add(std::uint64_t record_bytes, std::uint64_t changes) {
        const std::uint64_t total = total_bytes_ + record_memory_bytes(record_bytes, changes);
        if (total > PoolRoom::kMinRequestBytes && settings_.limit_bytes != 0) [[unlikely]] {
            if (max_bytes_ == 0) max_bytes_ = std::min(PoolRoom::free_bytes_for_write(), settings_.limit_bytes / 2);
            if (total > max_bytes_) return kNoMemoryForWrite;
        }
        total_bytes_ = total;
        return {};
    }
    // Each argument, or each pair of them, can become a change.
    Status add_write(const MergeRule& rule, std::span<const Bytes> arguments) {
        std::uint64_t bytes = 0;
        for (const Bytes argument : arguments) bytes += argument.size();
        const bool has_pairs = rule.merge == Merge::put_members && rule.type != CellType::set;
        return add(bytes, arguments.size() / (has_pairs ? 2 : 1));
    }
    void clear() { total_bytes_ = max_bytes_ = 0; }

  private:
    const Memory& settings_;
    std::uint64_t total_bytes_ = 0;
    std::uint64_t max_bytes_ = 0;  // fixed when it is first needed, since the total includes what is allocated later
};

}  // namespace keel::sites
