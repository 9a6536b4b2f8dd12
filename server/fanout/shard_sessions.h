// SPDX-License-Identifier: BSD-3-Clause
//
// The connections on which coordinators send requests to this node. Between BEGIN and END, such a session has the user, database
// and protocol of the coordinator's client, so the command takes the ordinary path of a request.
//
// Invariants:
//   1. Outside BEGIN and END, the session may run nothing. So a command whose BEGIN was refused is refused too. Only AUTH,
//      HELLO and RESET, which no coordinator sends there, give it the permissions that a new connection would get.
//   2. A link acts as another user only if its own has the rule +shardlink by name, or could grant that to itself. Categories
//      such as +@all do not suffice, because they would widen existing users.
//   3. A link counts as local for `enable-protected-configs` only on the Unix socket, which no coordinator uses.
#pragma once

#include <memory>
#include <unordered_map>

#include "cluster/fanout/coverage.h"
#include "datatypes/command/fanout.h"
#include "server/fanout/dependencies.h"

namespace keel {

namespace acl {
class User;
}

inline constexpr Bytes kShardLinkVersion = "1";
// With this payload, the node coordinates the command, as if a client had sent it.
inline constexpr Bytes kCoordinatePayload = "COORDINATE";

class ShardSessions {
  public:
    // Of the names in the slots that are moving key by key. Listing them is one step.
    static constexpr std::size_t kMaxMigratingKeys = 10'000;
    static constexpr std::size_t kMaxMigratingBytes = std::size_t{4} << 20;

    explicit ShardSessions(const FanoutDependencies& deps);

    // The subcommands of SHARDLINK.
    Status open(Context& cx);
    Status begin(Context& cx);
    Status trace(Context& cx);
    Status end(Context& cx);

    void open_local(Session& session);
    void on_close(const Session& session);
    [[nodiscard]] std::shared_ptr<ShardRequest> request_of(const Context& cx) const;
    [[nodiscard]] std::shared_ptr<ShardRequest> request_of(const Session& session) const;
    // Between BEGIN and END, also with kCoordinatePayload.
    [[nodiscard]] bool has_begun(const Session& session) const;
    [[nodiscard]] cluster::Coverage cover(const cluster::Assignment& assignment) const;

  private:
    class Request;
    struct Link {
        std::shared_ptr<const acl::User> user;
        std::shared_ptr<Request> request{};
    };

    [[nodiscard]] bool may_act_as_others(const acl::User& user) const;
    [[nodiscard]] Result<std::shared_ptr<const acl::User>> user_for(const Link& link, Bytes name) const;
    Status begin_request(Context& cx, Link& link);

    const FanoutDependencies& deps_;
    const std::shared_ptr<const acl::User> idle_user_;
    const std::shared_ptr<const acl::User> node_user_;
    std::unordered_map<std::uint64_t, Link> links_;  // by session id
};

}  // namespace keel
