// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/element_filter.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

namespace keel::vector_set {

namespace {
constexpr hnsw::NodeId kPageNodes = Fingerprints::kPageNodes;
constexpr Fingerprints::Page kUnknownKeys{};
constexpr std::size_t kMaxCachedResults = 8192;
constexpr std::size_t kCachedTestNs = 2;
}  // namespace

ElementFilter::ElementFilter(const Elements& elements, std::unique_ptr<Filter> filter)
    : elements_(elements),
      filter_(std::move(filter)),
      cache_(std::min(std::bit_ceil(elements.count_with_attributes() / std::size_t{32} + 2), kMaxCachedResults)) {
    for (const std::string& field : filter_->fields()) columns_.push_back(elements.fingerprints().find(field));
    if (std::ranges::count(columns_, nullptr) != 0) columns_.clear();
}

const Fingerprints::Page& ElementFilter::keys_of(hnsw::NodeId first, hnsw::NodeId end) {
    constexpr std::uint64_t kOddFactor = 0x9E3779B97F4A7C15;
    const Fingerprints::Page* keys = &kUnknownKeys;
    for (const Fingerprints::Column* const column : columns_) {
        const Fingerprints::Page* const page = column->page_of(first);
        if (page == nullptr) return kUnknownKeys;
        if (keys == &kUnknownKeys) {
            keys = page;
            continue;
        }
        for (hnsw::NodeId i = first % kPageNodes; i <= (end - 1) % kPageNodes; ++i)
            combined_keys_[i] =
                (*keys)[i] == 0 || (*page)[i] == 0 ? 0 : std::rotl((*keys)[i] * kOddFactor, 31) ^ (*page)[i];
        keys = &combined_keys_;
    }
    return *keys;
}

[[gnu::noinline]] bool ElementFilter::test_uncached(hnsw::NodeId node, std::uint64_t key) {
    const std::size_t slot = key & (cache_.size() - 1);
    if (key != 0 && cache_[slot ^ 1].key == key) return cache_[slot ^ 1].is_match;
    const Bytes attributes = elements_[node].attributes();
    spent_ns_ += filter_->estimate_ns(attributes);
    const bool is_match = filter_->matches(attributes);
    if (key != 0) cache_[cache_[slot].key == 0 ? slot : slot ^ 1] = {key, is_match};
    return is_match;
}

hnsw::NodeId ElementFilter::select(hnsw::NodeId first, hnsw::NodeId end, std::vector<hnsw::NodeId>& matches) {
    const std::size_t step_end_ns = spent_ns_ + hnsw::kStepNs;
    const std::span<const Cached> cache{cache_};
    std::array<hnsw::NodeId, kPageNodes> found;
    while (first < end && spent_ns_ < step_end_ns) {
        const hnsw::NodeId page_end = std::min(end, first - first % kPageNodes + kPageNodes);
        const Fingerprints::Page& keys = keys_of(first, page_end);
        hnsw::NodeId* found_end = found.data();
        hnsw::NodeId node = first;
        while (node < page_end) {
            const std::uint64_t key = keys[node % kPageNodes];
            const Cached& cached = cache[key & (cache.size() - 1)];
            *found_end = node++;  // no branch depends on the result
            if (key != 0 && cached.key == key) [[likely]] {
                found_end += static_cast<int>(cached.is_match);
                continue;
            }
            found_end += static_cast<int>(test_uncached(node - 1, key));
            if (spent_ns_ >= step_end_ns) break;
        }
        matches.insert(matches.end(), found.data(), found_end);
        spent_ns_ += kCachedTestNs * (node - first);
        first = node;
    }
    return first;
}

}  // namespace keel::vector_set
