// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/segments.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"

namespace keel::tier {

using cold::kSegmentBytes;

void Segments::set_child(std::uint64_t forks, bool is_running) {
    forks_ = forks;
    has_child_ = is_running;
}

std::optional<cold::Location> Segments::find_space(std::uint32_t min_bytes) {
    if (!open_ || segments_[*open_].filled_bytes + min_bytes > kSegmentBytes) open_next();
    if (!open_) return std::nullopt;
    const std::uint32_t filled = segments_[*open_].filled_bytes;
    return cold::Location{std::uint64_t{*open_} * kSegmentBytes + filled, kSegmentBytes - filled};
}

void Segments::open_next() {
    open_.reset();
    if (!free_.empty()) {
        open_ = free_.back();
        free_.pop_back();
    } else if (allocated() >= limit_) {
        return;
    } else if (!unallocated_.empty()) {
        open_ = unallocated_.extract(unallocated_.begin()).value();
    } else {
        open_ = static_cast<std::uint32_t>(segments_.size());
        segments_.emplace_back();
        cold::usage.add_segment(*open_);
    }
    cold::SegmentUsage& usage = cold::usage.segment(*open_);
    KEEL_CHECK(usage.references == 0 && usage.live_bytes == 0);
    ++usage.generation;
    segments_[*open_] = {.forks = forks_};
}

void Segments::commit(std::uint64_t end, CodecSet codecs) {
    Segment& segment = segments_[open_.value()];
    const auto filled = static_cast<std::uint32_t>(end - std::uint64_t{*open_} * kSegmentBytes);
    KEEL_CHECK(filled > segment.filled_bytes && filled <= kSegmentBytes);
    filled_bytes_ += filled - std::exchange(segment.filled_bytes, filled);
    segment.codecs |= codecs;
}

void Segments::abandon_open() {
    if (segments_[open_.value()].filled_bytes == 0) unallocated_.insert(*open_);
    open_.reset();
}

void Segments::seal_if_dead() {
    if (open_ && !has_child_ && cold::usage.segment(*open_).references == 0) abandon_open();
}

std::optional<cold::Location> Segments::sweep(std::int64_t now_us, bool is_urgent) {
    constexpr std::size_t kSample = 4096;
    constexpr std::uint32_t kMinDeadBytes = kSegmentBytes / 16;
    std::optional<cold::Location> best;
    std::uint32_t most_dead_bytes = 0;
    awaits_readers_ = false;
    for (std::size_t seen = 0; seen < segments_.size(); ++seen) {
        if (seen >= kSample && (!is_urgent || best || !free_.empty())) break;
        cursor_ = cursor_ + 1 < segments_.size() ? cursor_ + 1 : 0;
        Segment& segment = segments_[cursor_];
        if (segment.filled_bytes == 0 || open_ == cursor_) continue;
        const cold::SegmentUsage& usage = cold::usage.segment(cursor_);
        const std::uint32_t live_bytes = usage.live_bytes;
        // The unwritten end of a segment is usually too short for the next record, and would be so again.
        const bool was_abandoned = segment.filled_bytes < kSegmentBytes / 4;
        const std::uint32_t dead_bytes = (was_abandoned ? kSegmentBytes : segment.filled_bytes) - live_bytes;
        if (dead_bytes < kMinDeadBytes) continue;
        // Beside a child only the new segments can be compacted, and they would be again and again.
        if ((has_child_ && (segment.forks != forks_ || dead_bytes < kSegmentBytes / 4)) ||
            (live_bytes == 0 && usage.references != 0)) {
            awaits_readers_ = true;
        } else if (live_bytes == 0) {
            filled_bytes_ -= std::exchange(segment, {}).filled_bytes;
            free_.push_back(cursor_);
        } else if (dead_bytes > most_dead_bytes && now_us >= segment.next_compaction_us) {
            most_dead_bytes = dead_bytes;
            best = {std::uint64_t{cursor_} * kSegmentBytes, segment.filled_bytes};
        }
    }
    return best;
}

void Segments::note_compacted(std::uint32_t segment, std::int64_t now_us) {
    constexpr std::int64_t kRetryUs = 5'000'000;
    segments_[segment].next_compaction_us = now_us + kRetryUs;
}

std::optional<std::uint32_t> Segments::take_surplus() {
    std::size_t kept = allocated() > limit_ ? 1 : std::size_t{2} * kSpareSegments;
    if (filled_bytes_ == 0 && !open_) kept = 0;
    if (free_.size() <= kept) return std::nullopt;
    const std::uint32_t segment = free_.back();
    free_.pop_back();
    unallocated_.insert(segment);
    return segment;
}

std::uint64_t Segments::capacity_bytes() const {
    return std::uint64_t{limit_ - std::min(limit_, kSpareSegments)} * kSegmentBytes / 5 * 4;
}

CodecSet Segments::codecs() const {
    CodecSet all;
    for (const Segment& segment : segments_) all |= segment.codecs;
    return all;
}

}  // namespace keel::tier
