// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the writes that version 0.1.0 cannot apply out of the stream while a voter runs it. That voter would stop
// replicating, and a primary that loses its majority this way cannot even delete the key again.
//
// The only evidence is the handshake of a connected replica: it has a voter id, but not `capa keel-search`, which all later
// releases send. The version of a disconnected voter is unknown, so it restricts nothing.
#pragma once

#include "protocol/base/result.h"

namespace keel {

class Footprint;
class Replicator;
namespace repl {
struct Replica;
}  // namespace repl

// Also true for a spare, which can enter the voter list at any time.
[[nodiscard]] bool may_have_older_voter(const Replicator& replicator);
// A member of this primary's voter list that runs 0.1.0, or null.
[[nodiscard]] const repl::Replica* find_older_voter(const Replicator& replicator);
// Fails if there is one, and it could not apply a step of the request.
[[nodiscard]] Status check_older_voters(const Replicator& replicator, Footprint& footprint);

}  // namespace keel
