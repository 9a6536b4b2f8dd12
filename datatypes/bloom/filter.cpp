// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/bloom/filter.h"

#include "conf/settings/filters.h"
#include "datatypes/bloom/formats.h"
#include "datatypes/bloom/hashing.h"
#include "datatypes/bloom/type.h"
#include "datatypes/encodings/relocate.h"
#include "datatypes/extension/filter_commands.h"
#include "protocol/base/size_class.h"
#include "protocol/base/string_memory.h"

namespace keel::bloom {

namespace {

constexpr ErrorText kCannotGrow{"ERR problem inserting into filter: it cannot have another sub-filter"};
constexpr ErrorText kErrorRateUnderflow{"ERR could not create filter: its error rate would be 0"};
constexpr Bytes kModuleNames[] = {kRedisTypeName, kValkeyTypeName};

// The newest sub-filter has the most items, so it is tested first.
template <typename Probes>
bool any_contains(std::span<const SubFilter> subs, const Probes& probes) {
    for (std::size_t i = subs.size(); i-- > 0;) {
        if (subs[i].contains(probes)) return true;
    }
    return false;
}

}  // namespace

constinit const TypeOps kOps = extension::default_ops<Filter>(kModuleNames);

Result<std::unique_ptr<Filter>> Filter::create(const Context& cx, const Scheme& scheme, std::uint64_t capacity,
                                               double error_rate) {
    // Redis starts at half the rate, so that the sum over all sub-filters stays below it.
    if (scheme.expansion != 0 && !scheme.is_valkey()) error_rate *= kDefaultTightening;
    auto filter = std::make_unique<Filter>(scheme);
    KEEL_TRY(filter->append_empty(cx, capacity, error_rate));
    return filter;
}

Status Filter::append(const Shape& shape, ZeroedBuffer bitmap, std::uint64_t items) {
    if (!shape.is_valid() || sub_filters_.size() == kMaxSubFilters) return kInvalidFilter;
    KEEL_CHECK(shape.bytes == bitmap.size());
    bitmap_memory_ += bitmap.memory();
    items_ += items;
    sub_filters_.emplace_back(shape, std::move(bitmap), items);
    return {};
}

Status Filter::append_empty(const Context& cx, std::uint64_t capacity, double error_rate) {
    if (!is_probability(error_rate)) return kErrorRateUnderflow;
    const Shape shape =
        scheme_.is_valkey() ? Shape::as_valkey(capacity, error_rate) : Shape::as_redis(capacity, error_rate);
    KEEL_TRY(ZeroedBuffer bitmap, ZeroedBuffer::create(cx, shape.bytes));
    return append(shape, std::move(bitmap), 0);
}

Status Filter::grow(const Context& cx) {
    if (scheme_.expansion == 0) return kNonScalingFull;
    const Shape& newest = sub_filters_.back().shape;
    if (sub_filters_.size() == kMaxSubFilters || newest.capacity > std::uint64_t{INT64_MAX} / scheme_.expansion)
        return kCannotGrow;
    const double error_rate = scheme_.is_valkey()
                                  ? scheme_.tightened(sub_filters_[0].shape.error_rate, sub_filters_.size())
                                  : newest.error_rate * kDefaultTightening;
    return append_empty(cx, newest.capacity * scheme_.expansion, error_rate);
}

bool Filter::contains(Bytes item) const {
    if (scheme_.is_valkey()) return any_contains(sub_filters_, ValkeyProbes{item, scheme_.seed});
    return any_contains(sub_filters_, RedisProbes{item});
}

template <typename Probes>
Result<bool> Filter::add_probes(const Context& cx, const Probes& probes) {
    // A sub-filter with free capacity tests and sets its bits in one pass.
    const bool is_full = sub_filters_.back().is_full();
    if (any_contains(sub_filters().first(sub_filters_.size() - (is_full ? 0 : 1)), probes)) return false;
    if (is_full) [[unlikely]] {
        KEEL_TRY(grow(cx));
    }
    if (!sub_filters_.back().add(probes)) return false;
    ++items_;
    return true;
}

Result<bool> Filter::add(const Context& cx, Bytes item) {
    if (scheme_.is_valkey()) return add_probes(cx, ValkeyProbes{item, scheme_.seed});
    return add_probes(cx, RedisProbes{item});
}

std::size_t Filter::memory() const {
    return allocation_size(sizeof(Filter)) + vector_allocation_size(sub_filters_) + bitmap_memory_ +
           allocation_size(scheme_.seed);
}

Steps Filter::hash_content(HashChain& chain) const {
    chain.add(scheme_.seed).add(std::bit_cast<std::uint64_t>(scheme_.tightening));
    return filters::hash_filter(*this, chain);
}

Steps Filter::save(Saver& out) const { return scheme_.is_valkey() ? save_valkey(*this, out) : save_redis(*this, out); }

Result<std::unique_ptr<Filter>> Filter::load(ModuleLoader& in) {
    return in.name() == kValkeyTypeName ? load_valkey(in) : load_redis(in);
}

std::uint64_t Filter::compact(std::uint64_t cursor) {
    if (cursor == 0) relocate_vector(sub_filters_);
    if (cursor == 0) relocate_text(scheme_.seed);
    return compact_some(cursor, sub_filters_.size(), [this](std::size_t i) { sub_filters_[i].data.relocate(); });
}

}  // namespace keel::bloom
