// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/segment.h"

#include <algorithm>
#include <bit>
#include <climits>
#include <cmath>
#include <cstring>

#include "datatypes/timeseries/columns.h"
#include "datatypes/timeseries/decimals.h"
#include "protocol/base/cpu_dispatch.h"

namespace keel::timeseries {

namespace {

static_assert(std::endian::native == std::endian::little, "a prefix of the bytes of a bit stream holds its first bits");

// A code below kBinaryCode is a scale. Above it, the excess is the number of low zeros.
constexpr unsigned kBinaryCode = kNoScale;
constexpr unsigned kPlainCode = kBinaryCode + kWordBits;
constexpr unsigned kAdaptiveCode = kPlainCode + 1;
constexpr unsigned kAdaptiveTimesFlag = 0x80;

using SegmentColumn = std::array<std::uint64_t, kMaxSegmentSamples>;
using AdaptiveWords = std::array<std::uint64_t, words_for(kMaxSegmentSamples* kMaxCodeBits) + 2>;

struct WrittenValues {
    unsigned code;
    bool is_uneven;
};

std::uint64_t value_bits_of(const Sample& sample) { return std::bit_cast<std::uint64_t>(sample.value); }

bool repeats_previous(std::span<const Sample> samples, std::size_t i) {
    return i > 0 && value_bits_of(samples[i]) == value_bits_of(samples[i - 1]);
}

// The median scale of a few values, or kNoScale. Repeated values and NaNs cost little with any scale, and are skipped.
unsigned estimate_scale(std::span<const Sample> samples) {
    constexpr std::size_t kPicks = 7;
    std::array<std::size_t, kNoScale + 1> count_by_scale{};
    std::size_t picked = 0;
    for (std::size_t i = 0; i < samples.size(); ++i) {
        if (repeats_previous(samples, i) || std::isnan(samples[i].value)) continue;
        ++count_by_scale[shortest_scale(samples[i].value)];
        ++picked;
        i += samples.size() / kPicks;
    }
    unsigned scale = 0;
    for (std::size_t covered = count_by_scale[0]; 2 * covered < picked;) covered += count_by_scale[++scale];
    return scale;
}

// The values of a segment as scaled integers.
class DecimalColumn {
  public:
    DecimalColumn(std::span<const Sample> samples, unsigned estimated_scale) : samples_(samples) {
        convert(estimated_scale);
        if (!has_literals_) return;
        if (const unsigned better = cheapest_scale(); better != scale_) convert(better);
        for (std::size_t i = 0; i < samples_.size(); ++i)
            if (errors_[i] != 0) integers_[i] = i == 0 ? 0 : integers_[i - 1];
    }

    WrittenValues write(char*& out) const {
        put_varint(out, integers_[0]);
        const bool is_uneven = pack_integers(out, {integers_.data(), samples_.size()});
        for (std::size_t i = 0; has_literals_ && i < samples_.size(); ++i) {
            if (errors_[i] == 0) continue;
            const std::size_t start = i;
            while (i + 1 < samples_.size() && repeats_previous(samples_, i + 1)) ++i;
            out[0] = static_cast<char>(start);
            out[1] = static_cast<char>(i - start);
            store_le(out + 2, value_bits_of(samples_[i]));
            out += Segment::kLiteralBytes;
        }
        return {scale_, is_uneven};
    }

  private:
    void convert(unsigned scale) {
        const std::span<const Sample> samples = samples_;
        std::uint64_t any_error = 0;
        for (std::size_t i = 0; i < samples.size(); ++i) {
            const ScaledValue value = scaled(samples[i].value, scale);
            integers_[i] = value.integer;
            errors_[i] = value.error;
            any_error |= value.error;
        }
        scale_ = scale;
        has_literals_ = any_error != 0;
    }

    // A larger scale saves literals, but widens every integer.
    [[nodiscard]] unsigned cheapest_scale() const {
        constexpr double kBitsPerDigit = 3.3;
        std::array<double, kNoScale + 1> saved_bits{};
        for (std::size_t i = 0; i < samples_.size(); ++i) {
            if (errors_[i] != 0 && !repeats_previous(samples_, i))
                saved_bits[shortest_scale(samples_[i].value)] += Segment::kLiteralBytes * CHAR_BIT;
        }
        unsigned best = scale_;
        double gain = 0;  // over the best scale so far
        for (unsigned scale = scale_ + 1; scale < kNoScale; ++scale) {
            gain += saved_bits[scale] - kBitsPerDigit * static_cast<double>(samples_.size());
            if (gain <= 0) continue;
            best = scale;
            gain = 0;
        }
        return best;
    }

