// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/recent_writes.h"

#include <algorithm>

#include "datatypes/command/effects.h"
#include "datatypes/encodings/hash.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/timeseries/rules/linked_keys.h"

namespace keel {

namespace {

// Returns false, and visits nothing, unless the command's keys are all at fixed positions. Scripts and SORT use others too.
template <typename Visit>
bool visit_key_hashes(const Call& call, const Visit& visit) {
    const Command& command = *call.command;
    if (call.first_key_at == 0 || command.is(Flag::movablekeys) || command.is(Flag::touches_arbitrary_keys))
        return false;
    visit(call.first_key_hash);
    const auto count = static_cast<int>(call.words.size());
    const int last = std::min(command.last_key() < 0 ? count + command.last_key() : command.last_key(), count - 1);
    const int step = std::max(command.key_step(), 1);
    for (int at = command.first_key() + step; at <= last; at += step)
        visit(hash_key(call.words[static_cast<std::size_t>(at)]));
    return true;
}

}  // namespace

void RecentWrites::note(const Effects& effects, const Call* call, std::uint64_t position) {
    if (effects.dirty() == 0 && effects.ahead().empty() && effects.rewrites().empty()) return;
    last_ = position;
    const auto mark = [&](std::uint64_t hash) { cells_[cell_of(hash)] = position; };
    // Some commands change a key without an event, such as XACK.
    const bool has_keys = call != nullptr ? visit_key_hashes(*call, mark) : !effects.changes().empty();
    if (!has_keys || !effects.flushed_databases().empty()) floor_ = position;
    const char* const first_key = call != nullptr && has_keys ? call->words[call->first_key_at].data() : nullptr;
    for (const Change& change : effects.changes()) {
        if (change.key.data() != first_key) mark(hash_key(change.key));
        if (call == nullptr || keyspace_.db(change.db).key_index() == nullptr) continue;
        // The links and rule states of other series change without an event.
        std::vector<Bytes> linked;
        timeseries::add_linked_keys(*call->command, keyspace_.db(change.db), change.key, linked);
        for (const Bytes key : linked) mark(hash_key(key));
    }
}

std::uint64_t RecentWrites::last_change(const Call* call) const {
    // Whether a compaction rule is valid depends on its other key, which may be gone.
    if (call != nullptr && call->command->spec().group == Group::timeseries) return last_;
    std::uint64_t position = floor_;
    const auto raise = [&](std::uint64_t hash) { position = std::max(position, cells_[cell_of(hash)]); };
    return call != nullptr && visit_key_hashes(*call, raise) ? position : last_;
}

}  // namespace keel
