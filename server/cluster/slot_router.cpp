// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/slot_router.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "conf/settings/cluster.h"
#include "conf/settings/network.h"
#include "conf/settings/tls.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/timeseries/rules/linked_keys.h"
#include "protocol/base/host.h"
#include "protocol/base/number.h"
#include "replication/node.h"
#include "server/cluster/cluster_node.h"
#include "server/cluster/dependencies.h"
#include "server/observers/blocking.h"
#include "server/observers/pubsub.h"
#include "server/replication/replicator.h"
#include "server/script/scripting.h"
#include "server/session/transaction.h"

namespace keel {

namespace {

constexpr ErrorText kFenced{"CLUSTERDOWN The outcome of this slot's migration is not known yet"};
constexpr ErrorText kScriptDown{"ERR Script attempted to execute a command while the cluster is down"};
constexpr ErrorText kScriptDownReadOnly{
    "ERR Script attempted to execute a write command while the cluster is down and readonly"};
constexpr ErrorText kScriptForeignKey{"ERR Script attempted to access a non local key in a cluster node"};
constexpr ErrorText kScriptUnboundSlot{"ERR Script attempted to access a slot not served"};
constexpr ErrorText kScriptCrossSlot{"ERR Script attempted to access keys that do not hash to the same slot"};

bool is_command(const Call& call, Bytes name) {
    return call.command->parent() == nullptr && call.command->spec().name == name;
}

// The destination of such a command is not among its keys, so it is unknown whether that has moved.
bool writes_to_other_database(const Call& call, int db) {
    if (is_command(call, "move")) return true;
    if (!is_command(call, "copy")) return false;
    for (std::size_t at = 3; at + 1 < call.words.size(); ++at) {
        if (equal_nocase(call.words[at], "DB") && parse_integer(call.words[at + 1]) != db) return true;
    }
    return false;
}

// While the keys of a chain of compaction rules are on two nodes, its later levels would miss a write.
bool lacks_linked_key(const Call& call, const Database& db, Bytes key) {
    std::vector<Bytes> linked;
    timeseries::add_linked_keys(*call.command, db, key, linked);
    return std::any_of(linked.begin(), linked.end(), [&db](Bytes name) { return db.peek(Key{name}) == nullptr; });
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
Status SlotRouter::look(Session& session, const Call& call) {
    if (session.import_slots != nullptr) return check_import(session, call);
    const bool is_asking = session.asking == Asking::next_request;
    const bool goes_on = session.in_transaction() ? !is_command(call, "exec") && !is_command(call, "discard")
                                                  : is_command(call, "multi");
    if (!is_asking)
        session.asking = Asking::no;
    else if (!goes_on)
        session.asking = Asking::current_request;
    if (is_paused(session, call)) return kHandover;
    return route(session, call, keys_of(session, call), is_asking);
}

// A script may access keys that it has not declared.
bool SlotRouter::is_paused(Session& session, const Call& call) {
    const SlotTransfers& transfers = deps_.cluster->transfers();
    if (!transfers.has_paused_slots()) [[likely]]
        return false;
    const bool is_script = call.command->spec().group == Group::scripting && call.command->parent() == nullptr;
    if (is_script || is_command(call, "exec")) return true;
    const int slot = keys_of(session, call).slot;
    return slot != -1 && transfers.migrations().paused().test(static_cast<unsigned>(slot));
}

// The source of an atomic migration may write to its slots, and do nothing else.
Status SlotRouter::check_import(Session& session, const Call& call) {
    if (call.command->name() == "cluster|syncslots" || is_command(call, "select")) return {};
    const Keys keys = keys_of(session, call);
    const bool is_ours =
        keys.slot != -1 && keys.is_one_slot && (*session.import_slots)[static_cast<std::size_t>(keys.slot)];
    if (!is_ours) return Error{fmt::format("ERR '{}' does not belong to this slot migration", call.command->name())};
    return deps_.cluster->transfers().check_memory(1);
}

Status SlotRouter::check_again(Session& session, const Call& call) {
    return route(session, call, keys_of(session, call), session.asking != Asking::no);
}

SlotRouter::Keys SlotRouter::keys_of(Session& session, const Call& call) {
    Keys keys;
    int db = session.db_index;
    if (!is_command(call, "exec") || !session.in_transaction()) {
        add_keys(call, db, keys);
        return keys;
    }
    const auto add = [&](const Call& queued) {
        if (!is_command(queued, "select")) return add_keys(queued, db, keys);
        const std::int64_t selected = parse_integer(queued.words[1]).value_or(-1);
        if (selected >= 0 && selected < deps_.keyspace.count()) db = static_cast<int>(selected);
    };
    for (const Call& queued : session.transaction->queue.kept()) add(queued);
    for (const Call* const queued : session.transaction->queue.lent()) add(*queued);
    return keys;
}

void SlotRouter::add_keys(const Call& call, int db, Keys& keys) {
    const bool has_any = call.command->first_key() != 0 || call.command->is(Flag::movablekeys);
    if (!has_any || !call.command->find_keys(call.words, found_)) return;
    for (const KeyPosition& position : found_.all()) {
        const Bytes name = call.words[position.index];
        const Key key{name};
        const int slot = slot_of_hash(key.hash);
        if (keys.slot == -1) {
            keys.slot = slot;
            first_key_ = name;
        }
        keys.is_one_slot = keys.is_one_slot && slot == keys.slot;
        keys.has_several = keys.has_several || name != first_key_;
        const cluster::Nodes& nodes = rules_.nodes();
        const bool moves = nodes.leaves_to(static_cast<unsigned>(slot)) != nullptr ||
                           nodes.arrives_from(static_cast<unsigned>(slot)) != nullptr;
        if (!moves || has(position.use, Use::not_key)) continue;
        if (deps_.keyspace.count() > 1 && writes_to_other_database(call, db)) keys.crosses_databases = true;
        const bool is_here = deps_.keyspace.db(db).peek(key) != nullptr ||
                             (deps_.stores != nullptr && deps_.stores->counts_as_present(db, name));
        ++(is_here ? keys.here : keys.missing);
        const Flag flags = deps_.scripting.flags_of(call);
        const bool may_write = has(flags, Flag::write) || has(flags, Flag::may_replicate);
        if (may_write && lacks_linked_key(call, deps_.keyspace.db(db), name)) {
            ++keys.missing;
            keys.has_several = true;
        }
    }
}

Error SlotRouter::moved(const char* word, unsigned slot, const cluster::Node& to, const Session& session) const {
    const Place place = place_of(to, session);
    return Error{fmt::format("{} {} {}:{}", word, slot, place.host, place.port)};
}

Status SlotRouter::route(Session& session, const Call& call, const Keys& keys, bool is_asking) {
    if (keys.slot == -1) return {};
    if (!keys.is_one_slot) return errors::kCrossSlot;
    const auto slot = static_cast<unsigned>(keys.slot);
    const cluster::Nodes& nodes = rules_.nodes();
    const cluster::Node& self = nodes.self();
    const cluster::Node* const owner = nodes.owner(slot);
    if (owner == nullptr) return errors::kClusterDownSlot;

    Flag flags = deps_.scripting.flags_of(call);
    if (is_command(call, "exec")) flags = flags | session.transaction->flags;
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

Status SlotRouter::check_script(Session& client, const Call& call, int& slot) {
    Keys keys;
    add_keys(call, deps_.scripting.runner.selected_db(), keys);
    if (keys.slot == -1) {
        // An import may change only its slots. Its commands bypass the audit log and the other admission checks.
        const bool changes_data = call.command->is(Flag::write) || call.command->is(Flag::may_replicate);
        return client.import_slots != nullptr && changes_data ? Status{kScriptForeignKey} : Status{};
    }
    if (client.import_slots != nullptr)
        return (*client.import_slots)[static_cast<std::size_t>(keys.slot)] ? Status{} : Status{kScriptForeignKey};
    if (const Status routed = route(client, call, keys, client.asking != Asking::no); !routed)
        return script_error(routed.error(), call);
    if (slot != -1 && slot != keys.slot) return kScriptCrossSlot;
    slot = keys.slot;
    return {};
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
