// SPDX-License-Identifier: BSD-3-Clause
//
// Loads an AOF into memory as a server does at startup, to find the commands that return an error. Changes no file.
#pragma once

#include <cstdint>

#include "persistence/aof/replay.h"

namespace keel::check_aof {

// `databases`: the number of databases that the AOF's SELECT commands need. An error means that the replay stopped.
[[nodiscard]] Status dry_run(const aof::Folder& folder, const aof::Manifest& manifest, std::int64_t databases,
                             const aof::Replay::FailureHandler& on_failure);

}  // namespace keel::check_aof
