// SPDX-License-Identifier: BSD-3-Clause
//
// One cuckoo table (Fan et al., 2014): buckets of one-byte fingerprints, in which 0 marks a free slot.
//
// Invariant: the number of buckets is a power of two. So each of a fingerprint's two buckets leads to the other one,
// and to both of its buckets in any smaller table.
#pragma once

#include <cstdint>

#include "datatypes/encodings/murmur.h"
#include "datatypes/extension/zeroed_buffer.h"

namespace keel::cuckoo {

inline constexpr char kFreeSlot = 0;

// A fingerprint and one of its buckets, before reduction to the size of a table.
struct Probe {
    std::uint64_t bucket;
    char fingerprint;

    static Probe of(Bytes item) {
        const std::uint64_t hash = murmur64(item, 0);
        return {hash, static_cast<char>(hash % 255 + 1)};
    }
    [[nodiscard]] std::uint64_t other_bucket() const {
        return bucket ^ (std::uint64_t{static_cast<unsigned char>(fingerprint)} * kMurmur32Multiplier);
    }
};

class SubFilter {
  public:
    SubFilter(ZeroedBuffer slots, std::size_t bucket_size)
        : data(std::move(slots)), bucket_size_(bucket_size), mask_(data.size() / bucket_size - 1) {}

    [[nodiscard]] std::uint64_t buckets() const { return mask_ + 1; }
    [[nodiscard]] std::size_t count(Probe probe) const;

    // These return false, and leave the table unchanged, if they do not succeed.
    bool insert(Probe probe) { return replace(probe, kFreeSlot, probe.fingerprint); }
    bool erase(Probe probe) { return replace(probe, probe.fingerprint, kFreeSlot); }
    // Frees a slot by moving up to `max_iterations` fingerprints to their other bucket.
    bool insert_by_eviction(Probe probe, std::size_t max_iterations);

    ZeroedBuffer data;

  private:
    [[nodiscard]] std::size_t offset_of(std::uint64_t bucket) const { return (bucket & mask_) * bucket_size_; }
    bool replace_in(std::uint64_t bucket, char from, char to);
    bool replace(Probe probe, char from, char to) {
        return replace_in(probe.bucket, from, to) || replace_in(probe.other_bucket(), from, to);
    }

    std::size_t bucket_size_;
    std::uint64_t mask_;
};

}  // namespace keel::cuckoo
