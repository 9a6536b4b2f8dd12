// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/segments.h"

#include <algorithm>
#include <utility>

#include "persistence/tier/log_file.h"
#include "protocol/base/check.h"

namespace keel::tier {

using cold::kSegmentBytes;

namespace {
constexpr std::size_t kSampledSegments = 4096;

std::uint32_t segments_for(std::uint64_t bytes) {
    return static_cast<std::uint32_t>((bytes + kSegmentBytes - 1) / kSegmentBytes);
}
}  // namespace

void Segments::set_child(std::uint64_t forks, bool is_running) {
    forks_ = forks;
    has_child_ = is_running;
}

std::optional<cold::Location> Segments::find_space(std::uint64_t min_bytes) {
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
    } else {
        open_ = take_consecutive(1);
        if (!open_) return;
    }
    begin_writing(*open_, 1);
    segments_[*open_] = {.forks = forks_};
}

void Segments::begin_writing(std::uint32_t first, std::uint32_t count) {
    const cold::SegmentUsage& usage = cold::usage.segment(first);
    KEEL_CHECK(usage.references == 0 && usage.live_bytes == 0);
    begin_generation(first, is_encrypted_);
    if (is_encrypted_) return;
    for (std::uint32_t i = 0; i < count; ++i) set_plaintext(first + i, true);
}

// The first fit among the first unallocated segments, or else at the end of the file.
std::optional<std::uint32_t> Segments::take_consecutive(std::uint32_t count) {
    constexpr std::size_t kMaxSearched = 16384;
    std::uint32_t first = 0;
    std::uint32_t found = 0;
    std::size_t searched = 0;
    for (auto at = unallocated_.begin(); at != unallocated_.end() && found < count && searched++ < kMaxSearched; ++at) {
        found = *at == first + found ? found + 1 : 1;
        first = *at + 1 - found;
    }
    if (found < count && first + found != segments_.size()) first = static_cast<std::uint32_t>(segments_.size());
    if (first + count > cold::kMaxSegments) return std::nullopt;
    unallocated_.erase(unallocated_.lower_bound(first), unallocated_.lower_bound(first + count));
    for (; segments_.size() < first + count; segments_.emplace_back())
        cold::usage.add_segment(static_cast<std::uint32_t>(segments_.size()));
    plaintext_.resize(segments_.size());
    return first;
}

std::uint32_t Segments::allocated_with(std::uint64_t record_bytes) const {
    const auto shared = static_cast<std::uint32_t>(segments_.size() - unallocated_.size()) - run_segments_;
    return shared + segments_for(run_bytes_ + round_up_to_block(record_bytes));
}

std::optional<std::uint64_t> Segments::allocate_run(std::uint64_t record_bytes, std::uint8_t codec) {
    if (allocated_with(record_bytes) > limit_) return std::nullopt;
    const std::optional<std::uint32_t> first = take_consecutive(segments_for(record_bytes));
    if (!first) return std::nullopt;
    run_segments_ += segments_for(record_bytes);
    run_bytes_ += round_up_to_block(record_bytes);
    begin_writing(*first, segments_for(record_bytes));
    cold::usage.segment(*first).run_bytes = record_bytes;
    segments_[*first] = {.starts_run = true, .codecs = CodecSet{}.set(codec), .forks = forks_};
    return std::uint64_t{*first} * kSegmentBytes;
}

cold::Location Segments::release_run(std::uint32_t first) {
    const std::uint64_t record_bytes = cold::usage.segment(first).run_bytes;
    const std::uint32_t count = segments_for(record_bytes);
    KEEL_CHECK(cold::usage.segment(first).references == 0 && run_segments_ >= count);  // invariant 2
    segments_[first] = {};
    for (std::uint32_t i = 0; i < count; ++i) unallocated_.insert(first + i);
    run_segments_ -= count;
    run_bytes_ -= round_up_to_block(record_bytes);
    return {std::uint64_t{first} * kSegmentBytes, std::uint64_t{count} * kSegmentBytes};
}

std::optional<cold::Location> Segments::take_dead_run() {
    if (dead_runs_.empty()) return std::nullopt;
    const std::uint32_t first = dead_runs_.back();
    dead_runs_.pop_back();
    return release_run(first);
}

