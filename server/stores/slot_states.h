// SPDX-License-Identifier: BSD-3-Clause
//
// The hash slots as the backing stores of a primary see them. Without cluster mode, all are served.
#pragma once

#include <vector>

#include "server/stores/access_rule.h"
#include "server/stores/dependencies.h"

namespace keel::stores {

class SlotStates {
  public:
    explicit SlotStates(const Dependencies& deps) : deps_(deps) {}

    [[nodiscard]] SlotState of(Bytes key) const {
        return deps_.cluster == nullptr ? SlotState::served : of_slot(slot_of(key));
    }
    // The name of this server's fence row.
    [[nodiscard]] Bytes shard() const;
    [[nodiscard]] std::uint64_t config_epoch() const;
    // False while a restarted node may not know yet that it has been replaced, and until a promotion is complete.
    [[nodiscard]] bool is_up() const;
    void set_draining(const SlotFilter& slots) { draining_ = slots; }

    // Since the last call. Only in cluster mode.
    struct Changes {
        bool has_regained = false;  // a slot whose rows another shard could change
        SlotFilter acquired{};      // the slots that were foreign
    };
    [[nodiscard]] Changes take_changes();

  private:
    [[nodiscard]] SlotState of_slot(unsigned slot) const;

    const Dependencies& deps_;
    SlotFilter draining_;
    std::vector<SlotState> seen_;
};

}  // namespace keel::stores
