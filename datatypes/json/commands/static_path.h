// SPDX-License-Identifier: BSD-3-Clause
//
// The paths that keel replicates. A path is portable if Redis and Valkey accept it, and select the same values as keel.
#pragma once

#include "datatypes/json/path/path.h"

namespace keel::json {

// True for ASCII identifiers, quoted names without escapes, indexes and wildcards. It assumes that a static path has a
// match or adds a member, because Redis reads a negative index before the start of an array as 0.
[[nodiscard]] bool is_portable(const Path& path);

// Appends the name in brackets. False if it would need escapes, on which Redis and Valkey do not agree.
[[nodiscard]] bool append_portable_name(std::string& path, Bytes name);

struct PortablePrefix {
    std::string path;
    Node value;
    bool is_complete;  // otherwise `value` is the nearest ancestor that has a portable path
};
[[nodiscard]] PortablePrefix portable_prefix_of(Node root, Location location);

// For keel's own use: any name is possible.
void append_escaped_name(std::string& path, Bytes name);
[[nodiscard]] std::string escaped_path_of(Node root, Location location);

}  // namespace keel::json
