// SPDX-License-Identifier: BSD-3-Clause
//
// Some JSON writes give different data in Redis and in Valkey (docs/reference/compatibility.md). keel follows Redis,
// except in commands that come from Valkey.
//
// Invariant: what keel writes to its AOF and sends to its replicas gives the same data under both sets of rules.
// Filters differ between all three servers, so a write with a filter is replicated with the paths of its targets.
#pragma once

#include "datatypes/json/commands/targets.h"

namespace keel::json {

[[nodiscard]] inline bool follows_valkey(const Context& cx) { return cx.caller->replays_valkey; }

// Needed before commands that supplement the request, because any replicate_as() replaces it.
void replicate_request(Context& cx);

using StaticPaths = std::vector<std::string>;
// A path of names and indexes for each target, in the same order. Call it before the document changes. Empty if a name
// needs escapes, or if the document is shorter than a command for each path, with `argument_bytes` of other arguments.
[[nodiscard]] StaticPaths static_paths_of(const Context& cx, Node root, const Targets& targets,
                                          std::size_t argument_bytes);
// The arguments of the request that follow the key and the path.
[[nodiscard]] std::span<const Bytes> arguments_after_path(const Context& cx);
// The name and key of the request, once with each path.
void replicate_for_each(Context& cx, const StaticPaths& paths, std::span<const Bytes> after_path);

// As PEXPIREAT or PERSIST.
void replicate_expiry(Context& cx, const Entry& entry);
// As JSON.SET of the root, for rare writes that have no shorter unambiguous form.
void replicate_document(Context& cx, const Entry& entry);

}  // namespace keel::json
