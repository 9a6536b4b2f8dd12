// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/hot_keys.h"

namespace keel {

void HotKeys::start(const HotKeysWish& wish) {
    gathered_.emplace(Gathered{.wish = wish, .started_ms = clock_.wall_ms(), .by_ns = {}, .by_bytes = {}});
    selects_slots_ = wish.slots.any();
    getrusage(RUSAGE_SELF, &gathered_->before);
}

bool HotKeys::overdue() const {
    if (!active() || gathered_->wish.duration_ms == 0) return false;
    return clock_.wall_ms() - gathered_->started_ms >= gathered_->wish.duration_ms;
}

void HotKeys::note(const Command& command, std::span<const Bytes> words, std::uint64_t took_ns, std::uint64_t bytes) {
    found_.clear();
    if (!command.find_keys(words, found_) || found_.empty()) return;
    if (has(found_.all().front().use, Use::not_key)) return;  // channels of SPUBLISH
    Gathered& all = *gathered_;
    all.all_ns += took_ns;
    all.all_bytes += bytes;
    if (selects_slots_ && !all.wish.slots[slot_of(words[found_.all().front().index])]) return;
    all.selected_ns += took_ns;
    all.selected_bytes += bytes;
    if (all.wish.sample_ratio > 1 && random_.next() % all.wish.sample_ratio != 0) return;
    all.sampled_ns += took_ns;
    all.sampled_bytes += bytes;
    const std::uint64_t keys = found_.all().size();
    for (const KeyPosition& key : found_.all()) {
        if (all.wish.cpu) all.by_ns.add(words[key.index], took_ns / keys);
        if (all.wish.net) all.by_bytes.add(words[key.index], bytes / keys);
    }
}

}  // namespace keel