    std::span<const Sample> samples_;
    unsigned scale_ = 0;
    bool has_literals_ = false;
    SegmentColumn integers_;
    SegmentColumn errors_;
};

WrittenValues write_binary_values(char*& out, std::span<const Sample> samples) {
    std::uint64_t all_bits = std::uint64_t{1} << (kWordBits - 1);
    for (const Sample& sample : samples) all_bits |= value_bits_of(sample);
    const auto zeros = static_cast<unsigned>(std::countr_zero(all_bits));
    SegmentColumn integers;
    for (std::size_t i = 0; i < samples.size(); ++i) integers[i] = value_bits_of(samples[i]) >> zeros;
    put_varint(out, value_bits_of(samples.front()) >> zeros);
    return {kBinaryCode + zeros, pack_integers(out, {integers.data(), samples.size()})};
}

// Replaces the bytes from `start` to `end` with the adaptive code of that field, if it is smaller.
template <typename Column, typename Field>
[[gnu::flatten]] bool replace_if_smaller(char* start, char*& end, Column column, std::span<const Sample> samples,
                                         Field Sample::*field) {
    AdaptiveWords words{};
    std::uint16_t bits = 0;
    for (const Sample& sample : samples) column.put({words.data(), 1, bits}, sample.*field);
    if (start + bytes_for(bits) >= end) return false;
    std::memcpy(start, words.data(), bytes_for(bits));
    end = start + bytes_for(bits);
    return true;
}

// Other bytes may follow the column before `end`.
template <typename Column>
[[gnu::flatten]] void read_adaptive(const char*& in, const char* end, Column column, std::span<std::uint64_t> out) {
    AdaptiveWords words{};
    std::memcpy(words.data(), in, std::min(static_cast<std::size_t>(end - in), sizeof(words)));
    BitReader reader{words.data(), 1};
    for (std::uint64_t& bits : out) bits = std::bit_cast<std::uint64_t>(column.take(reader));
    in += bytes_for(reader.position);
}

// Returns the code.
unsigned write_columns(char*& out, std::span<const Sample> samples) {
    KEEL_CHECK(!samples.empty());
    SegmentColumn times;
    for (std::size_t i = 0; i < samples.size(); ++i) times[i] = static_cast<std::uint64_t>(samples[i].time);
    char* const times_start = out;
    const bool has_adaptive_times =
        pack_integers(out, {times.data(), samples.size()}) &&
        replace_if_smaller(times_start, out, TimeColumn{samples.front().time}, samples, &Sample::time);
    char* const values_start = out;
    const unsigned scale = estimate_scale(samples);
    auto [code, is_uneven] =
        scale == kNoScale ? write_binary_values(out, samples) : DecimalColumn{samples, scale}.write(out);
    if (is_uneven && replace_if_smaller(values_start, out, ValueColumn{}, samples, &Sample::value))
        code = kAdaptiveCode;
    return has_adaptive_times ? code | kAdaptiveTimesFlag : code;
}

}  // namespace

Bytes Segment::encode(std::span<const Sample> samples, bool is_compressed, Buffer& buffer) {
    char* out = buffer.data() + kHeaderBytes;
    unsigned code = kPlainCode;
    if (is_compressed) {
        code = with_best_instructions([&] { return write_columns(out, samples); });
    } else {
        std::memcpy(out, samples.data(), samples.size_bytes());
        out += samples.size_bytes();
    }
    const Bytes encoded{buffer.data(), out};
    store_le(buffer.data(), static_cast<std::uint16_t>(encoded.size()));
    buffer[kSizeAt] = static_cast<char>(samples.size() - 1);
    buffer[kCodeAt] = static_cast<char>(code);
    store_le(buffer.data() + kFirstTimeAt, samples.front().time);
    return encoded;
}

void Segment::decode(Sample* out) const {
    with_best_instructions([this, out] { decode_columns(out); });
}

void Segment::decode_columns(Sample* out) const {
    const std::size_t count = size();
    const unsigned flagged_code = load_le<std::uint8_t>(data_ + kCodeAt);
    const unsigned code = flagged_code & ~kAdaptiveTimesFlag;
    const char* const end = data_ + bytes();
    const char* in = data_ + kHeaderBytes;
    if (code == kPlainCode) {
        std::memcpy(out, in, count * sizeof(Sample));
        return;
    }
    SegmentColumn times;
    SegmentColumn integers;
    if (flagged_code != code)
        read_adaptive(in, end, TimeColumn{first_time()}, {times.data(), count});
    else
        unpack_integers(in, static_cast<std::uint64_t>(first_time()), {times.data(), count});
    if (code == kAdaptiveCode) {
        read_adaptive(in, end, ValueColumn{}, {integers.data(), count});
    } else {
        const std::uint64_t first = take_varint(in);
        unpack_integers(in, first, {integers.data(), count});
    }
    if (code >= kBinaryCode) {
        const unsigned zeros = code == kAdaptiveCode ? 0 : code - kBinaryCode;
        for (std::size_t i = 0; i < count; ++i)
            out[i] = {static_cast<Timestamp>(times[i]), std::bit_cast<double>(integers[i] << zeros)};
        return;
    }
    for (std::size_t i = 0; i < count; ++i) out[i] = {static_cast<Timestamp>(times[i]), unscaled(integers[i], code)};
    for (; in != end; in += kLiteralBytes) {
        const std::span run{out + load_le<std::uint8_t>(in), load_le<std::uint8_t>(in + 1) + std::size_t{1}};
        for (Sample& sample : run) sample.value = std::bit_cast<double>(load_le<std::uint64_t>(in + 2));
    }
}

}  // namespace keel::timeseries
