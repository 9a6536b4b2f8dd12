// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rdb/redis_chunks.h"

#include <algorithm>
#include <array>
#include <bit>
#include <climits>
#include <cmath>
#include <cstring>
#include <utility>

#include "datatypes/timeseries/rdb/fields.h"
#include "protocol/base/cpu_dispatch.h"
#include "protocol/base/number.h"

namespace keel::timeseries {

namespace {

static_assert(std::endian::native == std::endian::little, "words are saved as they are in memory");

constexpr std::array kIntervalWidths{0U, 5U, 8U, 11U, 15U, 32U, 64U};
constexpr unsigned kMaxOnes = kIntervalWidths.size() - 1;
constexpr unsigned kLeadingBits = 5;
constexpr unsigned kLengthBits = 6;
constexpr unsigned kWindowHeadBits = 2 + kLeadingBits + kLengthBits;
constexpr unsigned kMaxLeading = (1U << kLeadingBits) - 1;
// Space for one sample beyond the end, so that bounds are checked once per sample.
constexpr std::size_t kSpareWords = 5;
// A chunk is one step of saving.
constexpr std::uint32_t kMaxSavedChunkBytes = 4096;
// Bounds the temporary memory of saving.
constexpr std::size_t kMaxKeptChunks = 256;
constexpr std::size_t kMaxSampleBits = kMaxOnes + kWordBits + kWindowHeadBits + kWordBits;

std::uint64_t sign_extended(std::uint64_t value, unsigned width) {
    if (width == 0) return 0;
    return static_cast<std::uint64_t>(static_cast<std::int64_t>(value << (kWordBits - width)) >> (kWordBits - width));
}

// By the width of a difference, with its sign.
constexpr auto kOnesByWidth = [] {
    std::array<std::uint8_t, kWordBits + 1> ones{};
    for (unsigned width = 0; width < ones.size(); ++width)
        while (kIntervalWidths[ones[width]] < width) ++ones[width];
    return ones;
}();

// Whether a value opens a new window is hard to predict, and the compiler would make a branch of the ?: operator.
unsigned select_by_mask(unsigned mask, unsigned if_set, unsigned if_clear) {
    return if_clear ^ ((if_set ^ if_clear) & mask);
}

// Bits that are still to be written, together with those that follow.
struct PendingBits {
    std::uint64_t bits;
    unsigned count;
};

PendingBits put_gorilla_time(GorillaState& state, BitPacker& out, std::uint64_t time) {
    const std::uint64_t difference = time - state.time - state.interval;
    state.time = time;
    if (difference == 0) return {0, 1};
    state.interval += difference;
    const unsigned ones = kOnesByWidth[width_of(zigzag_of(difference))];
    const std::uint64_t prefix = low_bits(~std::uint64_t{0}, ones);
    if (ones < kMaxOnes)
        return {prefix | low_bits(difference, kIntervalWidths[ones]) << (ones + 1), ones + 1 + kIntervalWidths[ones]};
    out.put(prefix, kMaxOnes);
    out.put_long(difference, kWordBits);
    return {0, 0};
}

void put_gorilla_value(GorillaState& state, BitPacker& out, PendingBits time, std::uint64_t value) {
    const std::uint64_t changed = std::exchange(state.value, value) ^ value;
    if (changed == 0) return out.put(time.bits, time.count + 1);
    const unsigned high = std::min(static_cast<unsigned>(std::countl_zero(changed)), kMaxLeading);
    const auto low = static_cast<unsigned>(std::countr_zero(changed));
    // A difference wraps around if the bits do not fit the previous window.
    const std::uint64_t wasted = std::uint64_t{high - state.leading} + std::uint64_t{low - state.trailing};
    const unsigned opens = 0U - unsigned{wasted >= kLeadingBits + kLengthBits};
    state.leading = select_by_mask(opens, high, state.leading);
    state.trailing = select_by_mask(opens, low, state.trailing);
    const std::uint64_t head = 1U | (opens & (2U | (high | (state.window() - 1) << kLeadingBits) << 2U));
    out.put(time.bits | head << time.count, time.count + select_by_mask(opens, kWindowHeadBits, 2));
    out.put_long(changed >> state.trailing, state.window());
}

// Works on copies, which the written bytes cannot alias.
void put_gorilla_samples(GorillaState& state, BitPacker& out, std::span<const Sample> samples) {
    GorillaState local = state;
    BitPacker packer = out;
    for (const Sample sample : samples) {
        const PendingBits time = put_gorilla_time(local, packer, static_cast<std::uint64_t>(sample.time));
        put_gorilla_value(local, packer, time, std::bit_cast<std::uint64_t>(sample.value));
    }
    state = local;
    out = packer;
}

// Returns false if the bits are invalid.
bool take_gorilla_sample(GorillaState& state, BitReader& in) {
    const auto peek_short = [&in] { return load_bits(reinterpret_cast<const char*>(in.words), in.position); };
    std::uint64_t head = peek_short();
    if ((head & 1U) == 0) {
        head >>= 1U;
        ++in.position;
    } else {
        const unsigned ones = std::min(static_cast<unsigned>(std::countr_one(head)), kMaxOnes);
        in.position += std::min(ones + 1, kMaxOnes);
        state.interval += sign_extended(in.take(kIntervalWidths[ones]), kIntervalWidths[ones]);
        head = peek_short();
    }
    state.time += state.interval;
    if ((head & 1U) == 0) {
        ++in.position;
        return true;
    }
    const unsigned opens = 0U - static_cast<unsigned>(head >> 1U & 1U);
    const auto length = static_cast<unsigned>(low_bits(head >> (2 + kLeadingBits), kLengthBits)) + 1;
    const unsigned window = select_by_mask(opens, length, state.window());
    state.leading = select_by_mask(opens, static_cast<unsigned>(low_bits(head >> 2U, kLeadingBits)), state.leading);
    if (state.leading + window > kWordBits) return false;
    state.trailing = kWordBits - state.leading - window;
    in.position += select_by_mask(opens, kWindowHeadBits, 2);
    const std::uint64_t changed =
        window <= kMaxShortBits ? low_bits(peek_short(), window) : low_bits(in.peek(), window);
    in.position += window;
    state.value ^= changed << state.trailing;
    return true;
}

std::uint32_t saved_chunk_bytes(ChunkFormat format) { return std::min(format.max_bytes, kMaxSavedChunkBytes); }

// Encodes one chunk after the other. An empty series has one empty chunk, as in Redis.
class ChunkEncoder {
  public:
    ChunkEncoder(const Samples& samples, Timestamp from, ChunkFormat format)
        : cursor_(samples.range(from, kMaxTimestamp)),
          bytes_(saved_chunk_bytes(format)),
          is_compressed_(format.is_compressed) {
        consume(0);
    }

