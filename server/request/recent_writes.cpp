// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/recent_writes.h"

#include <algorithm>
#include <utility>

#include "datatypes/encodings/hash.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/storage/command_stream.h"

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

RecentWrites::RecentWrites(Keyspace& keyspace, const CommandStream& stream)
    : keyspace_(keyspace), stream_(stream), cells_(std::size_t{1} << kCellBits), floor_(stream.position()) {
    keyspace_.add_observer(*this);
}

RecentWrites::~RecentWrites() { keyspace_.remove_observer(*this); }

void RecentWrites::after_change(const Database& /*db*/, const Key& key, const Entry* /*now*/, ChangeCause /*cause*/) {
    cells_[cell_of(key.hash)] = stream_.last_write_position();
}

std::uint64_t RecentWrites::last_change(const Call* call) {
    const std::uint64_t last = std::max(floor_, stream_.last_write_position());
    if (std::exchange(is_floor_outdated_, false)) floor_ = last;
    // Whether a compaction rule is valid depends on its other key, which may be gone.
    if (call != nullptr && call->command->spec().group == Group::timeseries) return last;
    // FT.GET also depends on the definition of its index.
    if (call != nullptr && call->command->spec().group == Group::search) return last;
    std::uint64_t position = floor_;
    const auto raise = [&](std::uint64_t hash) { position = std::max(position, cells_[cell_of(hash)]); };
    return call != nullptr && visit_key_hashes(*call, raise) ? position : last;
}

}  // namespace keel
