// SPDX-License-Identifier: BSD-3-Clause
//
// Which parts of REPLCONF and PSYNC a user may send. The permission for these two commands covers only reading the
// replication stream. The rest makes servers change their roles, or connect to the sender with their credentials.
//
// Invariants:
//   1. Acknowledgements, leases and VERIFY answers need no check: they count only for the identity that their
//      connection was allowed to announce.
//   2. A REPLCONF option that is not classified here needs more than a reader's access.
#pragma once

#include <span>

#include "server/acl/access.h"

namespace keel::acl {

// The explicit permission. Older releases, Redis and Valkey accept this rule too.
inline constexpr Bytes kVoterPermission = "replconf|keel-voter";

// Each level includes the previous ones.
enum class ReplicationAccess : std::uint8_t {
    reader,   // receives snapshots and the stream
    replica,  // announces an address, to which FAILOVER and Sentinel connect
    voter,    // takes part in elections, and sends PSYNC FAILOVER
};

// `reader` for all commands but REPLCONF and PSYNC.
[[nodiscard]] ReplicationAccess required_replication_access(const Command& command, std::span<const Bytes> arguments);
[[nodiscard]] ReplicationAccess granted_replication_access(const Access& access, const User& user);

// User::check(), followed by a comparison of the two levels.
[[nodiscard]] inline Refusal check_request(const Access& access, const User& user, Request& request) {
    const Refusal refusal = user.check(request);
    if (!request.command.is(Flag::admin) || refusal.what != Denied::no) return refusal;
    const ReplicationAccess required = required_replication_access(request.command, request.words);
    if (required == ReplicationAccess::reader || required <= granted_replication_access(access, user)) return {};
    return {Denied::command, 1};
}

// What a refusal with Denied::command lacks. Only check_request() attributes one to an argument.
[[nodiscard]] inline Bytes missing_permission(const Command& command, const Refusal& refusal) {
    return refusal.word == 0 ? Bytes{command.name()} : kVoterPermission;
}

}  // namespace keel::acl
