// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/ring.h"

namespace keel::array {

Ranges ranges_before(const Array& ring, Index cursor, std::uint64_t count) {
    const std::uint64_t length = ring.length();
    KEEL_CHECK(count <= length);
    const std::uint64_t newer = std::min(count, cursor);
    Ranges ranges;
    if (newer < count) ranges.push_back({length - (count - newer), length - 1});
    if (newer > 0) ranges.push_back({cursor - newer, cursor - 1});
    return ranges;
}

bool needs_resize(const Array& ring, std::uint64_t size) {
    const std::uint64_t length = ring.length();
    return size < length || (size > length && ring.cursor != 0 && ring.cursor < length);
}

Steps resize_ring(const Array& ring, std::uint64_t size, Array& resized) {
    // NOLINTNEXTLINE(clang-analyzer-core.DivideZero): needs_resize() is false for an empty ring
    const Index cursor = ring.cursor % ring.length();
    const std::uint64_t kept = last_position_where(std::min(size, ring.count()) + 1, [&](std::uint64_t count) {
        return std::ranges::all_of(ranges_before(ring, cursor, count),
                                   [&](Range range) { return ring.count(range) == range.size(); });
    });
    const Ranges ranges = ranges_before(ring, cursor, kept);
    Writer writer{resized};
    StepMeter meter;
    for (const Range range : ranges) {
        for (Scan scan{ring, range}; scan.next();) {
            writer.set(resized.cursor++, scan.element());
            if (meter.add(0)) co_await kEndOfStep;
        }
    }
    writer.flush();
}

}  // namespace keel::array
