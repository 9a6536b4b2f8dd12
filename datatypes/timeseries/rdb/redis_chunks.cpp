// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rdb/redis_chunks.h"

#include <algorithm>
#include <array>
#include <bit>
#include <climits>
#include <cmath>
#include <cstring>

#include "datatypes/timeseries/rdb/fields.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

static_assert(std::endian::native == std::endian::little, "words are saved as they are in memory");

constexpr std::array kIntervalWidths{0U, 5U, 8U, 11U, 15U, 32U, 64U};
constexpr unsigned kMaxOnes = kIntervalWidths.size() - 1;
constexpr unsigned kLeadingBits = 5;
constexpr unsigned kLengthBits = 6;
constexpr unsigned kMaxLeading = (1U << kLeadingBits) - 1;
// Space for one sample beyond the end, so that bounds are checked once per sample.
constexpr std::size_t kSpareWords = 5;
// A chunk is one step of saving.
constexpr std::uint32_t kMaxSavedChunkBytes = 4096;

std::uint64_t sign_extended(std::uint64_t value, unsigned width) {
    if (width == 0) return 0;
    return static_cast<std::uint64_t>(static_cast<std::int64_t>(value << (kWordBits - width)) >> (kWordBits - width));
}

struct GorillaState {
    std::uint64_t time = 0;
    std::uint64_t interval = 0;
    std::uint64_t value = 0;
    unsigned leading = kWordBits / 2;
    unsigned trailing = kWordBits / 2;

    [[nodiscard]] unsigned window() const { return kWordBits - leading - trailing; }

    void put_time(BitWriter& out, std::uint64_t next) {
        const std::uint64_t difference = next - time - interval;
        unsigned ones = 0;
        while (sign_extended(difference, kIntervalWidths[ones]) != difference) ++ones;
        out.put((1U << ones) - 1, std::min(ones + 1, kMaxOnes));
        out.put(difference, kIntervalWidths[ones]);
        interval += difference;
        time = next;
    }

    void put_value(BitWriter& out, std::uint64_t next) {
        const std::uint64_t changed = std::exchange(value, next) ^ next;
        if (changed == 0) return out.put(0, 1);
        const unsigned high = std::min(static_cast<unsigned>(std::countl_zero(changed)), kMaxLeading);
        const auto low = static_cast<unsigned>(std::countr_zero(changed));
        if (high >= leading && low >= trailing && (high - leading) + (low - trailing) < kLeadingBits + kLengthBits) {
            out.put(0b01, 2);
        } else {
            leading = high;
            trailing = low;
            out.put(0b11, 2);
            out.put(leading, kLeadingBits);
            out.put(window() - 1, kLengthBits);
        }
        out.put(changed >> trailing, window());
    }

    // Returns false if the bits are invalid.
    bool take(BitReader& in) {
        const unsigned ones = std::min(static_cast<unsigned>(std::countr_one(in.peek())), kMaxOnes);
        in.position += std::min(ones + 1, kMaxOnes);
        interval += sign_extended(in.take(kIntervalWidths[ones]), kIntervalWidths[ones]);
        time += interval;
        if (in.take(1) == 0) return true;
        if (in.take(1) == 1) {
            leading = static_cast<unsigned>(in.take(kLeadingBits));
            const auto length = static_cast<unsigned>(in.take(kLengthBits)) + 1;
            if (leading + length > kWordBits) return false;
            trailing = kWordBits - leading - length;
        }
        value ^= in.take(window()) << trailing;
        return true;
    }
};

// Encodes one chunk after the other. An empty series has one empty chunk, as in Redis.
class ChunkEncoder {
  public:
    ChunkEncoder(const Samples& samples, ChunkFormat format)
        : cursor_(samples.range(0, kMaxTimestamp)),
          next_(cursor_.next()),
          bytes_(std::min(format.max_bytes, kMaxSavedChunkBytes)),
          is_compressed_(format.is_compressed) {}

    [[nodiscard]] bool has_more() const { return next_ != nullptr; }
    [[nodiscard]] bool has_nan() const { return has_nan_; }

    void fill() {
        words_.assign(bytes_ / sizeof(std::uint64_t) + kSpareWords, 0);
        if (next_ == nullptr) return;
        first_ = {.time = static_cast<std::uint64_t>(next_->time), .value = std::bit_cast<std::uint64_t>(next_->value)};
        state_ = first_;
        bits_ = 0;
        for (count_ = 0; next_ != nullptr && append(*next_); next_ = cursor_.next(), ++count_)
            has_nan_ = has_nan_ || std::isnan(next_->value);
    }

    void save(ModuleSaver& out) const {
        if (is_compressed_) {
            save_fields(out, bytes_, count_, bits_, first_.value, first_.time, state_.time, state_.interval,
                        state_.value, state_.leading, state_.trailing);
        } else {
            save_fields(out, first_.time, count_, bytes_);
        }
        out.string({reinterpret_cast<const char*>(words_.data()), bytes_});
    }

