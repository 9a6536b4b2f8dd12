// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/count_min/count_min.h"

#include "datatypes/count_min/families.h"

namespace keel::count_min {

namespace {

constexpr Bytes kModuleNames[] = {"CMSk-TYPE"};
constexpr unsigned kFormatVersion = 0;
constexpr std::uint64_t kMaxTotal = std::numeric_limits<std::int64_t>::max();

// Negative if the sum is negative or overflows.
template <typename Select>
std::int64_t weighted_sum(std::span<const CountMin::Term> terms, Select select) {
    std::int64_t sum = 0;
    for (const auto& [source, weight] : terms) {
        std::int64_t product = 0;
        if (__builtin_mul_overflow(select(*source), weight, &product)) return -1;
        if (__builtin_add_overflow(sum, product, &sum)) return -1;
    }
    return sum;
}

}  // namespace

constinit const TypeOps kOps = extension::default_ops<CountMin>(kModuleNames);

std::uint32_t CountMin::add(Bytes item, std::uint64_t increment) {
    std::uint32_t lowest = sketch::kMaxCounter;
    for (std::size_t row = 0; row < counters_.depth(); ++row) {
        const std::size_t index = counters_.index_of(item, row);
        const std::uint32_t counter = sketch::add_saturating(counters_.get(index), increment);
        counters_.set(index, counter);
        lowest = std::min(lowest, counter);
    }
    total_ = std::min(total_ + increment, kMaxTotal);
    return lowest;
}

std::uint32_t CountMin::estimate(Bytes item) const {
    std::uint32_t lowest = sketch::kMaxCounter;
    for (std::size_t row = 0; row < counters_.depth(); ++row) {
        lowest = std::min(lowest, counters_.get(counters_.index_of(item, row)));
    }
    return lowest;
}

// Computes each sum twice, which saves a temporary copy of the counters.
CountMin::MergeResult CountMin::assign_sum(std::span<const Term> terms) {
    const auto counter_sum = [&](std::size_t index) {
        return weighted_sum(terms, [&](const CountMin& source) { return source.counters_.get(index); });
    };
    const std::int64_t total = weighted_sum(terms, [](const CountMin& source) { return source.total_; });
    if (total < 0) return MergeResult::overflow;
    bool differs = static_cast<std::uint64_t>(total) != total_;
    for (std::size_t i = 0; i < count(); ++i) {
        const std::int64_t sum = counter_sum(i);
        if (sum < 0 || sum > sketch::kMaxCounter) return MergeResult::overflow;
        differs = differs || sum != counters_.get(i);
    }
    if (!differs) return MergeResult::unchanged;
    for (std::size_t i = 0; i < count(); ++i) counters_.set(i, static_cast<std::uint32_t>(counter_sum(i)));
    total_ = static_cast<std::uint64_t>(total);
    return MergeResult::changed;
}

Steps CountMin::hash_content(HashChain& chain) const {
    chain.add(counters_.width()).add(total_);
    return digest_long_string(counters_.bytes(), chain);
}

Steps CountMin::save(Saver& saver) const {
    ModuleSaver out{saver, kModuleNames[0], kFormatVersion};
    out.number(counters_.width());
    out.number(counters_.depth());
    out.number(total_);
    for (Steps steps = out.string_in_steps(counters_.bytes()); steps.step();) co_await kEndOfStep;
    out.end();
}

Result<std::unique_ptr<CountMin>> CountMin::load(ModuleLoader& in) {
    if (in.version() != kFormatVersion) return in.unsupported_version();
    KEEL_TRY(const std::uint64_t width, in.number());
    KEEL_TRY(const std::uint64_t depth, in.number());
    KEEL_TRY(const std::uint64_t total, in.number());
    KEEL_TRY(Counters counters, Counters::load(in, {width, depth}));
    auto loaded = std::make_unique<CountMin>(std::move(counters));
    loaded->total_ = std::min(total, kMaxTotal);
    return loaded;
}

}  // namespace keel::count_min
