// SPDX-License-Identifier: BSD-3-Clause
//
// Segment: 1 to 256 consecutive samples, encoded together by column. It is the unit that reads decode and that late
// samples encode again. These bytes stay in memory, so the layout may change between releases.
//
//     | bytes u16 | samples - 1 u8 | code u8 | first time i64 | times | first integer varint | integers | literals |
//
// Times and integers are packed columns (packed_integers.h). The code says what the integers are:
//
//     decimal   value * 10^scale. A run of equal values that do not fit is a literal: index u8, length - 1 u8, double.
//     binary    the bits of the doubles, without the low zeros that they have in common
//     plain     there are no columns: the samples follow the first time as they are
//
// Uneven times or values use the adaptive code of columns.h instead, if that is smaller. It is slower to decode.
#pragma once

#include <array>
#include <span>

#include "datatypes/timeseries/packed_integers.h"
#include "datatypes/timeseries/sample.h"
#include "protocol/base/bytes.h"

namespace keel::timeseries {

inline constexpr std::size_t kMaxSegmentSamples = kMaxPackedCount;

// A view. The 8 bytes after the segment must be readable.
class Segment {
  public:
    static constexpr std::size_t kHeaderBytes = 12;
    static constexpr std::size_t kLiteralBytes = 10;
    using Buffer = std::array<char, kHeaderBytes + kMaxVarintBytes + 2 * kMaxPackedBytes +
                                        kMaxSegmentSamples * kLiteralBytes + sizeof(std::uint64_t)>;

    // The result points into `buffer`.
    static Bytes encode(std::span<const Sample> samples, bool is_compressed, Buffer& buffer);

    explicit Segment(const char* data) : data_(data) {}

    [[nodiscard]] std::size_t bytes() const { return load_le<std::uint16_t>(data_); }
    [[nodiscard]] std::size_t size() const { return load_le<std::uint8_t>(data_ + kSizeAt) + std::size_t{1}; }
    [[nodiscard]] Timestamp first_time() const { return load_le<Timestamp>(data_ + kFirstTimeAt); }
    // Writes size() samples.
    void decode(Sample* out) const;

  private:
    static constexpr std::size_t kSizeAt = 2;
    static constexpr std::size_t kCodeAt = 3;
    static constexpr std::size_t kFirstTimeAt = 4;

    void decode_columns(Sample* out) const;

    const char* data_;
};

}  // namespace keel::timeseries
