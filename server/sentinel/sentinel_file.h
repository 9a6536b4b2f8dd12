// SPDX-License-Identifier: BSD-3-Clause
//
// How a StateFile saves sentinel.conf. The file is read before each write, so that the operator's lines and comments stay.
// If it cannot be written, the old file stays, and the Sentinel continues with its state in memory.
#pragma once

#include <functional>
#include <string>

#include "server/core/state_file.h"

namespace keel {

class Config;

// `rewrite` returns the text that replaces the old one.
[[nodiscard]] StateFile::Hooks sentinel_file_hooks(Config& config, std::function<std::string(Bytes old_text)> rewrite);

}  // namespace keel