void Segments::sweep_run(std::uint32_t first) {
    const cold::SegmentUsage& usage = cold::usage.segment(first);
    if (usage.live_bytes != 0) return;
    if (usage.references != 0 || (has_child_ && segments_[first].forks != forks_)) {
        awaits_readers_ = true;
        return;
    }
    segments_[first] = {};
    dead_runs_.push_back(first);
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
    constexpr std::uint32_t kMinDeadBytes = kSegmentBytes / 16;
    std::optional<cold::Location> best;
    std::uint32_t most_dead_bytes = 0;
    awaits_readers_ = false;
    for (std::size_t seen = 0; seen < segments_.size(); ++seen) {
        if (seen >= kSampledSegments && (!is_urgent || best || !free_.empty() || !dead_runs_.empty())) break;
        cursor_ = cursor_ + 1 < segments_.size() ? cursor_ + 1 : 0;
        Segment& segment = segments_[cursor_];
        if (segment.starts_run) sweep_run(cursor_);
        if (segment.filled_bytes == 0 || open_ == cursor_) continue;
        const cold::SegmentUsage& usage = cold::usage.segment(cursor_);
        const auto live_bytes = static_cast<std::uint32_t>(usage.live_bytes);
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
    if ((filled_bytes_ == 0 && !open_) || (waiting_run_bytes_ != 0 && demanded() > limit_)) kept = 0;
    if (free_.size() <= kept) return std::nullopt;
    const std::uint32_t segment = free_.back();
    free_.pop_back();
    unallocated_.insert(segment);
    return segment;
}

void Segments::set_encrypted(bool is_encrypted) {
    const bool has_changed = std::exchange(is_encrypted_, is_encrypted) != is_encrypted;
    // Invariant 3. An encrypted segment has plaintext if erasing it has failed; once it is sealed, it is rewritten.
    if (open_ && (has_changed || (is_encrypted && plaintext_[*open_]))) abandon_open();
}

void Segments::set_plaintext(std::uint32_t segment, bool has_plaintext) {
    if (plaintext_[segment] == has_plaintext) return;
    plaintext_[segment] = has_plaintext;
    has_plaintext ? ++plaintext_segments_ : --plaintext_segments_;
}

std::optional<cold::Location> Segments::find_live_plaintext(std::int64_t now_us) {
    if (has_child_ || awaits_readers_) return std::nullopt;
    for (std::size_t seen = 0; seen < std::min(segments_.size(), kSampledSegments); ++seen) {
        const auto index = static_cast<std::uint32_t>(live_plaintext_cursor_ % segments_.size());
        live_plaintext_cursor_ = index + 1;
        const Segment& segment = segments_[index];
        const cold::SegmentUsage& usage = cold::usage.segment(index);
        if (usage.live_bytes == 0 || open_ == index || now_us < segment.next_compaction_us) continue;
        const std::uint64_t bytes = segment.starts_run ? usage.run_bytes.load() : segment.filled_bytes;
        const auto first = plaintext_.begin() + index;
        if (bytes <= kMaxEncryptedRecordBytes && std::count(first, first + segments_for(bytes), true) != 0)
            return cold::Location{std::uint64_t{index} * kSegmentBytes, bytes};
    }
    return std::nullopt;
}

std::vector<std::uint32_t> Segments::find_unused_plaintext(std::size_t max_count) {
    std::vector<std::uint32_t> found;
    auto at = unallocated_.lower_bound(unused_plaintext_cursor_);
    for (std::size_t seen = 0; at != unallocated_.end() && seen < kSampledSegments && found.size() < max_count;
         ++seen, ++at) {
        if (plaintext_[*at]) found.push_back(*at);
    }
    unused_plaintext_cursor_ = at == unallocated_.end() ? 0 : *at;
    // take_surplus() removes the free ones beyond the sample.
    for (std::size_t i = 0; i < std::min(free_.size(), kSampledSegments) && found.size() < max_count; ++i) {
        if (plaintext_[free_[i]]) found.push_back(free_[i]);
    }
    return found;
}

std::uint64_t Segments::capacity_bytes() const {
    return std::uint64_t{limit_ - std::min(limit_, kSpareSegments)} * kSegmentBytes / 10 * (is_loading_ ? 9 : 8);
}

CodecSet Segments::codecs() const {
    CodecSet all;
    for (const Segment& segment : segments_) all |= segment.codecs;
    return all;
}

}  // namespace keel::tier
