// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/cuckoo/filter.h"

#include <algorithm>

#include "datatypes/command/context.h"
#include "datatypes/encodings/relocate.h"

namespace keel::cuckoo {

namespace {

// A filter is compacted when it has had more than one deletion for this many remaining items.
constexpr std::uint64_t kItemsPerDeletion = 10;

// Moves fingerprints to the oldest sub-filter that has a free slot for them.
class Compactor {
  public:
    Compactor(const Parameters& parameters, std::size_t sub_filters) : bucket_size_(parameters.bucket_size) {
        constexpr std::size_t kLongChain = 16;
        if (parameters.expansion == 1 && sub_filters > kLongChain) full_below_.resize(parameters.buckets);
    }

    // Returns whether `source` is now empty. Sources must be passed from the newest to the oldest.
    bool drain(SubFilter& source, std::span<SubFilter> older) {
        char* const slots = source.data.data();
        const std::size_t size = source.data.size();
        bool is_empty = true;
        for (std::size_t at = 0; at < size; ++at) {
            while (size - at > sizeof(std::uint64_t) && load<std::uint64_t>(slots + at) == 0)
                at += sizeof(std::uint64_t);
            if (slots[at] == kFreeSlot) continue;
            if (place({at / bucket_size_, slots[at]}, older)) {
                slots[at] = kFreeSlot;
                has_moved_ = true;
            } else {
                is_empty = false;
            }
        }
        return is_empty;
    }
    [[nodiscard]] bool has_moved() const { return has_moved_; }

  private:
    bool place(Probe probe, std::span<SubFilter> older) {
        std::uint16_t untracked = 0;
        std::uint16_t& first = full_below_.empty() ? untracked : full_below_[probe.bucket];
        std::uint16_t& second =
            full_below_.empty() ? untracked : full_below_[probe.other_bucket() % full_below_.size()];
        std::uint16_t target = std::min(first, second);
        while (target < older.size() && !older[target].insert(probe)) ++target;
        first = std::max(first, target);
        second = std::max(second, target);
        return target < older.size();
    }

    std::size_t bucket_size_;
    // For each bucket, the number of oldest sub-filters in which it is known to be full. This keeps the work linear
    // for long chains, which only an expansion of 1 can produce.
    std::vector<std::uint16_t> full_below_;
    bool has_moved_ = false;
};

}  // namespace

Result<std::unique_ptr<Filter>> Filter::create(const Context& cx, const Parameters& parameters) {
    auto filter = std::make_unique<Filter>();
    filter->parameters_ = parameters;
    KEEL_TRY(filter->grow(cx));
    return filter;
}

Status Filter::grow(const Context& cx) {
    KEEL_TRY(ZeroedBuffer slots, ZeroedBuffer::create(cx, next_buckets() * parameters_.bucket_size));
    append(std::move(slots));
    return {};
}

void Filter::append(ZeroedBuffer slots) {
    slot_memory_ += slots.memory();
    sub_filters_.emplace_back(std::move(slots), parameters_.bucket_size);
}

bool Filter::contains(Bytes item) const {
    const Probe probe = Probe::of(item);
    return std::ranges::any_of(sub_filters_, [probe](const SubFilter& sub) { return sub.count(probe) != 0; });
}

std::size_t Filter::occurrences(Bytes item) const {
    const Probe probe = Probe::of(item);
    std::size_t total = 0;
    for (const SubFilter& sub : sub_filters_) total += sub.count(probe);
    return total;
}

bool Filter::insert(Probe probe) {
    for (std::size_t i = sub_filters_.size(); i-- > 0;) {
        if (sub_filters_[i].insert(probe)) return true;
    }
    return sub_filters_.back().insert_by_eviction(probe, parameters_.max_iterations);
}

// A sub-filter of any size holds only two buckets of copies, so repeating one item would grow a filter exponentially.
bool Filter::is_inflated_by(Probe probe) const {
    constexpr std::uint64_t kAlwaysAllowedBytes = std::uint64_t{1} << 20;
    constexpr std::uint64_t kMaxOversize = 16;
    const SubFilter& newest = sub_filters_.back();
    const std::uint64_t needed_slots = std::max<std::uint64_t>(items_, sub_filters_.front().data.size());
    return newest.count(probe) == 2 * parameters_.bucket_size && newest.data.size() / kMaxOversize >= needed_slots &&
           next_buckets() * parameters_.bucket_size > kAlwaysAllowedBytes;
}

Status Filter::add(const Context& cx, Bytes item, std::size_t max_sub_filters) {
    const Probe probe = Probe::of(item);
    while (!insert(probe)) {
        if (parameters_.expansion == 0 || sub_filters_.size() >= max_sub_filters) return kFull;
        if (!cx.caller->is_obeyed && is_inflated_by(probe)) return kFull;
        KEEL_TRY(grow(cx));
    }
    ++items_;
    return {};
}

bool Filter::erase(Bytes item) {
    const Probe probe = Probe::of(item);
    for (std::size_t i = sub_filters_.size(); i-- > 0;) {  // invariant 3
        if (!sub_filters_[i].erase(probe)) continue;
        if (items_ > 0) --items_;  // a loaded count may be too low
        ++deletions_;
        if (sub_filters_.size() > 1 && deletions_ > items_ / kItemsPerDeletion) compact(Compaction::while_shrinking);
        return true;
    }
    return false;
}

bool Filter::compact(Compaction extent) {
    const std::size_t size_before = sub_filters_.size();
    Compactor compactor{parameters_, size_before};
    for (std::size_t i = size_before - 1; i > 0; --i) {
        if (compactor.drain(sub_filters_[i], sub_filters().first(i)) && i + 1 == sub_filters_.size()) {
            slot_memory_ -= sub_filters_.back().data.memory();
            sub_filters_.pop_back();
        } else if (extent == Compaction::while_shrinking) {
            break;
        }
    }
    return std::exchange(deletions_, 0) != 0 || compactor.has_moved() || sub_filters_.size() < size_before;
}

std::uint64_t Filter::compact(std::uint64_t cursor) {
    if (cursor == 0) relocate_vector(sub_filters_);
    return compact_some(cursor, sub_filters_.size(), [this](std::size_t i) { sub_filters_[i].data.relocate(); });
}

}  // namespace keel::cuckoo
