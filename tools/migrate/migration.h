// SPDX-License-Identifier: BSD-3-Clause
//
// Both sides of a migration and its state. The state is read from the servers, so any run on any host can resume it:
//
//     the target                  the source's fence    the migration
//     is a replica of the source  any                   is under way, by replication
//     has the source's claim      any                   is under way, by scan
//     has another claim           any                   has not begun
//     is any other primary        open or raised        has not begun
//     is any other primary        committed             is finished, as it is if the source is the target's replica
#pragma once

#include "tools/migrate/claim.h"
#include "tools/migrate/fence.h"

namespace keel::migrate {

struct Migration {
    Deployment source;
    Deployment target;
    std::optional<Claim> claim{};
    std::optional<FenceStage> fence_stage{};  // of the source; unknown if it refuses CONFIG
    Baseline baseline{};                      // what plan() has checked, for begin() to record
    bool accepts_emptied_source = false;      // likewise from plan(): the target may discard the data that it has kept

    // Changes nothing. Fails if both sides have a server in common.
    [[nodiscard]] static Result<Migration> inspect(const Options& options);
    // The same for a run that will write. Its connections to the target are named before the state is read (claim.h).
    [[nodiscard]] static Result<Migration> open(const Options& options);

    // The method of a migration that is under way.
    [[nodiscard]] std::optional<Method> current_method();
    // Identifies the target in a committed fence. A name such as localhost:6379 can mean several servers, but not by
    // replication, because the source must then reach the target at that address.
    [[nodiscard]] std::string target_id();
    [[nodiscard]] bool is_finished();
    // After a switch. Fails if a primary of the target may have restarted from a snapshot that precedes it.
    [[nodiscard]] Status check_target_kept_switched_data();
    [[nodiscard]] bool is_fenced() const { return fence_stage.value_or(FenceStage::open) != FenceStage::open; }

    // Changes nothing. Returns the method, or why the migration cannot begin or continue.
    [[nodiscard]] Result<Method> plan(const Options& options);
    // Takes the target over from any other run, and makes it a replica or claims it. Requires a successful plan().
    [[nodiscard]] Status begin(Method method);
    // For a run that reconnects to its own copy by scan. Fails if continuing would delete data (target_guard.h).
    [[nodiscard]] Status renew_baseline();
    // Disables the source's notifications if `sync` has enabled them, unless another run has taken over.
    [[nodiscard]] Status restore_notifications();
};

// Migration::restore_notifications() through new connections, at the end of a run. A failure is only a warning.
void restore_notifications_or_warn(const Options& options);

}  // namespace keel::migrate
