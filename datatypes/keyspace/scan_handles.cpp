// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/scan_handles.h"

#include <algorithm>
#include <utility>

namespace keel {

std::size_t ScanHandles::bytes_of(const OrderedWalk& walk) {
    constexpr std::size_t kContainerBytes = 40;  // the node's link and key, a bucket, and the queue's element
    return sizeof(Position) + kContainerBytes + walk.bound_bytes();
}

// Handles count against maxmemory, and must not displace much of a small cache.
void ScanHandles::fit_into(std::uint64_t max_memory) {
    constexpr std::uint64_t kMinBytes = std::uint64_t{64} << 10;
    constexpr std::uint64_t kShare = 100;
    max_bytes_ = max_memory == 0 ? kMaxBytes : std::clamp<std::uint64_t>(max_memory / kShare, kMinBytes, kMaxBytes);
    trim();
}

std::uint64_t ScanHandles::add(const Request& request, OrderedWalk walk, Random& random) {
    constexpr std::size_t kMaxBoundBytes = std::size_t{16} << 10;
    static_assert((kUnknown | kRandomBits) < 100'000'000'000'000);
    if (walk.bound_bytes() > kMaxBoundBytes) return kUnknown;
    std::uint64_t handle = kUnknown;
    while (handle == kUnknown || positions_.contains(handle)) handle = kUnknown | (random.next() & kRandomBits);
    bytes_ += bytes_of(positions_.emplace(handle, Position{request, std::move(walk)}).first->second.walk);
    by_age_.push_back(handle);
    trim();
    return handle;
}

const OrderedWalk* ScanHandles::find(const Request& request, std::uint64_t handle) const {
    const auto found = positions_.find(handle);
    return found != positions_.end() && found->second.request == request ? &found->second.walk : nullptr;
}

void ScanHandles::trim() {
    for (; bytes_ > max_bytes_; by_age_.pop_front()) {
        const auto oldest = positions_.find(by_age_.front());
        bytes_ -= bytes_of(oldest->second.walk);
        positions_.erase(oldest);
    }
}

}  // namespace keel
