// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/samples.h"

#include <algorithm>

#include "protocol/base/size_class.h"
#include "protocol/base/sparse_memory.h"

namespace keel::timeseries {

bool Samples::Cursor::refill() {
    at_ = 0;
    do {
        samples_->decode_next(rest_, direction_, decoded_);
    } while (decoded_.empty() && !rest_.is_empty());
    if (direction_ == Direction::reverse) std::ranges::reverse(decoded_);
    return !decoded_.empty();
}

std::size_t Samples::decode_next(TimeRange& range, Direction direction, std::vector<Sample>& out) const {
    const TimeRange wanted{std::max(range.from, trimmed_before_), range.to};
    const bool is_forward = direction == Direction::forward;
    range = {};
    auto chunk = is_forward ? chunk_reaching(wanted.from) : chunks_.upper_bound(wanted.to);
    if (!is_forward) chunk = chunk == chunks_.begin() ? chunks_.end() : std::prev(chunk);
    if (wanted.is_empty() || chunk == chunks_.end() || chunk->first > wanted.to ||
        chunk->second.last().time < wanted.from) {
        out.clear();
        return 0;
    }
    TimeRange part{wanted.from, wanted.from};
    if (chunk->second.last().time == wanted.from)
        out.assign(1, chunk->second.last());
    else
        part = chunk->second.decode_part(is_forward ? wanted.from : wanted.to, wanted.to, out);
    if (!is_forward)
        range = {wanted.from, part.from - 1};
    else if (part.to < wanted.to)
        range = {part.to + 1, wanted.to};
    const std::size_t decoded = out.size();
    keep_within(wanted, out);
    return decoded;
}

Samples::Chunks::const_iterator Samples::chunk_reaching(Timestamp time) const {
    const auto after = chunks_.upper_bound(time);
    return after != chunks_.begin() && std::prev(after)->second.last().time >= time ? std::prev(after) : after;
}

Samples::Cursor Samples::range(Timestamp from, Timestamp to, Direction direction) const {
    return {*this, from, to, direction};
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
    if (chunks_.empty()) return add_chunks({&sample, 1}, format);
    Chunk& tail = chunks_.rbegin()->second;
    if (sample.time < tail.last().time) return put_late(sample, format);
    if (sample.time == tail.last().time) return tail.put(sample);
    const std::size_t before = tail.buffer_bytes();
    if (tail.is_full(format.max_bytes)) {
        tail.seal();
        add_chunks({&sample, 1}, format);
    } else {
        tail.append(sample);
        ++stored_count_;
    }
    if (const std::size_t after = tail.buffer_bytes(); after != before)
        buffer_memory_ += Chunk::buffer_memory(after) - Chunk::buffer_memory(before);
}

void Samples::put_late(Sample sample, ChunkFormat format) {
    const auto found = chunk_reaching(sample.time);
    const auto next = std::next(found);
    auto node = chunks_.extract(found);
    Chunk& chunk = node.mapped();
    const std::size_t old_size = chunk.size();
    const bool was_full = chunk.is_full(format.max_bytes);
    stored_count_ -= old_size;
    buffer_memory_ -= Chunk::buffer_memory(chunk.buffer_bytes());
    chunk.put(sample);
    if (was_full && chunk.size() > old_size) {
        std::vector<Sample> all;
        chunk.decode(trimmed_before_, kMaxTimestamp, all);
        add_rebuilt_chunk(std::span{all}.first(all.size() / 2), format);
        add_rebuilt_chunk(std::span{all}.subspan(all.size() / 2), format);
        return;
    }
    stored_count_ += chunk.size();
    buffer_memory_ += Chunk::buffer_memory(chunk.buffer_bytes());
    node.key() = std::min(node.key(), sample.time);
    chunks_.insert(next, std::move(node));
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
        add_rebuilt_chunk(kept, format);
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

void Samples::add_chunks(std::span<const Sample> samples, ChunkFormat format) {
    while (!samples.empty()) {
        const Chunk& chunk = chunks_.try_emplace(chunks_.end(), samples.front().time, samples, format)->second;
        stored_count_ += chunk.size();
        buffer_memory_ += Chunk::buffer_memory(chunk.buffer_bytes());
        samples = samples.subspan(chunk.size());
    }
}

void Samples::add_rebuilt_chunk(std::span<const Sample> samples, ChunkFormat format) {
    add_chunks(samples, {std::numeric_limits<std::uint32_t>::max(), format.is_compressed});
}

Samples::Chunks::const_iterator Samples::remove_chunk(Chunks::const_iterator chunk) {
    stored_count_ -= chunk->second.size();
    buffer_memory_ -= Chunk::buffer_memory(chunk->second.buffer_bytes());
    return chunks_.erase(chunk);
}

std::uint64_t Samples::compact(std::uint64_t cursor) {
    constexpr int kChunksPerPart = 16;
    auto at = chunks_.lower_bound(static_cast<Timestamp>(cursor));
    for (int i = 0; i < kChunksPerPart && at != chunks_.end(); ++i) {
        const auto chunk = at++;
        chunk->second.relocate();
        if (!is_sparse(&*chunk)) continue;
        const auto node = chunks_.extract(chunk);
        chunks_.emplace_hint(at, node.key(), std::move(node.mapped()));
    }
    return at == chunks_.end() ? 0 : static_cast<std::uint64_t>(at->first);
}

}  // namespace keel::timeseries