    [[nodiscard]] bool has_more() const { return !run_.empty(); }
    [[nodiscard]] bool has_nan() const { return has_nan_; }

    RedisChunk next() {
        RedisChunk chunk;
        chunk.data.resize(bytes_ + kSpareWords * sizeof(std::uint64_t));
        if (!has_more()) return chunk;
        chunk.first = state_of(run_.front());
        if (is_compressed_)
            fill_compressed(chunk);
        else
            fill_plain(chunk);
        return chunk;
    }

  private:
    static GorillaState state_of(Sample sample) {
        return {.time = static_cast<std::uint64_t>(sample.time), .value = std::bit_cast<std::uint64_t>(sample.value)};
    }

    void consume(std::size_t count) {
        run_ = run_.subspan(count);
        if (!run_.empty()) return;
        run_ = cursor_.next_run();
        has_nan_ = has_nan_ || std::ranges::any_of(run_, [](const Sample& sample) { return std::isnan(sample.value); });
    }

    void fill_plain(RedisChunk& chunk) {
        while (const std::size_t count = std::min(run_.size(), bytes_ / sizeof(Sample) - chunk.count)) {
            std::memcpy(&chunk.data[chunk.count * sizeof(Sample)], run_.data(), count * sizeof(Sample));
            chunk.last = state_of(run_[count - 1]);
            chunk.count += count;
            consume(count);
        }
    }

    void fill_compressed(RedisChunk& chunk) {
        chunk.last = chunk.first;
        chunk.count = 1;
        BitPacker out{chunk.data.data()};
        for (consume(1); has_more();) {
            // The samples that certainly fit, or else one that may not.
            const std::size_t free_bits = std::size_t{bytes_} * CHAR_BIT - chunk.bits;
            const std::size_t count = std::clamp<std::size_t>(free_bits / kMaxSampleBits, 1, run_.size());
            GorillaState state = chunk.last;
            with_best_instructions([&] { put_gorilla_samples(state, out, run_.first(count)); });
            const std::size_t bits = out.bits_since(chunk.data.data());
            if (bits - chunk.bits > free_bits) return clear_unused_bits(chunk);
            chunk.last = state;
            chunk.bits = bits;
            chunk.count += count;
            consume(count);
        }
    }

    // Redis may append to this chunk, so they must be zero.
    static void clear_unused_bits(RedisChunk& chunk) {
        const auto partial = chunk.data.begin() + static_cast<std::ptrdiff_t>(chunk.bits / CHAR_BIT);
        *partial = static_cast<char>(low_bits(static_cast<std::uint8_t>(*partial), chunk.bits % CHAR_BIT));
        std::fill(partial + 1, chunk.data.end(), 0);
    }

    Samples::Cursor cursor_;
    std::span<const Sample> run_;
    std::uint32_t bytes_;
    bool is_compressed_;
    bool has_nan_ = false;
};

void save_chunk(const RedisChunk& chunk, ChunkFormat format, ModuleSaver& out) {
    const std::uint32_t bytes = saved_chunk_bytes(format);
    const GorillaState& last = chunk.last;
    if (format.is_compressed) {
        save_fields(out, bytes, chunk.count, chunk.bits, chunk.first.value, chunk.first.time, last.time, last.interval,
                    last.value, last.leading, last.trailing);
    } else {
        save_fields(out, chunk.first.time, chunk.count, bytes);
    }
    out.string({chunk.data.data(), bytes});
}

// Collects loaded samples, so that whole chunks are encoded at once.
class LoadedSamples {
  public:
    LoadedSamples(Samples& samples, ChunkFormat format) : samples_(samples), format_(format) {}

