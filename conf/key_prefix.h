// SPDX-License-Identifier: BSD-3-Clause
//
// The key prefixes of stores, namespaces, sites, search indexes and client tracking. A prefix is literal text. One that ends
// with `*` was almost certainly meant as a pattern, and matches none of the intended keys.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

namespace keel {

// The error has no code.
[[nodiscard]] Result<std::string> parse_key_prefix(Bytes text);

// Redis' commands and existing files keep the prefixes that parse_key_prefix() refuses. Returns a warning about the first.
// `owner` has the prefixes, such as "backing store 'users'".
[[nodiscard]] std::optional<std::string> kept_prefix_warning(std::span<const std::string> prefixes, Bytes owner,
                                                             Bytes remedy);

// Whether a key can have both.
[[nodiscard]] constexpr bool prefixes_overlap(Bytes a, Bytes b) { return a.starts_with(b) || b.starts_with(a); }

}  // namespace keel
