// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/slot_router.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "conf/settings/cluster.h"
#include "conf/settings/network.h"
#include "conf/settings/tls.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/host.h"
#include "protocol/base/number.h"
#include "replication/node.h"
#include "server/cluster/cluster_node.h"
#include "server/cluster/dependencies.h"
#include "server/core/waiters.h"
#include "server/observers/blocking.h"
#include "server/observers/pubsub.h"
#include "server/replication/replicator.h"
#include "server/script/scripting.h"
#include "server/session/pause.h"
#include "server/session/transaction.h"

namespace keel {

namespace {

constexpr ErrorText kFenced{"CLUSTERDOWN The outcome of this slot's migration is not known yet"};
constexpr ErrorText kNoSuccessor{"CLUSTERDOWN This primary has stepped down, and its successor is not known yet"};
constexpr ErrorText kScriptDown{"ERR Script attempted to execute a command while the cluster is down"};
constexpr ErrorText kScriptDownReadOnly{
    "ERR Script attempted to execute a write command while the cluster is down and readonly"};
constexpr ErrorText kScriptForeignKey{"ERR Script attempted to access a non local key in a cluster node"};
constexpr ErrorText kScriptUnboundSlot{"ERR Script attempted to access a slot not served"};
constexpr ErrorText kScriptCrossSlot{"ERR Script attempted to access keys that do not hash to the same slot"};

bool is_command(const Call& call, Bytes name) {
    return call.command->parent() == nullptr && call.command->spec().name == name;
}

Error script_error(const Error& routed, const Call& call) {
    const Bytes name = call.command->name();
    if (routed.is(kFenced)) return kFenced;
    if (routed.is(errors::kClusterDown)) return kScriptDown;
    if (routed.is(errors::kClusterDownReadOnly)) return kScriptDownReadOnly;
    if (routed.is(errors::kClusterDownSlot)) return kScriptUnboundSlot;
    if (routed.is(errors::kCrossSlot))
        return Error{
            fmt::format("ERR Command '{}' in script attempted to access keys that don't hash to the same slot", name)};
    if (routed.is(errors::kTryAgain))
        return Error{
            fmt::format("ERR Unable to execute command '{}' in script because undeclared keys were accessed during "
                        "rehashing of the slot",
                        name)};
    return kScriptForeignKey;
}

// A new primary may have inherited deletions of MIGRATE that are not on a majority of voters yet. Another failover could undo
// them, and hide whatever a redirected client has written to the target.
bool may_lose_deletions(const repl::Node& node) {
    const repl::VoterGroup& voters = node.voters();
    return voters.active() && voters.record().voters.formed &&
           std::cmp_less(node.count_acked(0, false) + 1, voters.record().voters.majority());
}

bool is_ipv6_client(const Session& session) { return session.local_address.starts_with('['); }

}  // namespace

bool SlotRouter::session_is_special(const Session& session) {
    return session.asking != Asking::no || session.in_transaction();
}

bool SlotRouter::has_more_keys(const Call& call) { return call.command->is(Flag::movablekeys); }

bool SlotRouter::is_redirect(Bytes error) {
    static constexpr Bytes kCodes[] = {"MOVED", "ASK", "CROSSSLOT", "TRYAGAIN", "CLUSTERDOWN"};
    const Bytes code = error.substr(0, error.find(' '));
    return std::find(std::begin(kCodes), std::end(kCodes), code) != std::end(kCodes);
}

// ASKING counts for the next command, or for the whole transaction that it begins.
Status SlotRouter::look(Session& session, Footprint& footprint) {
    if (session.import_slots != nullptr) return check_import(session, footprint);
    const Call& call = footprint.call();
    const bool is_asking = session.asking == Asking::next_request;
    const bool goes_on = session.in_transaction() ? !is_command(call, "exec") && !is_command(call, "discard")
                                                  : is_command(call, "multi");
    if (!is_asking)
        session.asking = Asking::no;
    else if (!goes_on)
        session.asking = Asking::current_request;
    Keys keys = locate(footprint);
    // As in Valkey, only EXEC is redirected for a key that is missing in a database that the transaction selects.
    if (footprint.is_queued() && footprint.steps().front().db != session.db_index) keys.missing = 0;
    return is_paused(call, keys) ? kHandover : route(session, footprint, keys, is_asking);
}

// A script may access keys that it has not declared.
bool SlotRouter::is_paused(const Call& call, const Keys& keys) const {
    const SlotTransfers& transfers = deps_.cluster->transfers();
    if (!transfers.has_paused_slots()) [[likely]]
        return false;
    if (call.command->is(Flag::runs_script | Flag::runs_queue)) return true;
    return keys.slot != -1 && transfers.migrations().paused().test(static_cast<unsigned>(keys.slot));
}

// The source of an atomic migration may write to its slots, and do nothing else.
Status SlotRouter::check_import(Session& session, Footprint& footprint) {
    const Command& command = *footprint.call().command;
    if (command.name() == "cluster|syncslots" || command.is(Flag::selects_db)) return {};
    const Keys keys = locate(footprint);
    const bool is_ours =
        keys.slot != -1 && keys.is_one_slot && (*session.import_slots)[static_cast<std::size_t>(keys.slot)];
    if (!is_ours) return Error{fmt::format("ERR '{}' does not belong to this slot migration", command.name())};
    return deps_.cluster->transfers().check_memory(1);
}

Status SlotRouter::check_again(Session& session, Footprint& footprint) {
    const Keys keys = locate(footprint);
    return is_paused(footprint.call(), keys) ? kHandover
                                             : route(session, footprint, keys, session.asking != Asking::no);
}

SlotRouter::Keys SlotRouter::locate(Footprint& footprint) const {
    Keys keys;
    Bytes first_key;
    for (const Footprint::Step& step : footprint.steps()) {
        if (!step.has_valid_keys) continue;
        for (const KeyPosition& position : step.keys) {
            const Bytes name = step.call->words[position.index];
            const int slot = slot_of(name);
            if (keys.slot == -1) {
                keys.slot = slot;
                first_key = name;
            }
            keys.is_one_slot = keys.is_one_slot && slot == keys.slot;
            keys.has_several = keys.has_several || name != first_key;
        }
    }
    if (keys.slot == -1 || !keys.is_one_slot) return keys;
    const auto slot = static_cast<unsigned>(keys.slot);
    if (rules_.nodes().leaves_to(slot) != nullptr || rules_.nodes().arrives_from(slot) != nullptr)
        count_present(footprint, keys);
    return keys;
}

void SlotRouter::count_present(Footprint& footprint, Keys& keys) const {
    for (const Footprint::Step& step : footprint.steps()) {
        if (!step.has_valid_keys) continue;
        // The destination in another database is not among the keys, so it is unknown whether that has moved.
        if (deps_.keyspace.count() > 1 && step.call->command->target_database(step.call->words, step.db) != step.db)
            keys.crosses_databases = true;
        for (const KeyPosition& position : step.keys) {
            if (has(position.use, Use::not_key)) continue;
            const Bytes name = step.call->words[position.index];
            const bool is_here = deps_.keyspace.db(step.db).peek(Key{name}) != nullptr ||
                                 (deps_.stores != nullptr && deps_.stores->counts_as_present(step.db, name));
            ++(is_here ? keys.here : keys.missing);
        }
    }
    // While linked keys are on two nodes, as in a chain of compaction rules, some of them would miss a write.
    for (const Footprint::WrittenKey& key : footprint.written_keys()) {
        if (!key.is_linked || deps_.keyspace.db(key.db).peek(Key{key.name}) != nullptr) continue;
        ++keys.missing;
        keys.has_several = true;
    }
}

Error SlotRouter::moved(const char* word, unsigned slot, const cluster::Node& to, const Session& session) const {
    const Place place = place_of(to, session);
    return Error{fmt::format("{} {} {}:{}", word, slot, place.host, place.port)};
}

Status SlotRouter::route(Session& session, const Footprint& footprint, const Keys& keys, bool is_asking) {
    if (keys.slot == -1) return {};
    if (!keys.is_one_slot) return errors::kCrossSlot;
    const auto slot = static_cast<unsigned>(keys.slot);
    const cluster::Nodes& nodes = rules_.nodes();
    const cluster::Node& self = nodes.self();
    const cluster::Node* const owner = nodes.owner(slot);
    if (owner == nullptr) return errors::kClusterDownSlot;

    const Call& call = footprint.call();
    const Flag flags = footprint.flags();
    const bool is_pubsub = has(flags, Flag::pubsub);
    const bool writes = has(flags, Flag::write);
    const keel::Cluster& settings = deps_.settings.cluster;
    if (!rules_.is_up()) {
        const bool may_read = is_pubsub ? settings.allow_pubsubshard_when_down : settings.allow_reads_when_down;
        if (!may_read) return errors::kClusterDown;
        if (writes) return errors::kClusterDownReadOnly;
    }

    if (owner == &nodes.leader() && rules_.handover().fenced().test(slot))
        return self.is_replica ? moved("MOVED", slot, *owner, session) : Error{kFenced};

    const bool reads_here = self.is_replica && (session.reads_replica || is_pubsub) && !writes && self.primary == owner;
    const bool may_move = !self.is_replica || session.reads_replica;
    const cluster::Node* const to = may_move && owner == &nodes.leader() ? nodes.leaves_to(slot) : nullptr;
    const cluster::Node* const from = may_move && to == nullptr ? nodes.arrives_from(slot) : nullptr;
    if ((to != nullptr || from != nullptr) && !self.is_replica && is_command(call, "migrate")) return {};
    if ((to != nullptr || from != nullptr) && keys.crosses_databases) return errors::kTryAgain;
    if (to != nullptr && keys.missing > 0) {
        const bool may_write = !self.is_replica && (writes || has(flags, Flag::may_replicate));
        if (keys.here > 0 || (may_write && may_lose_deletions(deps_.replicator.node()))) return errors::kTryAgain;
        return moved("ASK", slot, *to, session);
    }
    if (from != nullptr && (is_asking || call.command->is(Flag::asking)))
        return keys.has_several && keys.missing > 0 ? Status{errors::kTryAgain} : Status{};
    if (owner == &self || reads_here) return {};
    return moved("MOVED", slot, *owner, session);
}

Status SlotRouter::check_script(Session& client, Footprint& footprint, int& slot) {
    const Call& call = footprint.call();
    const Keys keys = locate(footprint);
    if (keys.slot == -1) {
        // An import may change only its slots. Its commands bypass the audit log and the other admission checks.
        const bool changes_data = call.command->is(Flag::write) || call.command->is(Flag::may_replicate);
        return client.import_slots != nullptr && changes_data ? Status{kScriptForeignKey} : Status{};
    }
    if (client.import_slots != nullptr)
        return (*client.import_slots)[static_cast<std::size_t>(keys.slot)] ? Status{} : Status{kScriptForeignKey};
    if (const Status routed = route(client, footprint, keys, client.asking != Asking::no); !routed)
        return script_error(routed.error(), call);
    if (slot != -1 && slot != keys.slot) return kScriptCrossSlot;
    slot = keys.slot;
    return {};
}

bool SlotRouter::has_stepped_down() const {
    return !rules_.nodes().self().is_replica && deps_.replicator.follows() && !deps_.replicator.asks_again();
}

Status SlotRouter::check_role(const Session& session, Flag flags) {
    if (!has_stepped_down()) return {};
    if (!stepped_down_us_) stepped_down_us_ = deps_.clock.steady_us();
    if (is_successor_overdue_) return has(flags, Flag::write) ? Status{kNoSuccessor} : Status{};
    const bool needs_primary =
        has(flags, Flag::write | Flag::may_replicate) || (has(flags, Flag::readonly) && !session.is_eventual);
    return needs_primary ? Status{kHandover} : Status{};
}

void SlotRouter::track_role() {
    constexpr std::int64_t kMaxWaitUs = 1'000'000;
    if (!has_stepped_down()) [[likely]] {
        if (!std::exchange(stepped_down_us_, std::nullopt)) return;
        is_successor_overdue_ = false;
    } else {
        const std::int64_t now_us = deps_.clock.steady_us();
        if (!stepped_down_us_) stepped_down_us_ = now_us;
        // The pause of CLUSTER FAILOVER has its own timeout.
        const bool may_wait =
            now_us - *stepped_down_us_ < kMaxWaitUs || deps_.pause.is_held_for(Pause::Reason::failover);
        if (may_wait || std::exchange(is_successor_overdue_, true)) return;
    }
    deps_.waiters.readmit_all(WaitReason::slot_handover);
}

void SlotRouter::on_change() {
    const cluster::Nodes& nodes = rules_.nodes();
    const auto is_here = [&nodes](Bytes name) {
        const unsigned slot = slot_of(name);
        return nodes.owner(slot) == &nodes.leader() || nodes.arrives_from(slot) != nullptr;
    };
    if (deps_.blocking.any()) {
        deps_.blocking.end_if([&](const Session& session, Bytes key) -> std::optional<Error> {
            if (!rules_.is_up()) return errors::kClusterDown;
            const unsigned slot = slot_of(key);
            const cluster::Node* const owner = nodes.owner(slot);
            if (is_here(key) && (!nodes.self().is_replica || session.reads_replica)) return std::nullopt;
            if (owner == nullptr) return errors::kClusterDownSlot;
            return moved("MOVED", slot, *owner, session);
        });
    }
    std::vector<std::string> gone;
    deps_.pubsub.each(TopicKind::shard, [&](Bytes name) {
        if (!is_here(name)) gone.emplace_back(name);
    });
    for (const std::string& name : gone) deps_.pubsub.end_shard_channel(name);
}

// ---- How a client is told of a node

std::string SlotRouter::ip_of(const cluster::Node& node, const Session& caller) const {
    const keel::Cluster& settings = deps_.settings.cluster;
    const Session& session = deps_.scripting.runner.client_of(caller);
    const bool v6 = is_ipv6_client(session);
    const std::string& announced = node.is_self ? (v6 ? settings.announce_client_ipv6 : settings.announce_client_ipv4)
                                                : (v6 ? node.client_ipv6 : node.client_ipv4);
    if (!announced.empty()) return announced;
    if (!node.is_self || !node.at.ip.empty() || session.unix_socket) return node.at.ip;
    return std::string{host_part(session.local_address)};  // where this client found it
}

SlotRouter::Place SlotRouter::place_of(const cluster::Node& node, const Session& caller) const {
    const Session& session = deps_.scripting.runner.client_of(caller);
    Place place;
    place.port = node.port_for_clients(session.tls);
    if (place.port == 0) place.port = node.port_for_clients(!session.tls);
    switch (deps_.settings.cluster.preferred_endpoint) {
        case keel::Cluster::Endpoint::ip: place.host = ip_of(node, session); break;
        case keel::Cluster::Endpoint::hostname: place.host = node.host_name.empty() ? "?" : node.host_name; break;
        case keel::Cluster::Endpoint::unknown: break;
    }
    return place;
}

}  // namespace keel
