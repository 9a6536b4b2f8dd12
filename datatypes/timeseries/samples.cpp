// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/samples.h"

#include <algorithm>

#include "protocol/base/size_class.h"

namespace keel::timeseries {

bool Samples::Cursor::refill() {
    const Chunks& chunks = samples_->chunks_;
    decoded_.clear();
    at_ = 0;
    if (from_ > to_) return false;
    if (direction_ == Direction::forward) {
        const auto chunk = samples_->chunk_reaching(from_);
        if (chunk == chunks.end()) return false;
        chunk->second.decode(from_, to_, decoded_);
        if (chunk->second.last().time >= to_)
            to_ = -1;
        else
            from_ = chunk->second.last().time + 1;
    } else {
        auto chunk = chunks.upper_bound(to_);
        if (chunk == chunks.begin()) return false;
        (--chunk)->second.decode(from_, to_, decoded_);
        std::reverse(decoded_.begin(), decoded_.end());
        to_ = chunk->first - 1;
    }
    return !decoded_.empty();
}

Samples::Chunks::const_iterator Samples::chunk_reaching(Timestamp time) const {
    const auto after = chunks_.upper_bound(time);
    return after != chunks_.begin() && std::prev(after)->second.last().time >= time ? std::prev(after) : after;
}

Samples::Cursor Samples::range(Timestamp from, Timestamp to, Direction direction) const {
    return {*this, std::max(from, trimmed_before_), to, direction};
}

std::optional<Sample> Samples::first_in(Timestamp from, Timestamp to, Direction direction) const {
    Cursor cursor = range(from, to, direction);
    const Sample* const sample = cursor.next();
    return sample == nullptr ? std::nullopt : std::optional{*sample};
}

std::optional<double> Samples::find(Timestamp time) const {
    const auto sample = first_in(time, time);
    return sample ? std::optional{sample->value} : std::nullopt;
}

std::size_t Samples::count_from(Timestamp from) const {
    from = std::max(from, trimmed_before_);
    std::size_t count = stored_count_;
    std::vector<Sample> rest;
    for (auto chunk = chunks_.begin(); chunk != chunks_.end() && chunk->first < from; ++chunk) {
        count -= chunk->second.size();
        chunk->second.decode(from, kMaxTimestamp, rest);
    }
    return count + rest.size();
}

std::size_t Samples::memory() const { return buffer_memory_ + chunks_.size() * map_node_size<Chunks>(); }

void Samples::put(Sample sample, ChunkFormat format) {
    if (sample.time < trimmed_before_) purge_trimmed(format);
    if (chunks_.empty()) return add_chunk({&sample, 1}, format);
    Chunk& tail = chunks_.rbegin()->second;
    if (sample.time < tail.last().time) return put_late(sample, format);
    if (sample.time == tail.last().time) return tail.set_last_value(sample.value);
    const std::size_t before = tail.buffer_bytes();
    if (tail.is_full(format.max_bytes)) {
        tail.shrink_to_fit();
        add_chunk({&sample, 1}, format);
    } else {
        tail.append(sample);
        ++stored_count_;
    }
    if (const std::size_t after = tail.buffer_bytes(); after != before)
        buffer_memory_ += Chunk::buffer_memory(after) - Chunk::buffer_memory(before);
}

void Samples::put_late(Sample sample, ChunkFormat format) {
    const auto chunk = chunk_reaching(sample.time);
    std::vector<Sample> all;
    chunk->second.decode(trimmed_before_, kMaxTimestamp, all);
    const auto at = std::ranges::lower_bound(all, sample.time, {}, &Sample::time);
    std::size_t split = 0;
    if (at->time == sample.time) {
        *at = sample;
    } else {
        all.insert(at, sample);
        if (chunk->second.is_full(format.max_bytes)) split = all.size() / 2;
    }
    remove_chunk(chunk);
    add_chunk(std::span{all}.first(split), format);
    add_chunk(std::span{all}.subspan(split), format);
}

std::size_t Samples::erase(Timestamp from, Timestamp to, ChunkFormat format) {
    if (from > to) return 0;
    purge_trimmed(format);
    const std::size_t before = stored_count_;
    erase_stored(from, to, format);
    return before - stored_count_;
}

void Samples::erase_stored(Timestamp from, Timestamp to, ChunkFormat format) {
    for (auto chunk = chunk_reaching(from); chunk != chunks_.end() && chunk->first <= to;) {
        std::vector<Sample> kept;
        if (chunk->first < from) chunk->second.decode(0, from - 1, kept);
        if (chunk->second.last().time > to) chunk->second.decode(to + 1, kMaxTimestamp, kept);
        chunk = remove_chunk(chunk);
        add_chunk(kept, format);
    }
}

void Samples::purge_trimmed(ChunkFormat format) {
    erase_stored(0, trimmed_before_ - 1, format);
    trimmed_before_ = 0;
}

void Samples::trim_before(Timestamp time) {
    if (time <= trimmed_before_) return;
    trimmed_before_ = time;
    while (!chunks_.empty() && chunks_.begin()->second.last().time < time) remove_chunk(chunks_.begin());
}

void Samples::add_chunk(std::span<const Sample> samples, ChunkFormat format) {
    if (samples.empty()) return;
    Chunk chunk{samples.front(), format.is_compressed};
    for (const Sample& sample : samples.subspan(1)) chunk.append(sample);
    chunk.shrink_to_fit();
    stored_count_ += chunk.size();
    buffer_memory_ += Chunk::buffer_memory(chunk.buffer_bytes());
    chunks_.emplace_hint(chunks_.end(), samples.front().time, std::move(chunk));
}

Samples::Chunks::const_iterator Samples::remove_chunk(Chunks::const_iterator chunk) {
    stored_count_ -= chunk->second.size();
    buffer_memory_ -= Chunk::buffer_memory(chunk->second.buffer_bytes());
    return chunks_.erase(chunk);
}

}  // namespace keel::timeseries
