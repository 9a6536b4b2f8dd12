// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/older_voters.h"

#include <fmt/core.h>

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

void OlderVoters::note_release(const std::string& voter, bool is_older) {
    if (is_older)
        epochs_[voter] = node_.voters().record().epoch;
    else
        epochs_.erase(voter);
}

void OlderVoters::read_handshakes() {
    const repl::VoterGroup& group = node_.voters();
    if (node_.follows()) return;
    // A voter's newest connection comes last. Before PSYNC, the capability may still arrive.
    for (const repl::Replica* const replica : node_.replicas().all()) {
        if (replica->state != repl::Replica::State::greeting && group.record().voters.find(replica->voter) != nullptr)
            note_release(replica->voter, !replica->supports_search);
    }
    std::erase_if(epochs_, [&group](const auto& entry) { return entry.second < group.acks().epoch(); });
}

const repl::Voter* OlderVoters::find() const {
    if (node_.follows()) return nullptr;
    for (const auto& [id, epoch] : epochs_) {
        const repl::Voter* const voter = node_.voters().record().voters.find(id);
        if (voter != nullptr && epoch >= node_.voters().acks().epoch()) return voter;
    }
    return nullptr;
}

Status check_older_voters(const Replicator& replicator, Footprint& footprint) {
    const repl::Voter* const voter = replicator.older_voter();
    if (voter == nullptr) return {};
    for (const Footprint::Step& step : footprint.steps()) {
        if (!needs_upgraded_voters(*step.call)) continue;
        return Error{
            fmt::format("ERR Upgrade all voters first: {}:{} runs keel 0.1.0, which cannot apply this '{}' command",
                        voter->address.host, voter->address.port, step.call->command->name())};
    }
    return {};
}

}  // namespace keel
