// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/top_keys.h"

#include <fmt/core.h>

#include <algorithm>

namespace keel {

void TopKeys::add(Bytes key, std::uint64_t weight) {
    // The hash keeps long names with the same beginning apart.
    constexpr std::size_t kMaxNameBytes = 1024;
    constexpr std::size_t kKeptBytes = 960;
    std::string shortened;
    if (key.size() > kMaxNameBytes) {
        shortened = fmt::format("{}... ({} more bytes, {:016x})", key.substr(0, kKeptBytes), key.size() - kKeptBytes,
                                hash_bytes(key));
        key = shortened;
    }
    total_ += weight;
    const auto found = keys_.find(key);
    if (found != keys_.end()) {
        found->second.seen += weight;
        return;
    }
    if (keys_.size() == 2 * kKept) forget_lighter_half();
    keys_.emplace(std::string{key}, Seen{weight, floor_});
}

void TopKeys::forget_lighter_half() {
    std::vector<std::uint64_t> weights;
    weights.reserve(keys_.size());
    for (const auto& [key, seen] : keys_) weights.push_back(seen.at_most());
    const auto heaviest_to_go = weights.begin() + kKept;
    std::nth_element(weights.begin(), heaviest_to_go, weights.end(), std::greater<>{});
    floor_ = *heaviest_to_go;
    std::erase_if(keys_, [this](const auto& key) { return key.second.at_most() <= floor_; });
}

std::vector<TopKeys::Weighed> TopKeys::heaviest(std::size_t most) const {
    std::vector<Weighed> out;
    for (const auto& [key, seen] : keys_) {
        if (seen.seen != 0) out.push_back({key, seen.seen});
    }
    const auto end = out.begin() + static_cast<std::ptrdiff_t>(std::min(most, out.size()));
    // By name where weights are equal, so that two answers agree.
    std::partial_sort(out.begin(), end, out.end(), [](const Weighed& a, const Weighed& b) {
        return a.weight != b.weight ? a.weight > b.weight : a.key < b.key;
    });
    out.erase(end, out.end());
    return out;
}

}  // namespace keel
