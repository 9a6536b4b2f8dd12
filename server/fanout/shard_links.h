// SPDX-License-Identifier: BSD-3-Clause
//
// The connections on which a coordinator sends requests. Those to its own node are socket pairs, so that every part of a query
// passes the same admission checks.
//
//     [AUTH] ─> SHARDLINK OPEN ─> idle ─> SHARDLINK BEGIN, [TRACE], the command, END ─> idle ─> closed after a minute
//
// Invariants:
//   1. No command is sent before OPEN has succeeded. Until then it would run as `masteruser`.
//   2. A link carries one call at a time. A pool has at most kMaxLinks, and further calls wait for one. Reads have their own
//      pool for each node, so that paused writes do not delay them.
//   3. A call is sent at most once, and its owner is notified only by work().
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/node.h"
#include "server/fanout/dependencies.h"
#include "server/fanout/reply_buffer.h"

namespace keel {

class ShardSessions;

struct ShardCall {
    explicit ShardCall(LazyFree& lazy_free) : reply(lazy_free) {}

    std::string begin;                           // the encoded SHARDLINK BEGIN
    std::string trace;                           // the encoded SHARDLINK TRACE, or empty
    std::shared_ptr<const std::string> command;  // with SHARDLINK END
    std::function<void()> on_progress;           // clear it to cancel the call

    bool has_ended = false;
    ReplyBuffer reply;
    std::string coverage;
    std::string failure;  // an error text; if not empty, the two above are incomplete
};

class ShardLinks {
  public:
    static constexpr std::size_t kMaxLinks = 32;

    ShardLinks(const FanoutDependencies& deps, ShardSessions& sessions);
    ~ShardLinks();

    void send(const cluster::Node& to, bool is_read, std::shared_ptr<ShardCall> call);
    [[nodiscard]] bool has_work() const { return !ready_.empty(); }
    void work();
    // Closes idle links, and those of cancelled calls.
    void cron();
    [[nodiscard]] std::size_t count() const { return links_.size(); }

  private:
    using LinkId = std::uint64_t;
    using PoolKey = std::pair<std::string, bool>;  // the id of the node; whether it is for reads
    class Link;
    struct Pool {
        std::string host;
        std::uint16_t port = 0;
        std::size_t links = 0;
        std::vector<LinkId> idle;
        std::deque<std::shared_ptr<ShardCall>> queued;
    };

    void start_queued(const PoolKey& key);
    Link& open(const PoolKey& key, Pool& pool);
    void close(LinkId id);
    void receive(LinkId id);

    const FanoutDependencies& deps_;
    ShardSessions& sessions_;
    std::map<PoolKey, Pool> pools_;
    std::map<LinkId, std::unique_ptr<Link>> links_;
    std::deque<LinkId> ready_;
    LinkId last_id_ = 0;
};

}  // namespace keel
