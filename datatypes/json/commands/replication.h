// SPDX-License-Identifier: BSD-3-Clause
//
// Some JSON writes give different data in keel, Redis and Valkey (docs/reference/compatibility.md). A command that comes
// from Redis or Valkey follows the rules of that server.
//
// Invariant: what keel writes to its AOF and sends to its replicas gives the same data under all three sets of rules.
// It is the request if that is certain, or else the same command with the paths of its targets, or its EffectCommands.
#pragma once

#include <algorithm>

#include "datatypes/json/commands/targets.h"

namespace keel::json {

// Also true for keel's own commands on data from Valkey. A rule that would change what an earlier release propagated
// must therefore check path_limits() instead.
[[nodiscard]] inline bool follows_valkey(const Context& cx) { return cx.caller->replays_valkey; }

// Whether there is an AOF or a replica, which must not get this path.
[[nodiscard]] bool needs_static_paths(const Context& cx, const Path& path);

// The approximate size of a command's name and RESP framing.
inline constexpr std::size_t kCommandOverheadBytes = 40;
// Above this size of the commands for one key, sending the document is cheaper.
[[nodiscard]] inline std::size_t max_rewritten_bytes(Node root) {
    return std::max(memory_of(root), encoding::kMaxPackedBytes);
}

// Needed before commands that supplement the request, because any replicate_as() replaces it.
void replicate_request(Context& cx);

using StaticPaths = std::vector<std::string>;
// A portable path for each target, in the same order. Call it before the document changes. Empty if a target is the root
// or has none, or if the document is shorter than a command for each path, with `argument_bytes` of other arguments.
[[nodiscard]] StaticPaths static_paths_of(Node root, const Targets& targets, std::size_t argument_bytes);
// The arguments of the request that follow the key and the path.
[[nodiscard]] std::span<const Bytes> arguments_after_path(const Context& cx);
// The name and key of the request, once with each path.
void replicate_for_each(Context& cx, const StaticPaths& paths, std::span<const Bytes> after_path);

// As PEXPIREAT or PERSIST.
void replicate_expiry(Context& cx, const Entry& entry);

}  // namespace keel::json
