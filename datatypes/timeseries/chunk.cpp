// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/chunk.h"

#include <algorithm>
#include <bit>
#include <climits>
#include <string>

#include "datatypes/timeseries/segment.h"
#include "protocol/base/size_class.h"
#include "protocol/base/sparse_memory.h"

namespace keel::timeseries {

namespace {

static_assert(kMaxSegmentSamples - 1 <= UINT8_MAX && kMaxSegmentSamples * kMaxCodeBits <= UINT16_MAX);

// Fewer samples are not worth the header of a segment.
constexpr std::size_t kMinPackedSamples = 32;
constexpr std::size_t kControlBlockBytes = 40;  // of std::make_shared for an array

// Returns true if the sample was inserted, and false if it replaced another.
bool put_in_order(std::vector<Sample>& samples, Sample sample) {
    const auto at = std::ranges::lower_bound(samples, sample.time, {}, &Sample::time);
    const bool is_new = at == samples.end() || at->time != sample.time;
    if (is_new)
        samples.insert(at, sample);
    else
        *at = sample;
    return is_new;
}

// Encodes as many of the first samples as fit in `max_bytes`, and returns their number.
std::size_t encode_segments(std::span<const Sample> samples, std::size_t max_bytes, bool is_compressed,
                            std::string& out) {
    Segment::Buffer buffer;
    std::size_t done = 0;
    // A little less than the samples that fit in the free bytes, if `count` samples take `bytes`.
    const auto estimate = [&](std::size_t count, std::size_t bytes) {
        return (max_bytes - out.size()) * count / (bytes + bytes / 16);
    };
    for (std::size_t fitting = kMaxSegmentSamples; fitting >= (done == 0 ? 1 : kMinPackedSamples);) {
        const std::size_t count = std::min({fitting, kMaxSegmentSamples, samples.size() - done});
        if (count == 0) break;
        const Bytes segment = Segment::encode(samples.subspan(done, count), is_compressed, buffer);
        if (out.size() + segment.size() <= max_bytes) {
            out += segment;
            done += count;
        }
        fitting = estimate(count, segment.size());
    }
    return done;
}

unsigned next_shortening() {
    thread_local unsigned chunks = 0;
    return chunks++;
}

}  // namespace

Chunk::Chunk(std::span<const Sample> samples, ChunkFormat format)
    : is_compressed_(format.is_compressed), shortening_(next_shortening() & 15U) {
    if (samples.size() <= kMinPackedSamples || format.max_bytes < kMinPackedSamples * sizeof(Sample)) {
        restart_tail(samples.front());
        while (size_ < samples.size() && !is_full(format.max_bytes)) append(samples[size_]);
        seal();
        return;
    }
    const auto candidates = samples.first(std::min(samples.size(), kMaxSamples) - 1);
    // The whole allocation must fit, with its padding and unused word: the next size class is up to 25% larger.
    const std::size_t max_bytes = format.max_bytes - kControlBlockBytes - 2 * sizeof(std::uint64_t);
    std::string encoded;
    const std::size_t count = encode_segments(candidates, max_bytes, is_compressed_, encoded);
    size_ = static_cast<std::uint16_t>(count + 1);
    restart_tail(samples[count]);
    reallocate(1, 0, 0, encoded);
}

std::size_t Chunk::buffer_memory(std::size_t buffer_bytes) {
    return buffer_bytes == 0 ? 0 : allocation_size(buffer_bytes + kControlBlockBytes);
}

bool Chunk::is_full(std::size_t max_bytes) const {
    const std::size_t bytes = segment_bytes_ + (std::size_t{time_bits_} + value_bits_) / CHAR_BIT;
    const auto shortened = [this](std::size_t limit) { return limit - limit / kMaxSegmentSamples * shortening_; };
    return size_ >= shortened(kMaxSamples) || bytes + sizeof(Sample) >= shortened(max_bytes);
}

std::size_t Chunk::segment_words() const { return words_for(std::size_t{segment_bytes_} * CHAR_BIT); }

std::size_t Chunk::used_words() const { return segment_words() + words_for(time_bits_) + words_for(value_bits_); }

std::size_t Chunk::segment_offset(Timestamp time) const {
    for (std::size_t offset = 0;;) {
        const std::size_t next = offset + Segment{segments() + offset}.bytes();
        if (next == segment_bytes_ || Segment{segments() + next}.first_time() > time) return offset;
        offset = next;
    }
}

// ---- Reading

void Chunk::decode(Timestamp from, Timestamp to, std::vector<Sample>& out) const {
    std::vector<Sample> part;
    for (to = std::min(to, last_.time); from <= to;) {
        const Timestamp decoded_to = decode_part(from, to, part).to;
        keep_within({from, to}, part);
        out.insert(out.end(), part.begin(), part.end());
        if (decoded_to >= to) return;
        from = decoded_to + 1;
    }
}

TimeRange Chunk::decode_part(Timestamp time, Timestamp to, std::vector<Sample>& out) const {
    if (is_in_tail(time)) {
        decode_tail(to, out);
        return {tail_start_, last_.time};
    }
    const std::size_t offset = segment_offset(time);
    const Segment segment{segments() + offset};
    out.resize(segment.size());
    segment.decode(out.data());
    const std::size_t next = offset + segment.bytes();
    return {segment.first_time(), (next == segment_bytes_ ? tail_start_ : Segment{segments() + next}.first_time()) - 1};
}

[[gnu::flatten]] void Chunk::decode_tail(Timestamp to, std::vector<Sample>& out) const {
    const std::size_t count = tail_size_;
    out.resize(count + 1);
    out.back() = last_;
    if (count == 0) return;
    BitReader time_in{words_.get() + segment_words(), 1};
    BitReader value_in{words_.get() + capacity_ - 1, -1};
    TimeColumn times{tail_start_};
    ValueColumn values;
    for (std::size_t i = 0; i < count; ++i) {
        const auto time = is_compressed_ ? times.take(time_in) : static_cast<Timestamp>(time_in.take(kWordBits));
        if (time > to) return out.resize(i);
        out[i] = {time, is_compressed_ ? values.take(value_in) : std::bit_cast<double>(value_in.take(kWordBits))};
    }
}

// ---- Writing

void Chunk::append(Sample sample) {
    ++size_;
    if (tail_size_ == kMaxSegmentSamples - 1 - shortening_) [[unlikely]] {
        std::vector<Sample> tail;
        decode_tail(kMaxTimestamp, tail);
        return pack_tail(tail, sample);
    }
    const std::size_t needed =
        segment_words() + words_for(time_bits_ + kMaxCodeBits) + 1 + words_for(value_bits_ + kMaxCodeBits);
    if (needed > capacity_ || words_.use_count() > 1) reallocate(needed + needed / 4 - used_words());
    encode_last();
    last_ = sample;
    ++tail_size_;
}

[[gnu::flatten]] void Chunk::encode_last() {
    BitWriter time_out{words_.get() + segment_words(), 1, time_bits_};
    BitWriter value_out{words_.get() + capacity_ - 1, -1, value_bits_};
    if (is_compressed_) {
        times_.put(time_out, last_.time);
        values_.put(value_out, last_.value);
    } else {
        time_out.put(static_cast<std::uint64_t>(last_.time), kWordBits);
        value_out.put(std::bit_cast<std::uint64_t>(last_.value), kWordBits);
    }
}

void Chunk::put(Sample sample) {
    if (sample.time == last_.time) {
        last_ = sample;
        return;
    }
    std::vector<Sample> part;
    part.reserve(kMaxSegmentSamples + 1);
    decode_part(sample.time, kMaxTimestamp, part);
    if (put_in_order(part, sample)) ++size_;
    if (is_in_tail(sample.time)) return rewrite_tail(part);
    const std::span<const Sample> all{part};
    const std::size_t split = all.size() > kMaxSegmentSamples ? all.size() / 2 : 0;
    Segment::Buffer buffer;
    std::string encoded;
    if (split > 0) encoded = Segment::encode(all.first(split), is_compressed_, buffer);
    encoded += Segment::encode(all.subspan(split), is_compressed_, buffer);
    const std::size_t offset = segment_offset(sample.time);
    reallocate(1, offset, Segment{segments() + offset}.bytes(), encoded);
}

void Chunk::rewrite_tail(std::span<const Sample> samples) {
    const std::size_t old_words = used_words() - segment_words();
    restart_tail(samples.front());
    reallocate(old_words + 1 + 4 * words_for(kMaxCodeBits));
    size_ = static_cast<std::uint16_t>(size_ - (samples.size() - 1));
    for (const Sample& sample : samples.subspan(1)) append(sample);
    reallocate(1);
}

void Chunk::seal() {
    if (tail_size_ < kMinPackedSamples) {
        if (capacity_ > used_words() + 1) reallocate(1);
        return;
    }
    std::vector<Sample> tail;
    decode_tail(kMaxTimestamp, tail);
    pack_tail(std::span{tail}.first(tail_size_), last_);
}

void Chunk::pack_tail(std::span<const Sample> packed, Sample last) {
    Segment::Buffer buffer;
    const Bytes segment = Segment::encode(packed, is_compressed_, buffer);
    restart_tail(last);
    reallocate(1, segment_bytes_, 0, segment);
}

// The buffer still holds the old tail, so reallocate() must follow.
void Chunk::restart_tail(Sample first) {
    tail_start_ = first.time;
    last_ = first;
    times_ = TimeColumn{first.time};
    values_ = {};
    time_bits_ = 0;
    value_bits_ = 0;
    tail_size_ = 0;
}

void Chunk::reallocate(std::size_t spare_words, std::size_t offset, std::size_t removed, Bytes added) {
    const Bytes old{segments(), segment_bytes_};
    const std::uint64_t* const times = words_.get() + segment_words();
    const std::size_t value_words = words_for(value_bits_);
    segment_bytes_ = static_cast<std::uint32_t>(old.size() - removed + added.size());
    const std::size_t words = used_words() + spare_words;
    auto moved = std::make_shared<std::uint64_t[]>(words);
    char* to = reinterpret_cast<char*>(moved.get());
    for (const Bytes piece : {old.substr(0, offset), added, old.substr(offset + removed)})
        to = std::copy_n(piece.data(), piece.size(), to);
    std::copy_n(times, words_for(time_bits_), moved.get() + segment_words());
    std::copy_n(words_.get() + capacity_ - value_words, value_words, moved.get() + words - value_words);
    words_ = std::move(moved);
    capacity_ = static_cast<std::uint16_t>(words);
}

void Chunk::relocate() {
    if (words_.use_count() != 1 || !is_sparse(words_.get())) return;
    auto moved = std::make_shared<std::uint64_t[]>(capacity_);
    std::copy_n(words_.get(), capacity_, moved.get());
    words_ = std::move(moved);
}

}  // namespace keel::timeseries
