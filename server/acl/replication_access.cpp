// SPDX-License-Identifier: BSD-3-Clause
#include "server/acl/replication_access.h"

#include <algorithm>

#include "conf/settings/replication.h"
#include "replication/verify/messages.h"

namespace keel::acl {

namespace {

ReplicationAccess access_for_capability(Bytes value) {
    if (value.starts_with("voter:") || value.starts_with("promised:") || equal_nocase(value, "fetches"))
        return ReplicationAccess::voter;
    if (value.starts_with("settings:")) return ReplicationAccess::replica;
    return equal_nocase(value, repl::verify::kCapability) ? ReplicationAccess::replica : ReplicationAccess::reader;
}

ReplicationAccess access_for_option(Bytes name, Bytes value) {
    static constexpr Bytes kReaderOptions[] = {"version", "rdb-only", "rdb-filter-only", "keel-stream", "keel-verify"};
    if (equal_nocase(name, "keel-voter")) return ReplicationAccess::voter;
    if (equal_nocase(name, "capa")) return access_for_capability(value);
    const bool is_for_readers =
        std::ranges::any_of(kReaderOptions, [name](Bytes one) { return equal_nocase(name, one); });
    return is_for_readers ? ReplicationAccess::reader : ReplicationAccess::replica;
}

bool has_voter_permission(const User& user) {
    return std::ranges::any_of(user.selectors(),
                               [](const Selector& one) { return one.grants_by_name(kVoterPermission); });
}

}  // namespace

ReplicationAccess required_replication_access(const Command& command, std::span<const Bytes> arguments) {
    if (command.name() == "psync" && arguments.size() > 3 && equal_nocase(arguments[3], "failover"))
        return ReplicationAccess::voter;
    ReplicationAccess required = ReplicationAccess::reader;
    if (command.name() != "replconf") return required;
    // The pairs after ACK are its fields, not options.
    for (std::size_t i = 1; i + 1 < arguments.size() && !equal_nocase(arguments[i], "ack"); i += 2)
        required = std::max(required, access_for_option(arguments[i], arguments[i + 1]));
    return required;
}

ReplicationAccess granted_replication_access(const Access& access, const User& user) {
    const auto may_run = [&](Bytes name) {
        const Command* const command = access.users.commands().find(name);
        return command != nullptr && user.may_run(*command);
    };
    const std::string& own_name = access.settings.replication.primary_user;
    const auto own_user = access.users.find(own_name.empty() ? Bytes{"default"} : Bytes{own_name});
    if (own_user.get() == &user || has_voter_permission(user) || may_run("replicaof") || may_run("slaveof"))
        return ReplicationAccess::voter;
    if (own_user != nullptr && has_voter_permission(*own_user)) return ReplicationAccess::reader;
    // These ACLs predate the permission, and each server may have another `masteruser`. The documented replication
    // user has PING and lacks INFO. The documented backup user lacks PING, and keel-backup cannot work without INFO.
    if (!may_run("ping")) return ReplicationAccess::reader;
    return may_run("psync") && !may_run("info") ? ReplicationAccess::voter : ReplicationAccess::replica;
}

}  // namespace keel::acl
