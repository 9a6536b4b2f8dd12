// SPDX-License-Identifier: BSD-3-Clause
//
// A pending delete is an empty string under the name keel:deleted:{N}KEY. N is the smallest decimal number in the slot of
// KEY, whose own hash tag would not do: a key such as "a}b" has none that can be written in braces.
//
// The changed fields of a pending hash are a string (row_changes.h) under the name keel:changed:{N}KEY.
//
// These names are stored in RDB files and AOFs, so their form is frozen.
#pragma once

#include <optional>
#include <string>

#include "protocol/base/bytes.h"

namespace keel::stores {

inline constexpr Bytes kMarkerPrefix = "keel:deleted:{";
inline constexpr Bytes kChangeMarkerPrefix = "keel:changed:{";

[[nodiscard]] constexpr bool has_marker_prefix(Bytes name) {
    return name.starts_with(kMarkerPrefix) || name.starts_with(kChangeMarkerPrefix);
}
[[nodiscard]] std::string marker_of(Bytes key, Bytes prefix = kMarkerPrefix);
// Nothing if `name` is not a marker of either kind.
[[nodiscard]] std::optional<Bytes> key_of_marker(Bytes name);

}  // namespace keel::stores