  private:
    bool append(Sample sample) {
        GorillaState state = state_;
        std::uint32_t bits = bits_;
        BitWriter out{words_.data(), 1, bits};
        const auto time = static_cast<std::uint64_t>(sample.time);
        const auto value = std::bit_cast<std::uint64_t>(sample.value);
        if (!is_compressed_) {
            out.put(time, kWordBits);
            out.put(value, kWordBits);
        } else if (count_ > 0) {
            state.put_time(out, time);
            state.put_value(out, value);
        }
        if (bits > bytes_ * CHAR_BIT) {
            // Redis may append to this chunk, so the unused bits must be zero.
            const auto partial = words_.begin() + bits_ / kWordBits;
            *partial = low_bits(*partial, bits_ % kWordBits);
            std::fill(partial + 1, words_.end(), 0);
            return false;
        }
        state_ = state;
        bits_ = bits;
        return true;
    }

    Samples::Cursor cursor_;
    const Sample* next_;
    std::uint32_t bytes_;
    bool is_compressed_;
    bool has_nan_ = false;
    std::vector<std::uint64_t> words_;
    GorillaState first_;
    GorillaState state_;
    std::uint32_t count_ = 0;
    std::uint32_t bits_ = 0;
};

Status append_loaded(Samples& samples, std::uint64_t time, std::uint64_t value, ChunkFormat format) {
    Sample sample{from_redis_time(time), std::bit_cast<double>(value)};
    if (const Sample* const newest = samples.last(); newest != nullptr && sample.time <= newest->time) {
        if (time <= std::uint64_t{kMaxTimestamp}) return kCorruptSeries;
        sample.time = add_checked(newest->time, 1).value_or(kMaxTimestamp);
    }
    samples.put(sample, format);
    return {};
}

Status load_plain_chunk(ModuleLoader& in, ChunkFormat format, Samples& samples) {
    std::uint64_t unused = 0;
    std::uint64_t count = 0;
    KEEL_TRY(load_fields(in, unused, count, unused));
    KEEL_TRY(const Bytes data, in.string());
    if (count > data.size() / sizeof(Sample)) return kCorruptSeries;
    for (const char* at = data.data(); count-- > 0; at += sizeof(Sample)) {
        const auto value = load_le<std::uint64_t>(at + sizeof(Timestamp));
        KEEL_TRY(append_loaded(samples, load_le<std::uint64_t>(at), value, format));
    }
    return {};
}

Status load_compressed_chunk(ModuleLoader& in, ChunkFormat format, Samples& samples) {
    std::uint64_t unused = 0;
    std::uint64_t count = 0;
    std::uint64_t bits = 0;
    std::uint64_t last_time = 0;
    GorillaState state;
    KEEL_TRY(load_fields(in, unused, count, bits, state.value, state.time, last_time, unused, unused, unused, unused));
    KEEL_TRY(const Bytes data, in.string());
    if (bits > data.size() * CHAR_BIT) return kCorruptSeries;
    std::vector<std::uint64_t> words(words_for(bits) + kSpareWords);
    if (bits > 0) std::memcpy(words.data(), data.data(), (bits + CHAR_BIT - 1) / CHAR_BIT);
    BitReader reader{words.data(), 1};
    for (std::uint64_t i = 0; i < count; ++i) {
        if (i > 0 && (!state.take(reader) || reader.position > bits)) return kCorruptSeries;
        KEEL_TRY(append_loaded(samples, state.time, state.value, format));
    }
    if (count > 0 && state.time != last_time) return kCorruptSeries;
    return {};
}

}  // namespace

Steps survey_chunks(const Samples& samples, ChunkFormat format, ChunkSurvey& survey) {
    ChunkEncoder encoder{samples, format};
    do {
        if (survey.chunks++ > 0) co_await kEndOfStep;
        encoder.fill();
    } while (encoder.has_more());
    survey.has_nan = encoder.has_nan();
}

Steps save_chunks(const Samples& samples, ChunkFormat format, ChunkSurvey survey, ModuleSaver& out) {
    out.number(survey.chunks);
    ChunkEncoder encoder{samples, format};
    for (std::uint64_t i = 0; i < survey.chunks; ++i) {
        if (i > 0) co_await kEndOfStep;
        encoder.fill();
        encoder.save(out);
    }
}

Status load_chunks(ModuleLoader& in, ChunkFormat format, Samples& samples) {
    KEEL_TRY(const std::uint64_t chunks, in.count(kMinPartBytes));
    const auto load_chunk = format.is_compressed ? load_compressed_chunk : load_plain_chunk;
    for (std::uint64_t i = 0; i < chunks; ++i) KEEL_TRY(load_chunk(in, format, samples));
    return {};
}

}  // namespace keel::timeseries
