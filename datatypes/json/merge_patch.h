// SPDX-License-Identifier: BSD-3-Clause
//
// JSON Merge Patch (RFC 7396). It edits the document in place, so its cost depends on the size of the patch.
#pragma once

#include "datatypes/json/document.h"

namespace keel::json {

// Returns whether it set or deleted anything.
bool merge_patch(Document& document, Location location, Node patch);
// The result of a patch whose target is missing or not an object.
[[nodiscard]] Value without_null_members(Node patch);

}  // namespace keel::json
