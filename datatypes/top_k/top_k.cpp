// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/top_k/top_k.h"

#include "datatypes/top_k/decay.h"

namespace keel::top_k {

namespace {

constexpr std::uint32_t kFingerprintSeed = 1919;

struct Cell {
    std::uint32_t fingerprint;
    std::uint32_t counter;
};

std::uint64_t pack(Cell cell) { return std::uint64_t{cell.counter} << 32 | cell.fingerprint; }
Cell unpack(std::uint64_t bits) { return {static_cast<std::uint32_t>(bits), static_cast<std::uint32_t>(bits >> 32)}; }

}  // namespace

std::unique_ptr<Heap::Item> TopK::add(Bytes item, std::uint32_t increment) {
    const std::uint32_t fingerprint = murmur32(item, kFingerprintSeed);
    Random random{pack({fingerprint, collisions_})};
    bool collided = false;
    std::uint32_t highest = 0;
    for (std::size_t row = 0; row < cells_.depth(); ++row) {
        const std::size_t index = cells_.index_of(item, row);
        Cell cell = unpack(cells_.get(index));
        if (cell.counter == 0 || cell.fingerprint == fingerprint) {
            cell = {fingerprint, sketch::add_saturating(cell.counter, increment)};
        } else {
            collided = true;
            const Collision left = apply_decay({cell.counter, increment}, decay_, random);
            // The occurrence that empties the cell is the first one counted in it.
            cell = left.counter == 0 ? Cell{fingerprint, left.occurrences + 1} : Cell{cell.fingerprint, left.counter};
        }
        cells_.set(index, pack(cell));
        if (cell.fingerprint == fingerprint) highest = std::max(highest, cell.counter);
    }
    if (collided) ++collisions_;
    return heap_.offer(item, fingerprint, highest);
}

std::uint32_t TopK::estimate(Bytes item) const {
    const std::uint32_t fingerprint = murmur32(item, kFingerprintSeed);
    std::uint32_t highest = 0;
    for (std::size_t row = 0; row < cells_.depth(); ++row) {
        const Cell cell = unpack(cells_.get(cells_.index_of(item, row)));
        if (cell.fingerprint == fingerprint) highest = std::max(highest, cell.counter);
    }
    return highest;
}

}  // namespace keel::top_k
