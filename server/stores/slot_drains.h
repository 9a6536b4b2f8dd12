// SPDX-License-Identifier: BSD-3-Clause
//
// Saves the pending keys of slots before an atomic migration hands them over. Each shard has its own fence, so a batch of
// the source could otherwise commit after a newer one of the target.
#pragma once

#include <map>

#include "server/stores/store.h"

namespace keel::stores {

class SlotDrains {
  public:
    SlotDrains(StoreList& stores, SlotStates& slots) : stores_(stores), slots_(slots) {}

    // See BackedSlots.
    Result<bool> poll(std::uint64_t migration, const SlotFilter& slots, std::int64_t now_us);
    void end(std::uint64_t migration);
    [[nodiscard]] bool any() const { return !drains_.empty(); }

  private:
    struct Drain {
        SlotFilter slots;
        std::int64_t deadline_us = 0;
        std::map<const Store*, std::vector<std::string>> keys{};  // that were pending when the writes stopped
    };
    static Result<bool> poll_store(Drain& drain, Store& store, Writes& writes);
    void publish_slots();

    StoreList& stores_;
    SlotStates& slots_;
    std::map<std::uint64_t, Drain> drains_;
};

}  // namespace keel::stores
