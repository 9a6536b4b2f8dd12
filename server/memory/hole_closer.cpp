// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/hole_closer.h"

#include <algorithm>

#include "datatypes/encodings/small_heap.h"
#include "datatypes/encodings/used_memory.h"
#include "datatypes/keyspace/compactor.h"
#include "protocol/base/memory_meter.h"

namespace keel {

std::uint64_t HoleCloser::hole_bytes() const {
    return guard_.footprint_bytes() - std::min<std::uint64_t>(guard_.footprint_bytes(), used_memory());
}

bool HoleCloser::has_much_changed() const {
    const std::uint64_t much = guard_.margin_bytes() / 8;
    const std::uint64_t allocated = thread_allocated_bytes();
    if (allocated == 0) return false;  // without jemalloc, where malloced_bytes() is slow
    return allocated - allocated_bytes_ >= much || malloced_bytes() + much <= malloced_bytes_;
}

bool HoleCloser::is_pass_due(std::uint64_t wanted_bytes) const {
    const std::uint64_t useful_bytes = std::max(guard_.margin_bytes(), settings_.limit_bytes / 32);
    return allocatable_bytes() < guard_.margin_bytes() + wanted_bytes && hole_bytes() > left_bytes_ + useful_bytes;
}

void HoleCloser::work() {
    if (has_much_changed()) [[unlikely]]
        look(0);
}

void HoleCloser::make_room(std::uint64_t wanted_bytes) {
    if (has_much_changed() || is_pass_due(wanted_bytes)) look(wanted_bytes);
}

void HoleCloser::look(std::uint64_t wanted_bytes) {
    allocated_bytes_ = thread_allocated_bytes();
    malloced_bytes_ = malloced_bytes();
    if (settings_.limit_bytes == 0) return;
    guard_.measure_within_command();
    if (allocatable_bytes() < guard_.margin_bytes() + wanted_bytes) {
        purge_allocator_above(guard_.margin_bytes() / 16);
        guard_.measure_within_command();
    }
    left_bytes_ = std::min(left_bytes_, hole_bytes());
    if (!is_pass_due(wanted_bytes) || keyspace_.beside_child() || !may_wait_()) return;
    compact_at_once(keyspace_, clock_, background_);
    guard_.measure_within_command();
    // A load on the tier's thread prevents the pass, which must then be tried again.
    if (!small_heap().shared()) left_bytes_ = hole_bytes();
}

}  // namespace keel
