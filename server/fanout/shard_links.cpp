// SPDX-License-Identifier: BSD-3-Clause
#include "server/fanout/shard_links.h"

#include <fmt/core.h>
#include <sys/socket.h>

#include <utility>

#include "conf/settings/clients.h"
#include "conf/settings/replication.h"
#include "datatypes/command/slicer.h"
#include "protocol/base/background_time.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/resp/reply_cursor.h"
#include "protocol/resp/request_writer.h"
#include "server/cluster/cluster_node.h"
#include "server/fanout/shard_sessions.h"
#include "server/net/dialer.h"
#include "server/process/process.h"

namespace keel {

namespace {

// TLS is used if either kind of traffic between nodes uses it.
LinkPurpose shard_link_purpose(const Dialer& dialer) {
    return dialer.uses_tls(LinkPurpose::migration) ? LinkPurpose::migration : LinkPurpose::replication;
}

// A client must not take NOAUTH or WRONGPASS for its own.
std::string handshake_failure(Bytes error) {
    if (error.starts_with("TRYAGAIN") || error.starts_with("ERR max number")) return fmt::format("IOERR {}", error);
    if (error.starts_with("ERR unknown command"))
        return "ERR The node lacks SHARDLINK. Commands over all shards need this release of keel on every primary";
    return fmt::format(
        "ERR A link between nodes was refused. Set masteruser and masterauth on every node, and give "
        "that user the rule +shardlink. The reply was: {}",
        error);
}

}  // namespace

// The protocol of one connection.
class ShardLinks::Link {
  public:
    Link(PoolKey key, std::unique_ptr<OutgoingLink> socket) : pool(std::move(key)), socket_(std::move(socket)) {}

    void send_handshake(const Replication& settings) {
        std::string request;
        awaited_ = settings.primary_auth.empty() ? Awaited::open : Awaited::auth;
        if (awaited_ == Awaited::auth) {
            const Bytes user = settings.primary_user.empty() ? Bytes{"default"} : Bytes{settings.primary_user};
            append_request(request, {"AUTH", user, settings.primary_auth});
        }
        append_request(request, {"SHARDLINK", "OPEN", kShardLinkVersion, pool.first});
        socket_->send(std::move(request));
    }

    void start(std::shared_ptr<ShardCall> next) {
        KEEL_DCHECK(call == nullptr && awaited_ <= Awaited::nothing);  // invariant 2
        call = std::move(next);
        is_abandoned = false;
        if (awaited_ == Awaited::nothing) send_call();
    }

    // An error: the link must be closed.
    Status receive() {
        while (!socket_->received().empty()) {
            if (awaited_ == Awaited::nothing) return kInvalidShardReply;
            if (awaits_memory()) return {};
            const Bytes part = socket_->received().substr(0, framer_.feed(socket_->received()));
            KEEL_TRY(store(part));
            socket_->consume(part.size());
            if (part.empty()) {
                socket_->want_more();
                break;
            }
            if (framer_.is_complete()) {
                KEEL_TRY(handle_reply());
            }
        }
        if (is_usable()) return {};
        return Error{
            fmt::format("IOERR {}: {}",
                        awaited_ > Awaited::nothing ? "Connection lost after the command was sent" : "Cannot connect",
                        socket_->error())};
    }

    // The rest stays with the shard, until the ReadBudget has made room or has failed the command.
    [[nodiscard]] bool awaits_memory() const {
        return awaited_ == Awaited::reply && call->on_progress && exceeds_pool(call->reply.bytes().size());
    }

    [[nodiscard]] bool is_usable() const { return socket_->state() != OutgoingLink::State::ended; }

