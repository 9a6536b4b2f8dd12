// SPDX-License-Identifier: BSD-3-Clause
//
// Some JSON writes give different data in Redis and in Valkey (docs/guides/json.md lists them). keel follows Redis,
// except in commands that come from Valkey.
//
// Invariant: what keel writes to its AOF and sends to its replicas gives the same data under both sets of rules.
#pragma once

#include "datatypes/command/context.h"

namespace keel::json {

[[nodiscard]] inline bool follows_valkey(const Context& cx) { return cx.caller->replays_valkey; }

// Needed before commands that supplement the request, because any replicate_as() replaces it.
void replicate_request(Context& cx);
// As PEXPIREAT or PERSIST.
void replicate_expiry(Context& cx, const Entry& entry);
// As JSON.SET of the root, for rare writes that have no shorter unambiguous form.
void replicate_document(Context& cx, const Entry& entry);

}  // namespace keel::json
