// SPDX-License-Identifier: BSD-3-Clause
//
// A scalable Bloom filter (Almeida et al., 2007). Items are added to the newest sub-filter. When that is full, another
// one follows, with `expansion` times its capacity and a lower error rate.
//
// Invariants:
//   1. A filter in the keyspace has 1 to kMaxSubFilters sub-filters.
//   2. add() never clears a bit, and changes nothing if it fails.
//
// Not here: the formats (formats.h).
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "datatypes/bloom/sub_filter.h"
#include "datatypes/digest/value_digest.h"
#include "datatypes/extension/module_format.h"

namespace keel::bloom {

inline constexpr ErrorText kNonScalingFull{"ERR non scaling filter is full"};
inline constexpr ErrorText kInvalidFilter{"a Bloom filter has invalid parameters"};
// The ratio between the error rates of consecutive sub-filters. Redis has no other.
inline constexpr double kDefaultTightening = 0.5;

// How a filter hashes and grows.
struct Scheme {
    std::uint32_t expansion = 0;  // 0: non-scaling
    double tightening = kDefaultTightening;
    std::string seed = {};  // kSeedBytes in a Valkey filter, otherwise empty

    [[nodiscard]] bool is_valkey() const { return !seed.empty(); }
    // The error rate of a sub-filter of a Valkey filter.
    [[nodiscard]] double tightened(double first_error_rate, std::size_t index) const {
        return first_error_rate * __builtin_powi(tightening, static_cast<int>(index));
    }
};

class Filter {
  public:
    static constexpr Type kType = Type::bloom;

    static Result<std::unique_ptr<Filter>> create(const Context& cx, const Scheme& scheme, std::uint64_t capacity,
                                                  double error_rate);
    // For loaders, which then call append().
    explicit Filter(Scheme scheme) : scheme_(std::move(scheme)) {}
    Status append(const Shape& shape, ZeroedBuffer bitmap, std::uint64_t items);

    [[nodiscard]] bool contains(Bytes item) const;
    // Returns false if the filter already contains the item. `cx` supplies the memory limits.
    Result<bool> add(const Context& cx, Bytes item);

    [[nodiscard]] const Scheme& scheme() const { return scheme_; }
    [[nodiscard]] std::span<const SubFilter> sub_filters() const { return sub_filters_; }
    [[nodiscard]] std::span<SubFilter> sub_filters() { return sub_filters_; }

    // See extension.h and filter_commands.h.
    [[nodiscard]] std::size_t memory() const;
    [[nodiscard]] std::size_t allocations() const { return sub_filters_.size() + 2; }
    [[nodiscard]] std::size_t count() const { return items_; }
    std::uint64_t compact(std::uint64_t cursor);
    Steps hash_content(HashChain& chain) const;
    Steps save(Saver& out) const;
    static Result<std::unique_ptr<Filter>> load(ModuleLoader& in);
    [[nodiscard]] std::string dump_header() const;
    static Result<std::unique_ptr<Filter>> from_dump_header(const Context& cx, Bytes header);

  private:
    template <typename Probes>
    Result<bool> add_probes(const Context& cx, const Probes& probes);
    Status grow(const Context& cx);
    Status append_empty(const Context& cx, std::uint64_t capacity, double error_rate);

    std::vector<SubFilter> sub_filters_;
    std::uint64_t items_ = 0;
    std::size_t bitmap_memory_ = 0;
    Scheme scheme_;
};

}  // namespace keel::bloom
