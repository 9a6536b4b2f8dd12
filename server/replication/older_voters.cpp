// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/older_voters.h"

#include <fmt/core.h>

#include "replication/node.h"
#include "server/core/footprint.h"
#include "server/replication/replicator.h"

namespace keel {

namespace {

constexpr Bytes kAnnouncementPrefix = "+SYNCED ";

}  // namespace

std::string vote_announcement() {
    return fmt::format("{0}{1}\r\n{0}{2}\r\n", kAnnouncementPrefix, kSearchCapability, release_capability());
}

std::optional<Release> parse_vote_announcement(Bytes line) {
    if (!line.starts_with(kAnnouncementPrefix)) return std::nullopt;
    const Release release = parse_release(line.substr(kAnnouncementPrefix.size()));
    return release == Release::v0_1 ? std::nullopt : std::optional{release};
}

void OlderVoters::note_release(const std::string& voter, Release release) {
    if (release < kOwnRelease)
        seen_[voter] = {voter, release, node_.voters().record().epoch};
    else
        seen_.erase(voter);
}

void OlderVoters::read_handshakes() {
    const repl::VoterGroup& group = node_.voters();
    if (node_.follows()) return;
    // A voter's newest connection comes last. Before PSYNC, the capability may still arrive.
    for (const repl::Replica* const replica : node_.replicas().all()) {
        if (replica->state != repl::Replica::State::greeting && group.record().voters.find(replica->voter) != nullptr)
            note_release(replica->voter, replica->release);
    }
    std::erase_if(seen_, [&group](const auto& entry) { return entry.second.epoch < group.acks().epoch(); });
}

const OlderVoter* OlderVoters::find(Release needed) const {
    if (node_.follows()) return nullptr;
    for (const auto& [id, older] : seen_) {
        const bool is_member = node_.voters().record().voters.find(id) != nullptr;
        if (is_member && older.release < needed && older.epoch >= node_.voters().acks().epoch()) return &older;
    }
    return nullptr;
}

Status check_older_voters(const Replicator& replicator, Footprint& footprint) {
    if (replicator.older_voter() == nullptr) return {};
    for (const Footprint::Step& step : footprint.steps()) {
        const Command& command = *step.call->command;
        const OlderVoter* const older = replicator.older_voter(command.needed_release(step.call->words));
        if (older == nullptr) continue;
        const repl::Address& address = replicator.node().voters().record().voters.find(older->id)->address;
        return Error{
            fmt::format("ERR Upgrade all voters first: {}:{} runs keel {}, which cannot apply this '{}' command",
                        address.host, address.port, version_of(older->release), command.name())};
    }
    return {};
}

}  // namespace keel
