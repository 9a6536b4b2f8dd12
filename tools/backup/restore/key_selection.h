// SPDX-License-Identifier: BSD-3-Clause
//
// The keys that --match selects. The markers of a backing store go with their key: without its change marker, an unsaved
// hash would later be saved over all columns of its row.
#pragma once

#include <optional>

#include "protocol/base/glob.h"
#include "server/stores/delete_marker.h"

namespace keel::backup {

// KEY of keel:deleted:{N}KEY or keel:changed:{N}KEY.
[[nodiscard]] inline std::optional<Bytes> marked_key(Bytes name) {
    const std::size_t brace = stores::has_marker_prefix(name) ? name.find('}') : Bytes::npos;
    return brace == Bytes::npos ? std::nullopt : std::optional{name.substr(brace + 1)};
}

[[nodiscard]] inline bool is_selected(Bytes pattern, Bytes name) {
    if (glob_match(pattern, name)) return true;
    const std::optional<Bytes> key = marked_key(name);
    return key && glob_match(pattern, *key);
}

}  // namespace keel::backup
