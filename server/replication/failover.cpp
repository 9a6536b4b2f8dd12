// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/failover.h"

#include <algorithm>

#include "conf/config.h"
#include "conf/settings/replication.h"
#include "protocol/base/log.h"
#include "replication/node.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator.h"
#include "server/session/pause.h"
#include "server/session/sessions.h"
#include "server/storage/command_stream.h"

namespace keel {

namespace {

constexpr std::int64_t kAnswerUs = 5'000'000;  // the replica has so long to take over
constexpr ErrorText kUnderWay{"ERR FAILOVER already in progress."};
constexpr ErrorText kNone{"ERR No failover in progress."};
constexpr ErrorText kReplica{"ERR FAILOVER is not valid when server is a replica."};
constexpr ErrorText kEnds{"ERR FAILOVER is not possible: this server waits for its replicas, and ends then."};
constexpr ErrorText kNoReplicas{"ERR FAILOVER requires connected replicas."};
constexpr ErrorText kBareForce{"ERR FAILOVER with force option requires both a timeout and target HOST and IP."};
constexpr ErrorText kNotReplica{"ERR FAILOVER target HOST and PORT is not a replica."};
constexpr ErrorText kNoVoter{"ERR FAILOVER target replica is not one of the voters (`consistency-voters`)."};
constexpr ErrorText kNotOnline{"ERR FAILOVER target replica is not online."};

}  // namespace

Status Failover::begin(const Wish& wish) {
    const repl::Replicas& replicas = deps_.replicator.node().replicas();
    if (active()) return kUnderWay;
    if (deps_.replicator.follows()) return kReplica;
    if (deps_.pause.is_held_for(Pause::Reason::shutdown)) return kEnds;
    if (replicas.count() == 0) return kNoReplicas;
    if (wish.force && (wish.timeout_ms == 0 || !wish.to)) return kBareForce;
    if (wish.to) {
        const auto& all = replicas.all();
        const auto found = std::find_if(all.begin(), all.end(), [&wish](const auto& replica) {
            return replica->host == wish.to->host && replica->port == wish.to->port;
        });
        if (found == all.end()) return kNotReplica;
        if (!(*found)->is_online()) return kNotOnline;
        const repl::VoterGroup& voters = deps_.replicator.node().voters();
        if (voters.has_list() && voters.record().voters.find((*found)->voter) == nullptr) return kNoVoter;
        log_notice("FAILOVER requested to {}:{}.", wish.to->host, wish.to->port);
    } else {
        log_notice("FAILOVER requested.");
    }
    wish_ = wish;
    state_ = State::waits;
    deps_.pause.hold(Pause::Reason::failover);
    deps_.stream.hand_over();
    offset_ = deps_.replicator.node().history().offset();
    deps_.replicator.ask_for_acks();
    const std::int64_t patience_ms =
        wish.timeout_ms != 0 ? wish.timeout_ms : std::int64_t{1000} * deps_.settings.replication.timeout_s;
    until_us_ = deps_.clock.steady_us() + patience_ms * 1000;
    return {};
}

Status Failover::abort() {
    if (!active()) return kNone;
    give_up("Failover manually aborted");
    return {};
}

std::optional<repl::Address> Failover::target() const {
    const repl::VoterGroup& voters = deps_.replicator.node().voters();
    for (const auto& replica : deps_.replicator.node().replicas().all()) {
        const repl::Address address{replica->host, replica->port};
        const bool wanted = !wish_.to || (address.host == wish_.to->host && address.port == wish_.to->port);
        if (voters.has_list() && voters.record().voters.find(replica->voter) == nullptr) continue;
        if (wanted && replica->is_online() && replica->port != 0 && replica->acked >= offset_) return address;
    }
    return std::nullopt;
}

void Failover::look() {
    const bool late = deps_.clock.steady_us() >= until_us_;
    if (state_ == State::waits) {
        if (const auto to = target()) return hand_over(*to);
        if (!late) return;
        if (!wish_.force) return give_up("Replica never caught up before timeout");
        log_warning("FAILOVER to {}:{} time out exceeded, failing over.", wish_.to->host, wish_.to->port);
        return hand_over(*wish_.to);
    }
    if (deps_.replicator.node().voters().has_list()) {  // it steps down when that replica asks
        if (deps_.replicator.follows())
            end();
        else if (late)
            give_up("the replica did not get the promises of a majority");
        return;
    }
    const repl::ReplicaLink& link = deps_.replicator.node().link();
    if (!link.takeover_refusal().empty())
        give_up(link.takeover_refusal());
    else if (!link.asks_takeover())
        end();
    else if (late)
        give_up("the replica did not answer");
}

void Failover::hand_over(const repl::Address& to) {
    state_ = State::hands_over;
    until_us_ = deps_.clock.steady_us() + kAnswerUs;
    if (repl::Node& node = deps_.replicator.node(); node.voters().has_list()) {
        if (!node.voters().hand_over(to))
            return give_up("the replica has another address as a voter: set `replica-announce-ip`");
        log_notice("Failover target is {}:{}, which has all data", to.host, to.port);
        return;
    }
    log_notice("Failover target is {}:{}, which has all data. This server follows it from now on", to.host, to.port);
    Replication& settings = deps_.config.edit(deps_.settings.replication);
    settings.primary_host = to.host;
    settings.primary_port = to.port;
    deps_.replicator.node().send_replicas_to(to);
    deps_.replicator.follow(to.host, to.port, true);
}

void Failover::give_up(Bytes why) {
    log_warning("FAILOVER aborted: {}", why);
    deps_.replicator.node().keep_replicas();
    deps_.replicator.node().voters().keep_role();
    if (state_ == State::hands_over && deps_.replicator.follows()) {
        Replication& settings = deps_.config.edit(deps_.settings.replication);
        settings.primary_host.clear();
        settings.primary_port = 0;
        deps_.replicator.lead();
    }
    end();
}

void Failover::end() {
    state_ = State::none;
    deps_.pause.release(Pause::Reason::failover);
    deps_.clients.wake_all(Parked::paused);
}

}  // namespace keel
