// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/discovery_commands.h"

#include <fmt/core.h>

#include <initializer_list>
#include <string>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/host.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "sentinel/instance.h"
#include "server/server.h"

namespace keel {

namespace {

constexpr ErrorText kDiscoveryOff{
    "ERR This server is not a Sentinel. A voter answers the discovery commands if `consistency-group-name` is set"};
constexpr ErrorText kNoSuchGroup{"ERR No such master with that name"};
constexpr ErrorText kNotForVoters{
    "ERR unknown subcommand or wrong number of arguments. A voter supports SENTINEL GET-MASTER-ADDR-BY-NAME, MASTER, "
    "MASTERS, REPLICAS and SENTINELS"};

void write_instance_fields(Reply& reply, std::initializer_list<std::pair<Bytes, std::string>> fields) {
    reply.map(fields.size());
    for (const auto& [name, value] : fields) {
        reply.bulk(name);
        reply.bulk(Bytes{value});
    }
}

}  // namespace

// The list may have a loopback address for this server, or none, if no other server has reached it from outside.
repl::Address DiscoveryCommands::reachable_address(const Context& cx, const repl::Voter& voter) const {
    const Session& session = session_of(cx);
    const bool is_self = voter.id == server_.replicator.node().voters().record().id;
    const bool is_known = !voter.address.host.empty() && !voter.address.is_loopback();
    if (!is_self || is_known || !server_.settings.replication.announce_ip.empty()) return voter.address;
    return {session.unix_socket ? "127.0.0.1" : std::string{host_part(session.local_address)}, voter.address.port};
}

std::vector<repl::Voter> DiscoveryCommands::other_voters() const {
    const repl::VoterRecord& record = server_.replicator.node().voters().record();
    std::vector<repl::Voter> voters = record.voters.all;
    std::erase_if(voters, [&record](const repl::Voter& voter) { return voter.id == record.id; });
    return voters;
}

// A replica knows only the voters, and not whether they are up.
std::vector<repl::Voter> DiscoveryCommands::replicas() const {
    const repl::Node& node = server_.replicator.node();
    std::vector<repl::Voter> out;
    if (node.follows()) {
        out = node.voters().record().voters.all;
        std::erase_if(out, [&node](const repl::Voter& voter) { return voter.id == node.voters().primary_id(); });
        return out;
    }
    for (const auto& replica : node.replicas().all()) {
        if (replica->is_online() && replica->port != 0) out.push_back({replica->voter, {replica->host, replica->port}});
    }
    return out;
}

void DiscoveryCommands::write_address(Context& cx) const {
    const auto primary = server_.discovery.primary();
    if (!primary) return cx.reply().null_array();
    const repl::Address address = reachable_address(cx, *primary);
    cx.reply().array(2);
    cx.reply().bulk(Bytes{address.host});
    cx.reply().bulk(integer_text(address.port));
}

void DiscoveryCommands::write_primary(Context& cx) const {
    const repl::VoterRecord& record = server_.replicator.node().voters().record();
    const auto current = server_.discovery.primary();
    const repl::Voter primary = current.value_or(server_.discovery.last_primary().value_or(repl::Voter{}));
    const repl::Address address = reachable_address(cx, primary);
    write_instance_fields(cx.reply(), {{"name", server_.settings.replication.group_name},
                                       {"ip", address.host},
                                       {"port", std::to_string(address.port)},
                                       {"runid", primary.id},
                                       {"flags", current ? "master" : "s_down,master,disconnected"},
                                       {"role-reported", "master"},
                                       {"config-epoch", std::to_string(record.epoch)},
                                       {"num-slaves", std::to_string(replicas().size())},
                                       {"num-other-sentinels", std::to_string(other_voters().size())},
                                       {"quorum", std::to_string(record.voters.majority())}});
}

void DiscoveryCommands::write_instances(Context& cx, const std::vector<repl::Voter>& instances, Bytes flags) const {
    cx.reply().array(instances.size());
    for (const repl::Voter& instance : instances) {
        const repl::Address address = reachable_address(cx, instance);
        write_instance_fields(cx.reply(), {{"name", sentinel::with_port(address)},
                                           {"ip", address.host},
                                           {"port", std::to_string(address.port)},
                                           {"runid", instance.id},
                                           {"flags", std::string{flags}}});
    }
}

// SENTINEL MASTERS | GET-MASTER-ADDR-BY-NAME name | MASTER name | REPLICAS name | SENTINELS name
Status DiscoveryCommands::sentinel(Context& cx) {
    const std::string& group = server_.settings.replication.group_name;
    if (group.empty() || server_.settings.replication.consistency_voters == 0) return kDiscoveryOff;
    if (!server_.replicator.node().voters().active()) return errors::kLoading;  // clients then ask the next voter
    const Bytes subcommand = cx.args.next<Bytes>();
    const auto is = [subcommand](Bytes name, Bytes alias) {
        return equal_nocase(subcommand, name) || equal_nocase(subcommand, alias);
    };
    if (is("masters", "primaries") && !cx.args.more()) {
        cx.reply().array(1);
        write_primary(cx);
        return {};
    }
    if (cx.args.left() != 1) return kNotForVoters;
    const bool is_own_group = cx.args.next<Bytes>() == group;
    if (is("get-master-addr-by-name", "get-primary-addr-by-name")) {
        is_own_group ? write_address(cx) : cx.reply().null_array();
        return {};
    }
    const bool wants_primary = is("master", "primary");
    const bool wants_replicas = is("replicas", "slaves");
    if (!wants_primary && !wants_replicas && !equal_nocase(subcommand, "sentinels")) return kNotForVoters;
    if (!is_own_group) return kNoSuchGroup;
    if (wants_primary)
        write_primary(cx);
    else
        write_instances(cx, wants_replicas ? replicas() : other_voters(), wants_replicas ? "slave" : "sentinel");
    return {};
}

std::span<const CommandSpec> DiscoveryCommands::rows() {
    static constexpr CommandSpec kRows[] = {
        {.name = "sentinel",
         .run = method<&DiscoveryCommands::sentinel>,
         .arity = at_least(2),
         .flags = Flag::noscript | Flag::loading | Flag::stale,
         .categories = Category::connection,
         .group = Group::sentinel,
         .since = "0.1.0",
         .complexity = "O(N) where N is the number of replicas",
         .summary = "Returns the primary, the replicas or the voters of a group without Sentinel.",
         .syntax = "(MASTERS|GET-MASTER-ADDR-BY-NAME name|MASTER name|REPLICAS name|SENTINELS name)"},
    };
    return kRows;
}

}  // namespace keel
