// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/value_replication.h"

#include <algorithm>

#include "conf/settings/clients.h"
#include "datatypes/command/propagated_scripts.h"
#include "datatypes/keyspace/pool_room.h"
#include "protocol/base/number.h"

namespace keel {

namespace {

std::string absolute_ttl_text(const Entry& entry) {
    return integer_text(entry.deadline() == kNoDeadline ? 0 : entry.deadline());
}

// A command above the output buffer limit would disconnect all replicas. Its copies must also fit in `memory-limit`.
bool fits_replica_buffers(const Context& cx, const ValueRef& value) {
    constexpr std::uint64_t kDefaultLimitBytes = std::uint64_t{256} << 20;
    const std::uint64_t limit_bytes = cx.settings.clients.replica_output.hard_bytes;
    const std::uint64_t bytes = type_ops(value.type).memory(value);
    if (bytes > PoolRoom::free_bytes() / 4) return false;
    return bytes <= (limit_bytes != 0 ? std::min(limit_bytes, kDefaultLimitBytes) : kDefaultLimitBytes) / 4;
}

}  // namespace

bool replicate_value(Context& cx, const Database& db, const Entry& entry) {
    if (!cx.effects.heard()) return true;
    if (cx.encode_value == nullptr) return false;
    Result<std::string> payload = cx.encode_value(entry.value(), cx.settings);
    if (!payload) return false;
    std::vector<std::string> command{"RESTORE", std::string{entry.key()}, absolute_ttl_text(entry)};
    command.push_back(*std::move(payload));
    command.insert(command.end(), {"REPLACE", "ABSTTL"});
    cx.effects.replicate_as(db.index(), std::move(command));
    return true;
}

// RESTORE is preferred: keel-backup of earlier releases cannot tell which keys a script uses.
void replicate_copy(Context& cx, Bytes source_key, const Database& target, const Entry& copy) {
    if (!cx.effects.heard()) return;
    if (fits_replica_buffers(cx, copy.value())) {
        replicate_value(cx, target, copy);
        return;
    }
    cx.effects.replicate_as(cx.db().index(), {"EVAL", kCopyScript, "2", source_key, copy.key(),
                                              integer_text(target.index()), absolute_ttl_text(copy)});
}

}  // namespace keel
