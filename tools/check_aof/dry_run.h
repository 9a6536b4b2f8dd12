// SPDX-License-Identifier: BSD-3-Clause
//
// Loads an AOF into memory as a server does at startup, to find the commands that return an error. Changes no file.
#pragma once

#include "persistence/aof/replay.h"

namespace keel::check_aof {

// An error means that the replay stopped before the end, or skipped search commands. A server may still load the AOF.
[[nodiscard]] Status dry_run(const aof::Folder& folder, const aof::Manifest& manifest,
                             const aof::Replay::FailureHandler& on_failure);

}  // namespace keel::check_aof
