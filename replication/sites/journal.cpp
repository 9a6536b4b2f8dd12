// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/journal.h"

#include <utility>

namespace keel::sites {

void Journal::append(const Record& record) {
    if (open_ != nullptr && open_->size() + record.bytes.size() > kChunkBytes) close_chunk();
    if (open_ == nullptr) {
        open_ = std::make_shared<std::string>();
        open_->reserve(std::max(kChunkBytes, record.bytes.size()));
        chunks_.push_back({.begin = end_, .bytes = open_});
    }
    open_->append(record.bytes);
    memory_bytes_ += record.bytes.size();
    end_ += record.bytes.size();
    chunks_.back().end = end_;
    chunks_.back().last.raise(record.stamp);
}

void Journal::close_chunk() {
    if (open_ != nullptr && open_->size() < kChunkBytes - kChunkBytes / 8) open_->shrink_to_fit();
    open_.reset();
}

void Journal::keep_frame(std::uint64_t position, Bytes frame) {
    close_chunk();
    if (!chunks_.empty() && chunks_.back().begin == position)
        chunks_.back().frame = std::make_shared<std::string>(frame);
}

bool Journal::can_trim(Time stable) const {
    const auto is_stable = [stable](const Stamp& stamp) { return stamp.time <= stable; };
    return !chunks_.empty() && std::ranges::all_of(chunks_.front().last.stamps(), is_stable);
}

void Journal::trim() {
    if (const ChunkBytes& bytes = chunks_.front().bytes) memory_bytes_ -= bytes->size();
    chunks_.pop_front();
    if (chunks_.empty()) open_.reset();
}

const Chunk* Journal::chunk_at(std::uint64_t position) const {
    const auto found = std::ranges::upper_bound(chunks_, position, {}, &Chunk::end);
    return found == chunks_.end() ? nullptr : &*found;
}

void Journal::set_spilled(std::uint64_t position, std::shared_ptr<const SpilledChunk> spilled) {
    if (position < begin()) return;
    const auto chunk = std::ranges::upper_bound(chunks_, position, {}, &Chunk::end);
    KEEL_CHECK(chunk != chunks_.end() && chunk->begin == position && !is_open(*chunk));
    if (chunk->bytes != nullptr) memory_bytes_ -= chunk->bytes->size();
    chunk->bytes.reset();
    chunk->frame.reset();
    chunk->spilled = std::move(spilled);
}

}  // namespace keel::sites
