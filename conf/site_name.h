// SPDX-License-Identifier: BSD-3-Clause
//
// The names of sites, which appear unquoted in INFO, metrics and errors.
#pragma once

#include <algorithm>

#include "protocol/base/bytes.h"

namespace keel {

[[nodiscard]] inline bool is_valid_site_name(Bytes name) {
    constexpr std::size_t kMaxBytes = 32;
    const auto is_allowed = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
    };
    return !name.empty() && name.size() <= kMaxBytes && std::ranges::all_of(name, is_allowed);
}

}  // namespace keel
