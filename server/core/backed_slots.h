// SPDX-License-Identifier: BSD-3-Clause
//
// What cluster mode needs from the backing stores, so that two shards never write the same row. server/stores implements it.
#pragma once

#include <cstdint>

#include "datatypes/keyspace/slot.h"
#include "protocol/base/result.h"

namespace keel {

class BackedSlots {
  public:
    virtual void on_slots_changed() = 0;
    // Whether a key that is not in memory counts as present in a slot that moves key by key.
    [[nodiscard]] virtual bool counts_as_present(int db, Bytes key) = 0;
    // Stops the writes to backed keys of these slots until end_drain(). Returns true once all earlier ones are saved.
    [[nodiscard]] virtual Result<bool> drain(std::uint64_t migration, const SlotFilter& slots) = 0;
    virtual void end_drain(std::uint64_t migration) = 0;

  protected:
    ~BackedSlots() = default;
};

}  // namespace keel
