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
bool visit_key_positions(const Call& call, const Visit& visit) {
    const Command& command = *call.command;
    if (call.first_key_at == 0 || command.is(Flag::movablekeys) || command.is(Flag::touches_arbitrary_keys))
        return false;
    visit(std::size_t{call.first_key_at});
    const auto count = static_cast<int>(call.words.size());
    const int last = std::min(command.last_key() < 0 ? count + command.last_key() : command.last_key(), count - 1);
    const int step = std::max(command.key_step(), 1);
    for (int at = command.first_key() + step; at <= last; at += step) visit(static_cast<std::size_t>(at));
    return true;
}

}  // namespace

RecentWrites::RecentWrites(Keyspace& keyspace, const CommandStream& stream, std::vector<Prefix> prefixes)
    : keyspace_(keyspace),
      stream_(stream),
      prefixes_(std::move(prefixes)),
      cells_(std::size_t{1} << kCellBits),
      floor_(stream.position()) {
    if (prefixes_.empty()) keyspace_.add_observer(*this);
    // In all databases, because a filter would follow its database through a replicated SWAPDB.
    for (const Prefix& prefix : prefixes_) keyspace_.add_observer(*this, {.prefix = prefix.text});
}

RecentWrites::~RecentWrites() { keyspace_.remove_observer(*this); }

void RecentWrites::after_change(const Database& /*db*/, const Key& key, const Entry* /*now*/, ChangeCause /*cause*/) {
    cells_[cell_of(key.hash)] = stream_.last_write_position();
}

void RecentWrites::on_reset(const Database& db) {
    if (prefixes_.empty() || std::ranges::count(prefixes_, db.index(), &Prefix::db) != 0) is_floor_outdated_ = true;
}

void RecentWrites::update_floor() {
    floor_ = std::max(floor_, stream_.last_write_position());
    is_floor_outdated_ = false;
}

// A write that changed nothing, such as MOVE or COPY, may have read another database.
bool RecentWrites::covers(const Call& call, int db) const {
    bool has_all = true;
    const auto check = [&](std::size_t at) {
        const auto has_key = [&](const Prefix& one) { return one.db == db && call.words[at].starts_with(one.text); };
        has_all = has_all && std::ranges::any_of(prefixes_, has_key);
    };
    return call.command->spec().find_database == nullptr && visit_key_positions(call, check) && has_all;
}

std::uint64_t RecentWrites::last_change(const Call* call) {
    settle();
    const std::uint64_t last = std::max(floor_, stream_.last_write_position());
    // Whether a compaction rule is valid depends on its other key, which may be gone.
    if (call != nullptr && call->command->spec().group == Group::timeseries) return last;
    // FT.GET also depends on the definition of its index.
    if (call != nullptr && call->command->spec().group == Group::search) return last;
    std::uint64_t position = floor_;
    const auto raise = [&](std::size_t at) {
        const std::uint64_t hash = at == call->first_key_at ? call->first_key_hash : hash_key(call->words[at]);
        position = std::max(position, cells_[cell_of(hash)]);
    };
    return call != nullptr && visit_key_positions(*call, raise) ? position : last;
}

}  // namespace keel
