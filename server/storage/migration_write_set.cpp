// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/migration_write_set.h"

#include "datatypes/keyspace/keyspace.h"
#include "datatypes/timeseries/rules/linked_keys.h"
#include "server/script/scripting.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

namespace {

void add_to_write_set(WriteSet& writes, Flag flags, const Call& call) {
    const Bytes name = call.command->name();
    if (name == "select" || name == "move" || name == "copy") writes.changes_database = true;
    const bool is_script = call.command->spec().group == Group::scripting;
    // WATCH begins a transaction, which a redirect would move to the target.
    const bool writes_keys =
        has(flags, Flag::write) || (is_script && has(flags, Flag::may_replicate)) || name == "watch";
    if (!writes_keys) return;
    writes.has_script = writes.has_script || is_script;
    KeyList found;
    if (!call.command->find_keys(call.words, found)) return;  // a syntax error: the command will fail
    for (const KeyPosition& position : found.all()) writes.keys.push_back(call.words[position.index]);
    if (name == "migrate")
        writes.has_migrate = true;
    else if (is_script || found.empty())
        writes.is_unbounded = true;
}

}  // namespace

WriteSet write_set_of(script::Scripting& scripting, const Keyspace& keyspace, Session& session, const Call& call) {
    WriteSet writes;
    const auto add = [&](const Call& one) {
        const std::size_t first = writes.keys.size();
        add_to_write_set(writes, scripting.flags_of(one), one);
        const std::size_t end = writes.keys.size();
        const int last_db = writes.changes_database ? keyspace.count() - 1 : session.db_index;
        for (int db = writes.changes_database ? 0 : last_db; db <= last_db; ++db) {
            for (std::size_t i = first; i < end; ++i)
                timeseries::add_linked_keys(*one.command, keyspace.db(db), writes.keys[i], writes.keys);
        }
    };
    if (session.in_transaction() && call.command->name() == "exec") {
        for (const Call& queued : session.transaction->queue.kept()) add(queued);
        for (const Call* const queued : session.transaction->queue.lent()) add(*queued);
    } else {
        add(call);
    }
    return writes;
}

}  // namespace keel
