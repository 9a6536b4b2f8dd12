// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/older_voters.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>

#include "datatypes/core/rdb_tags.h"
#include "datatypes/extension/module_format.h"
#include "datatypes/timeseries/type.h"
#include "persistence/rdb/reader.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "server/core/footprint.h"
#include "server/replication/replicator.h"

namespace keel {

namespace {

// Before PSYNC, the capability may still arrive.
bool has_older_voter_handshake(const repl::Replica* replica) {
    return !replica->supports_search && !replica->voter.empty() && replica->state != repl::Replica::State::greeting;
}

bool is_newer_payload(Bytes payload) {
    if (payload.starts_with(static_cast<char>(RdbTag::array))) return true;
    if (!payload.starts_with(static_cast<char>(RdbTag::module))) return false;
    rdb::Reader reader{payload.substr(1)};
    const ModuleLoader value{reader, reader.length().value_or(0)};
    if (value.name() == timeseries::kOwnTypeName) return value.version() > 1;  // it has the rules of a time zone
    return value.name() == "vectorset" || value.name() == "trietype0";
}

// TS.CREATERULE source destination AGGREGATION aggregator duration [alignment] [TIMEZONE zone [ZONERULES text]]
bool propagates_zone_rules(std::span<const Bytes> words) {
    constexpr std::size_t kFirstOption = 6;
    for (std::size_t i = kFirstOption; i + 1 < words.size(); ++i) {
        if (!equal_nocase(words[i], "TIMEZONE")) continue;
        const Bytes zone = words[i + 1];
        return (!zone.empty() && zone != "UTC") || i + 2 < words.size();
    }
    return false;
}

bool needs_upgraded_voters(const Call& call) {
    const Command& command = *call.command;
    const Group group = command.spec().group;
    if (group == Group::array || group == Group::vector_set || group == Group::search) return command.is(Flag::write);
    const Bytes name = command.name();
    if (name == "restore" || name == "restore-asking") return is_newer_payload(call.words[3]);
    if (name == "ts.createrule") return propagates_zone_rules(call.words);
    return name == "site|create" || name == "site|join";
}

}  // namespace

bool may_have_older_voter(const Replicator& replicator) {
    const repl::Node& node = replicator.node();
    return node.voters().active() && std::ranges::any_of(node.replicas().all(), has_older_voter_handshake);
}

const repl::Replica* find_older_voter(const Replicator& replicator) {
    const repl::Node& node = replicator.node();
    if (node.follows() || !node.voters().active()) return nullptr;
    for (const repl::Replica* const replica : node.replicas().all()) {
        if (has_older_voter_handshake(replica) && node.voters().record().voters.find(replica->voter) != nullptr)
            return replica;
    }
    return nullptr;
}

Status check_older_voters(const Replicator& replicator, Footprint& footprint) {
    const repl::Replica* const voter = find_older_voter(replicator);
    if (voter == nullptr) return {};
    for (const Footprint::Step& step : footprint.steps()) {
        if (!needs_upgraded_voters(*step.call)) continue;
        return Error{
            fmt::format("ERR Upgrade all voters first: {} runs keel 0.1.0, which cannot apply this '{}' command",
                        voter->name(), step.call->command->name())};
    }
    return {};
}

}  // namespace keel
