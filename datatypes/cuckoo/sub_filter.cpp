// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/cuckoo/sub_filter.h"

namespace keel::cuckoo {

std::size_t SubFilter::count(Probe probe) const {
    const char* const first = data.data() + offset_of(probe.bucket);
    const char* const second = data.data() + offset_of(probe.other_bucket());
    std::size_t matches = 0;
    for (std::size_t i = 0; i < bucket_size_; ++i) {
        matches += std::size_t{first[i] == probe.fingerprint} + std::size_t{second[i] == probe.fingerprint};
    }
    return first == second ? matches / 2 : matches;
}

bool SubFilter::replace_in(std::uint64_t bucket, char from, char to) {
    char* const slots = data.data() + offset_of(bucket);
    for (std::size_t i = 0; i < bucket_size_; ++i) {
        if (slots[i] != from) continue;
        slots[i] = to;
        return true;
    }
    return false;
}

bool SubFilter::insert_by_eviction(Probe probe, std::size_t max_iterations) {
    // The victim depends only on the step, so that replicas agree and the walk can be reversed without a record.
    const auto swap_with_victim = [&](std::size_t step) {
        std::swap(probe.fingerprint, data.data()[offset_of(probe.bucket) + step % bucket_size_]);
    };
    for (std::size_t step = 0; step < max_iterations; ++step) {
        swap_with_victim(step);
        probe.bucket = probe.other_bucket();
        if (replace_in(probe.bucket, kFreeSlot, probe.fingerprint)) return true;
    }
    for (std::size_t step = max_iterations; step-- > 0;) {
        probe.bucket = probe.other_bucket();
        swap_with_victim(step);
    }
    return false;
}

}  // namespace keel::cuckoo
