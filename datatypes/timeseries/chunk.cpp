// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/chunk.h"

#include <algorithm>
#include <bit>
#include <climits>

#include "protocol/base/size_class.h"

namespace keel::timeseries {

namespace {

// Bounds the cost of a late sample, which encodes its chunk again.
constexpr std::size_t kMaxChunkSamples = 1024;

}  // namespace

Chunk::Chunk(Sample first, bool is_compressed)
    : first_time_(first.time), last_(first), times_(first.time), is_compressed_(is_compressed) {}

std::size_t Chunk::buffer_memory(std::size_t buffer_bytes) {
    constexpr std::size_t kControlBlockBytes = 40;  // of std::make_shared for an array
    return buffer_bytes == 0 ? 0 : allocation_size(buffer_bytes + kControlBlockBytes);
}

bool Chunk::is_full(std::size_t max_bytes) const {
    return size_ >= kMaxChunkSamples || (time_bits_ + value_bits_) / CHAR_BIT + sizeof(Sample) >= max_bytes;
}

[[gnu::flatten]] void Chunk::decode(Timestamp from, Timestamp to, std::vector<Sample>& out) const {
    if (size_ > 1 && from < last_.time) {
        BitReader time_in{words_.get(), 1};
        BitReader value_in{words_.get() + capacity_ - 1, -1};
        TimeColumn times{first_time_};
        ValueColumn values;
        out.reserve(out.size() + size_);
        for (std::size_t i = 1; i < size_; ++i) {
            const auto time = is_compressed_ ? times.take(time_in) : static_cast<Timestamp>(time_in.take(kWordBits));
            if (time > to) return;
            const auto value = is_compressed_ ? values.take(value_in) : std::bit_cast<double>(value_in.take(kWordBits));
            if (time >= from) out.push_back({time, value});
        }
    }
    if (from <= last_.time && last_.time <= to) out.push_back(last_);
}

void Chunk::append(Sample sample) {
    const std::size_t needed = words_for(time_bits_ + kMaxCodeBits) + 1 + words_for(value_bits_ + kMaxCodeBits);
    if (needed > capacity_ || words_.use_count() > 1) reallocate(needed + needed / 4);
    BitWriter time_out{words_.get(), 1, time_bits_};
    BitWriter value_out{words_.get() + capacity_ - 1, -1, value_bits_};
    if (is_compressed_) {
        times_.put(time_out, last_.time);
        values_.put(value_out, last_.value);
    } else {
        time_out.put(static_cast<std::uint64_t>(last_.time), kWordBits);
        value_out.put(std::bit_cast<std::uint64_t>(last_.value), kWordBits);
    }
    last_ = sample;
    ++size_;
}

void Chunk::shrink_to_fit() {
    const std::size_t needed = words_for(time_bits_) + 1 + words_for(value_bits_);
    if (needed < capacity_) reallocate(needed);
}

void Chunk::reallocate(std::size_t words) {
    auto moved = std::make_shared<std::uint64_t[]>(words);
    const std::size_t value_words = words_for(value_bits_);
    std::copy_n(words_.get(), words_for(time_bits_), moved.get());
    std::copy_n(words_.get() + capacity_ - value_words, value_words, moved.get() + words - value_words);
    words_ = std::move(moved);
    capacity_ = static_cast<std::uint16_t>(words);
}

}  // namespace keel::timeseries