    // Returns false if the sample is out of order.
    bool add(std::uint64_t time, std::uint64_t value) {
        Sample sample{from_redis_time(time), std::bit_cast<double>(value)};
        if (sample.time <= newest_) [[unlikely]] {
            if (time <= std::uint64_t{kMaxTimestamp}) return false;
            if (newest_ == kMaxTimestamp) pending_.pop_back();
            sample.time = add_checked(newest_, 1).value_or(kMaxTimestamp);
        }
        if (pending_.size() == kMaxPending) flush();
        pending_.push_back(sample);
        newest_ = sample.time;
        return true;
    }

    [[gnu::noinline]] void flush() {
        samples_.add_chunks(pending_, format_);
        pending_.clear();
    }

  private:
    static constexpr std::size_t kMaxPending = 4 * Chunk::kMaxSamples;

    Samples& samples_;
    ChunkFormat format_;
    Timestamp newest_ = -1;
    std::vector<Sample> pending_;  // includes the newest sample
};

Status load_plain_chunk(ModuleLoader& in, LoadedSamples& samples) {
    std::uint64_t unused = 0;
    std::uint64_t count = 0;
    KEEL_TRY(load_fields(in, unused, count, unused));
    KEEL_TRY(const Bytes data, in.string());
    if (count > data.size() / sizeof(Sample)) return kCorruptSeries;
    for (const char* at = data.data(); count-- > 0; at += sizeof(Sample)) {
        const auto value = load_le<std::uint64_t>(at + sizeof(Timestamp));
        if (!samples.add(load_le<std::uint64_t>(at), value)) return kCorruptSeries;
    }
    return {};
}

// Returns false if the chunk is corrupt.
bool decode_gorilla_chunk(const RedisChunk& chunk, const std::uint64_t* words, LoadedSamples& samples) {
    GorillaState state = chunk.first;
    BitReader reader{words, 1};
    for (std::size_t left = chunk.count; samples.add(state.time, state.value);) {
        if (--left == 0) return state.time == chunk.last.time;
        if (!take_gorilla_sample(state, reader) || reader.position > chunk.bits) break;
    }
    return false;
}

Status load_compressed_chunk(ModuleLoader& in, LoadedSamples& samples) {
    std::uint64_t unused = 0;
    RedisChunk chunk;
    KEEL_TRY(load_fields(in, unused, chunk.count, chunk.bits, chunk.first.value, chunk.first.time, chunk.last.time,
                         unused, unused, unused, unused));
    KEEL_TRY(const Bytes data, in.string());
    if (chunk.bits > data.size() * CHAR_BIT) return kCorruptSeries;
    std::vector<std::uint64_t> words(words_for(chunk.bits) + kSpareWords);
    if (chunk.bits > 0) std::memcpy(words.data(), data.data(), bytes_for(chunk.bits));
    const auto decode = [&] { return decode_gorilla_chunk(chunk, words.data(), samples); };
    if (chunk.count > 0 && !with_best_instructions(decode)) return kCorruptSeries;
    return {};
}

}  // namespace

Steps survey_chunks(const Samples& samples, ChunkFormat format, ChunkSurvey& survey) {
    ChunkEncoder encoder{samples, 0, format};
    do {
        if (survey.chunks++ > 0) co_await kEndOfStep;
        RedisChunk chunk = encoder.next();
        if (survey.kept.size() < kMaxKeptChunks) survey.kept.push_back(std::move(chunk));
    } while (encoder.has_more());
    survey.has_nan = encoder.has_nan();
}

Steps save_chunks(const Samples& samples, ChunkFormat format, ChunkSurvey& survey, ModuleSaver& out) {
    out.number(survey.chunks);
    const std::uint64_t kept_until = survey.kept.back().last.time;
    for (std::size_t i = 0; i < survey.kept.size(); ++i) {
        if (i > 0) co_await kEndOfStep;
        save_chunk(std::exchange(survey.kept[i], {}), format, out);
    }
    if (survey.kept.size() == survey.chunks) co_return;
    ChunkEncoder encoder{samples, static_cast<Timestamp>(kept_until) + 1, format};
    for (std::uint64_t i = survey.kept.size(); i < survey.chunks; ++i) {
        co_await kEndOfStep;
        save_chunk(encoder.next(), format, out);
    }
}

Status load_chunks(ModuleLoader& in, ChunkFormat format, Samples& samples) {
    KEEL_TRY(const std::uint64_t chunks, in.count(kMinPartBytes));
    const auto load_chunk = format.is_compressed ? load_compressed_chunk : load_plain_chunk;
    LoadedSamples loaded{samples, format};
    for (std::uint64_t i = 0; i < chunks; ++i) KEEL_TRY(load_chunk(in, loaded));
    loaded.flush();
    return {};
}

}  // namespace keel::timeseries
