// SPDX-License-Identifier: BSD-3-Clause
//
// Reads key files as the next restart would. These functions block, change nothing, and may run on any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "persistence/encryption/key_ring.h"

namespace keel {

// Refuses a pipe, which would block and could not be read again.
[[nodiscard]] Result<encryption::KeyRing> load_key_file(const std::string& path);

// How this process was started.
struct StartCommand {
    std::vector<std::string> arguments{};  // beginning with the program's name
    std::string directory{};
};

// The absolute path of encryption-key-file if the command ran now, or "" if it would not be set. None if that is unknown,
// because the configuration came from a pipe or does not load.
[[nodiscard]] std::optional<std::string> configured_key_file(const StartCommand& command);

}  // namespace keel
