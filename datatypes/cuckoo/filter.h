// SPDX-License-Identifier: BSD-3-Clause
//
// A cuckoo filter that grows: when an item fits nowhere, a sub-filter with `expansion` times as many buckets is added.
//
// Invariants:
//   1. A filter in the keyspace has 1 to kMaxSubFilters sub-filters. Number i has buckets * expansion^i buckets.
//   2. add() changes nothing if it fails.
//   3. erase() removes the newest match. If that belonged to another item, the two also collide in all older
//      sub-filters, so the remaining fingerprint stands for the other item. The reverse order would lose items.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "datatypes/cuckoo/sub_filter.h"
#include "datatypes/digest/value_digest.h"
#include "datatypes/extension/module_format.h"
#include "protocol/base/size_class.h"

namespace keel::cuckoo {

inline constexpr ErrorText kFull{"Filter is full"};
inline constexpr ErrorText kBadCursor{"Invalid position"};

struct Parameters {
    std::uint64_t buckets = 0;  // of the first sub-filter; a power of two
    std::uint64_t bucket_size = 0;
    std::uint64_t max_iterations = 0;
    std::uint64_t expansion = 0;  // a power of two, or 0: non-scaling
};

class Filter {
  public:
    static constexpr Type kType = Type::cuckoo;

    static Result<std::unique_ptr<Filter>> create(const Context& cx, const Parameters& parameters);

    [[nodiscard]] bool contains(Bytes item) const;
    [[nodiscard]] std::size_t occurrences(Bytes item) const;
    // Fails with kFull, or if a new sub-filter cannot be allocated. `cx` supplies the memory limits.
    Status add(const Context& cx, Bytes item, std::size_t max_sub_filters);
    // Also compacts the filter after many deletions.
    bool erase(Bytes item);
    enum class Compaction : std::uint8_t { while_shrinking, all_sub_filters };
    // Moves fingerprints to older sub-filters, and frees the newest ones if they become empty. Returns whether
    // anything changed.
    bool compact(Compaction extent);

    [[nodiscard]] const Parameters& parameters() const { return parameters_; }
    // Since the last compaction.
    [[nodiscard]] std::uint64_t deletions() const { return deletions_; }
    [[nodiscard]] std::span<const SubFilter> sub_filters() const { return sub_filters_; }
    [[nodiscard]] std::span<SubFilter> sub_filters() { return sub_filters_; }

    // See extension.h and filter_commands.h.
    [[nodiscard]] std::size_t memory() const {
        return allocation_size(sizeof(Filter)) + vector_allocation_size(sub_filters_) + slot_memory_;
    }
    [[nodiscard]] std::size_t allocations() const { return sub_filters_.size() + 2; }
    [[nodiscard]] std::size_t count() const { return items_; }
    std::uint64_t compact(std::uint64_t cursor);
    Steps hash_content(HashChain& chain) const;
    Steps save(Saver& saver) const;
    static Result<std::unique_ptr<Filter>> load(ModuleLoader& in);
    [[nodiscard]] std::string dump_header() const;
    static Result<std::unique_ptr<Filter>> from_dump_header(const Context& cx, Bytes header);

  private:
    bool insert(Probe probe);
    [[nodiscard]] bool is_inflated_by(Probe probe) const;
    [[nodiscard]] std::uint64_t next_buckets() const {
        return sub_filters_.empty() ? parameters_.buckets : sub_filters_.back().buckets() * parameters_.expansion;
    }
    Status grow(const Context& cx);
    void append(ZeroedBuffer slots);

    std::vector<SubFilter> sub_filters_;
    Parameters parameters_;
    std::uint64_t items_ = 0;
    std::uint64_t deletions_ = 0;
    std::size_t slot_memory_ = 0;
};

}  // namespace keel::cuckoo
