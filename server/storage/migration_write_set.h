// SPDX-License-Identifier: BSD-3-Clause
//
// The keys that a request may modify, as far as that is known before it runs. MIGRATE uses it to decide which requests
// must wait (migrations.h), and so does the WriteGate.
#pragma once

#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

struct Call;
class Keyspace;
class Session;
namespace script {
struct Scripting;
}

struct WriteSet {
    std::vector<Bytes> keys;        // views into the request, the session's queued commands, or compaction rules
    bool is_unbounded = false;      // it may also modify keys that it does not name: a script, FLUSHALL
    bool changes_database = false;  // `keys` may be in a database other than the selected one
    bool has_script = false;
    bool has_migrate = false;
};

// For EXEC: the union over the queued commands.
[[nodiscard]] WriteSet write_set_of(script::Scripting& scripting, const Keyspace& keyspace, Session& session,
                                    const Call& call);

}  // namespace keel
