// SPDX-License-Identifier: BSD-3-Clause
//
// What must happen before a command on a primary may use a backed key.
#pragma once

#include <cstdint>

#include "conf/settings/stores.h"

namespace keel::stores {

enum class Access : std::uint8_t {
    read,
    invalidate,  // DEL under read-through
    declare,     // a key of a script that may write
    modify,      // the result depends on the old value
    overwrite,
    migrate,  // MIGRATE, which drops the key instead of sending it
};
[[nodiscard]] constexpr bool is_write(Access access) { return access == Access::modify || access == Access::overwrite; }

// `pending` includes a pending delete.
enum class KeyState : std::uint8_t { fresh, absent, stale, missing, pending };

enum class SlotState : std::uint8_t {
    served,     // also while it is imported key by key, and without cluster mode
    migrating,  // key by key, to another shard: a key that is not here must not return
    draining,   // just before the handover of an atomic migration
    foreign,
};

enum class Step : std::uint8_t { run, load, await_fence, await_save, await_refresh, await_handover };

// `is_outdated`: see StoreWriter::needs_refresh(). Unlike the other steps, await_refresh never fails a request.
[[nodiscard]] constexpr Step next_step(StoreMode mode, bool has_fence, SlotState slot, KeyState key, Access access,
                                       bool is_outdated) {
    if (mode != StoreMode::read_through && !has_fence) return Step::await_fence;
    const bool may_write = is_write(access) || (access == Access::declare && mode != StoreMode::read_through);
    if (may_write && slot == SlotState::draining) return Step::await_handover;
    if (key == KeyState::pending) {
        const bool is_leaving = access == Access::migrate || (may_write && slot == SlotState::migrating);
        if (is_leaving || mode == StoreMode::write_through) return Step::await_save;
        return is_outdated ? Step::await_refresh : Step::run;
    }
    const bool needs_value = access == Access::read || access == Access::declare || access == Access::modify;
    return needs_value && (key == KeyState::stale || key == KeyState::missing) ? Step::load : Step::run;
}

// Whether the command may run although its step has failed, because the database is down.
[[nodiscard]] constexpr bool may_run_stale(StoreMode mode, KeyState key, Access access) {
    if (access != Access::read && access != Access::declare) return false;
    return key == KeyState::stale || (key == KeyState::pending && mode == StoreMode::write_behind);
}

// Whether the result of a load is used.
[[nodiscard]] constexpr bool may_cache(SlotState slot, KeyState key, bool is_in_memory) {
    return key != KeyState::pending && slot != SlotState::foreign && (slot != SlotState::migrating || is_in_memory);
}

}  // namespace keel::stores
