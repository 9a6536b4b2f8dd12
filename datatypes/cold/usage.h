// SPDX-License-Identifier: BSD-3-Clause
//
// What the cold values of the process occupy. It is global, like the heaps, because TypeOps::destroy has no context. It
// is atomic because values are also released by the lazy-free and snapshot threads.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>

namespace keel::cold {

inline constexpr std::uint32_t kSegmentBytes = std::uint32_t{4} << 20;
inline constexpr std::uint32_t kMaxSegments = std::uint32_t{1} << 22;
inline constexpr unsigned kCodecCount = 64;

// Of one segment of the log. It may be reused once `references` is 0.
struct SegmentUsage {
    std::atomic<std::uint32_t> references{};  // entries and Refs
    std::atomic<std::uint32_t> generation{};  // how often it was opened for writing
    std::atomic<std::uint64_t> live_bytes{};  // of the records that entries point to
    std::atomic<std::uint64_t> run_bytes{};   // of the record that starts here, if it has segments of its own
};

class Usage {
  public:
    struct Total {
        std::atomic<std::uint64_t> keys{};
        std::atomic<std::uint64_t> bytes{};
    };
    Total uncompressed;
    Total compressed;
    Total disk;
    std::atomic<std::uint64_t> large_keys{};    // of any of these
    std::atomic<std::uint64_t> buffer_bytes{};  // see persistence/tier/uncounted_bytes.h
    // Of the values that reads have made hot above maxmemory. It counts for the pool until others were cooled instead.
    std::uint64_t read_excess_bytes = 0;
    std::array<std::atomic<std::uint64_t>, kCodecCount> blobs_by_codec{};

    [[nodiscard]] std::uint64_t keys() const { return uncompressed.keys + compressed.keys + disk.keys; }
    // On the event loop, before the first record of the segment exists.
    void add_segment(std::uint32_t index) {
        if (!pages_[index / kPageSegments]) pages_[index / kPageSegments] = std::make_unique<Page>();
    }
    [[nodiscard]] SegmentUsage& segment(std::uint32_t index) {
        return (*pages_[index / kPageSegments])[index % kPageSegments];
    }

  private:
    static constexpr std::uint32_t kPageSegments = 2048;
    using Page = std::array<SegmentUsage, kPageSegments>;
    std::array<std::unique_ptr<Page>, kMaxSegments / kPageSegments> pages_{};
};

inline constinit Usage usage;

}  // namespace keel::cold
