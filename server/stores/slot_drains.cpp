// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/slot_drains.h"

namespace keel::stores {

Result<bool> SlotDrains::poll(std::uint64_t migration, const SlotFilter& slots, std::int64_t now_us) {
    constexpr std::int64_t kMaxDrainUs = 5'000'000;
    const auto [drain, is_new] = drains_.try_emplace(migration, Drain{slots, now_us + kMaxDrainUs});
    if (is_new) publish_slots();
    bool are_all_saved = true;
    for (Store& store : stores_) {
        if (!store.writes) continue;
        KEEL_TRY(const bool is_saved, poll_store(drain->second, store, *store.writes));
        if (!is_saved && now_us >= drain->second.deadline_us)
            return store.writes->writer.wait_error("did not save the pending keys of the slots in time");
        are_all_saved = are_all_saved && is_saved;
    }
    return are_all_saved;
}

// The fence is needed even without pending keys, because a deposed primary of this shard may have some.
Result<bool> SlotDrains::poll_store(Drain& drain, Store& store, Writes& writes) {
    StoreWriter& writer = writes.writer;
    writer.want_fence();
    if (!writer.has_fence() || writes.lifecycle.is_scanning()) return false;
    const bool is_first = !drain.keys.contains(&store);
    std::vector<std::string>& keys = drain.keys[&store];
    if (is_first) {
        for (const PendingWrites::Write& write : writer.pending().all()) {
            for (const PendingWrites::Key& key : write.keys) {
                if (drain.slots.test(slot_of(key.name))) keys.push_back(key.name);
            }
        }
        for (const std::string& key : keys) {
            KEEL_TRY(writer.expedite(key));
        }
    }
    while (!keys.empty() && !writer.pending().find(keys.back())) keys.pop_back();
    if (keys.empty()) return true;
    KEEL_TRY(writer.expedite(keys.back()));
    return false;
}

void SlotDrains::end(std::uint64_t migration) {
    if (drains_.erase(migration) != 0) publish_slots();
}

void SlotDrains::publish_slots() {
    SlotFilter all;
    for (const auto& [migration, drain] : drains_) all |= drain.slots;
    slots_.set_draining(all);
}

}  // namespace keel::stores
