// SPDX-License-Identifier: BSD-3-Clause
//
// A key prefix is literal text. One that ends with `*` was almost certainly meant as a pattern, and matches none of the
// intended keys. keel's own commands refuse it. Redis' commands and existing files keep it, with a warning.
#pragma once

#include <fmt/core.h>

#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"
#include "protocol/base/words.h"

namespace keel {

[[nodiscard]] inline bool looks_like_pattern(Bytes prefix) { return prefix.ends_with('*'); }

// The error has no code.
[[nodiscard]] inline Status check_key_prefix(Bytes prefix) {
    if (looks_like_pattern(prefix)) return Error{"the prefix is not a pattern: write it without the *"};
    return {};
}

// `owner` has the prefix, such as "backing store 'users'".
[[nodiscard]] inline std::string pattern_prefix_warning(Bytes owner, Bytes prefix, Bytes remedy) {
    constexpr std::size_t kMaxShownBytes = 128;
    return fmt::format("The prefix {} of {} is not a pattern: it matches only keys that contain the * itself. {}",
                       quoted(prefix.substr(0, kMaxShownBytes)), owner, remedy);
}

}  // namespace keel
