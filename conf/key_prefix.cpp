// SPDX-License-Identifier: BSD-3-Clause
#include "conf/key_prefix.h"

#include <fmt/core.h>

#include "protocol/base/words.h"

namespace keel {

Result<std::string> parse_key_prefix(Bytes text) {
    if (text.ends_with('*')) return Error{"the prefix is not a pattern: write it without the *"};
    return std::string{text};
}

std::optional<std::string> kept_prefix_warning(std::span<const std::string> prefixes, Bytes owner, Bytes remedy) {
    constexpr std::size_t kMaxShownBytes = 128;
    for (const Bytes prefix : prefixes) {
        if (parse_key_prefix(prefix)) continue;
        return fmt::format("The prefix {} of {} is not a pattern: it matches only keys that contain the * itself. {}",
                           quoted(prefix.substr(0, kMaxShownBytes)), owner, remedy);
    }
    return std::nullopt;
}

}  // namespace keel