    // A reset makes the other node cancel its command. After an orderly close it would finish it.
    void reset_on_close() const {
        const linger at_once{.l_onoff = 1, .l_linger = 0};
        if (socket_->state() == OutgoingLink::State::open)
            ::setsockopt(socket_->descriptor(), SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
    }

    const PoolKey pool;
    std::shared_ptr<ShardCall> call;
    std::int64_t idle_since_us = 0;
    bool is_abandoned = false;  // cron() has seen that its call is cancelled

  private:
    enum class Awaited : std::uint8_t { auth, open, nothing, begin, trace, reply, end };

    void send_call() {
        KEEL_DCHECK(awaited_ == Awaited::open || awaited_ == Awaited::nothing);  // invariant 1
        KEEL_DCHECK(!call->has_ended && !call->begin.empty());                   // invariant 3
        call->has_ended = !call->on_progress;
        awaited_ = call->has_ended ? Awaited::nothing : Awaited::begin;
        if (!accepts_traces_) call->trace.clear();
        if (!call->has_ended) socket_->send(std::exchange(call->begin, {}) + call->trace + *call->command);
    }

    Status store(Bytes part) {
        constexpr std::size_t kMaxControlBytes = 4 * ShardSessions::kMaxMigratingBytes;
        if (framer_.has_failed() || control_.size() + socket_->received().size() > kMaxControlBytes)
            return kInvalidShardReply;
        if (awaited_ != Awaited::reply)
            control_.append(part);
        else if (call->on_progress && !call->reply.append(part))
            return Error{"OOM There is no memory for the reply of a shard"};
        return {};
    }

    Status handle_reply() {
        framer_ = {};
        if (awaited_ == Awaited::trace) {
            accepts_traces_ = !control_.starts_with('-');
        } else if (control_.starts_with('-')) {
            const Bytes error = ReplyCursor{control_}.text();
            return Error{awaited_ < Awaited::nothing ? handshake_failure(error) : std::string{error}};
        }
        switch (awaited_) {
            case Awaited::auth: awaited_ = Awaited::open; break;
            case Awaited::open: send_call(); break;
            case Awaited::begin: awaited_ = call->trace.empty() ? Awaited::reply : Awaited::trace; break;
            case Awaited::trace: awaited_ = Awaited::reply; break;
            case Awaited::reply: awaited_ = Awaited::end; break;
            default:
                awaited_ = Awaited::nothing;
                call->coverage.swap(control_);
                call->has_ended = true;
        }
        control_.clear();
        return {};
    }

    const std::unique_ptr<OutgoingLink> socket_;
    Awaited awaited_ = Awaited::nothing;
    bool accepts_traces_ = true;  // an older release does not, and runs the command anyway
    ReplyFramer framer_;
    std::string control_;  // a reply other than that of the command
};

ShardLinks::ShardLinks(const FanoutDependencies& deps, ShardSessions& sessions) : deps_(deps), sessions_(sessions) {}

ShardLinks::~ShardLinks() = default;

void ShardLinks::send(const cluster::Node& to, bool is_read, std::shared_ptr<ShardCall> call) {
    const PoolKey key{to.id, is_read};
    Pool& pool = pools_[key];
    const std::uint16_t port = deps_.dialer.uses_tls(shard_link_purpose(deps_.dialer)) ? to.at.tls_port : to.at.port;
    if (pool.host != to.target() || pool.port != port) {
        while (!pool.idle.empty()) close(pool.idle.back());
        pool.host = to.target();
        pool.port = port;
    }
    pool.queued.push_back(std::move(call));
    start_queued(key);
}

void ShardLinks::start_queued(const PoolKey& key) {
    Pool& pool = pools_.at(key);
    while (!pool.queued.empty() && (!pool.idle.empty() || pool.links < kMaxLinks)) {
        std::shared_ptr<ShardCall> call = std::move(pool.queued.front());
        pool.queued.pop_front();
        if (!call->on_progress) continue;
        while (!pool.idle.empty() && !links_.at(pool.idle.back())->is_usable()) close(pool.idle.back());
        if (pool.idle.empty()) {
            open(key, pool).start(std::move(call));
        } else {
            links_.at(pool.idle.back())->start(std::move(call));
            pool.idle.pop_back();
        }
    }
}

ShardLinks::Link& ShardLinks::open(const PoolKey& key, Pool& pool) {
    KEEL_DCHECK(pool.links < kMaxLinks && pool.idle.empty());  // invariant 2
    // Where the system allows it, links take no descriptors from clients, voters, the metrics port and the AOF.
    constexpr std::uint32_t kOtherFiles = 1024;
    static_cast<void>(reserve_files(deps_.settings.clients.max_clients + links_.size(), kOtherFiles));
    const LinkId id = ++last_id_;
    const auto on_event = [this, id] {
        if (ready_.empty() || ready_.back() != id) ready_.push_back(id);
    };
    const auto accept = [this](int socket) { sessions_.open_local(deps_.adopt_client(socket)); };
    const bool is_local = key.first == deps_.cluster->rules().nodes().self().id;
    auto socket = is_local ? deps_.dialer.connect_to_self(accept, on_event)
                           : deps_.dialer.connect({pool.host, integer_text(pool.port)},
                                                  shard_link_purpose(deps_.dialer), on_event);
    ++pool.links;
    Link& link = *(links_[id] = std::make_unique<Link>(key, std::move(socket)));
    if (!is_local) link.send_handshake(deps_.settings.replication);
    return link;
}

void ShardLinks::close(LinkId id) {
    Pool& pool = pools_.at(links_.at(id)->pool);
    KEEL_DCHECK(pool.links != 0);  // invariant 2
    --pool.links;
    std::erase(pool.idle, id);
    links_.erase(id);
}

void ShardLinks::work() {
    const std::int64_t end_us = deps_.clock.steady_us() + slices::kShardRepliesUs;
    do {
        const LinkId id = ready_.front();
        ready_.pop_front();
        if (links_.contains(id)) receive(id);
    } while (!ready_.empty() && deps_.clock.steady_us() < end_us);
}

void ShardLinks::receive(LinkId id) {
    Link& link = *links_.at(id);
    const std::shared_ptr<ShardCall> call = link.call;
    if (const Status status = link.receive(); !status) {
        if (call != nullptr && !std::exchange(call->has_ended, true)) call->failure = status.error().text();
        const PoolKey key = link.pool;
        close(id);
        start_queued(key);
    } else if (call != nullptr && call->has_ended) {
        link.call = nullptr;
        link.idle_since_us = deps_.clock.steady_us();
        const auto pool = pools_.find(link.pool);
        KEEL_DCHECK(pool->second.idle.size() < pool->second.links);  // invariant 2
        pool->second.idle.push_back(id);
        start_queued(pool->first);
    } else if (link.awaits_memory() && !std::ranges::contains(ready_, id)) {
        ready_.push_back(id);
    }
    if (call == nullptr) return;
    if (const std::function<void()> notify = call->on_progress) notify();  // a copy, as it may cancel the call
}

// A cancelled call gets one more period, in which most replies arrive. That saves a new connection.
void ShardLinks::cron() {
    constexpr std::int64_t kMaxIdleUs = 60'000'000;
    const std::int64_t now_us = deps_.clock.steady_us();
    std::vector<LinkId> unused;
    for (const auto& [id, link] : links_) {
        if (link->call == nullptr ? now_us - link->idle_since_us > kMaxIdleUs
                                  : !link->call->on_progress && std::exchange(link->is_abandoned, true))
            unused.push_back(id);
    }
    for (const LinkId id : unused) {
        if (links_.at(id)->call != nullptr) links_.at(id)->reset_on_close();
        close(id);
    }
    for (auto& [key, pool] : pools_) {
        std::erase_if(pool.queued, [](const auto& call) { return !call->on_progress; });
        start_queued(key);
    }
    std::erase_if(pools_, [](const auto& entry) { return entry.second.links == 0; });
}

}  // namespace keel
