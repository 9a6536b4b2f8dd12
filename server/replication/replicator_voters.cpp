// SPDX-License-Identifier: BSD-3-Clause
//
// The server as a voter (replication/voter_group.h): its file, its address, questions of other servers.
#include <string>
#include <utility>

#include "conf/config.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/snapshot.h"
#include "protocol/base/host.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator_parts.h"
#include "server/session/sessions.h"

namespace keel {

namespace {

constexpr ErrorText kEvenVoters{
    "consistency-voters has to be 0 or odd: an even number outlasts no more faults than the one before it"};

}  // namespace

// At the start, or as the setting changes.
Status Replicator::Parts::join_voters(const std::optional<repl::Place>& loaded) {
    voter_file.set_place(deps.settings.process.directory, deps.settings.snapshot.file + ".voter");
    if (deps.settings.replication.consistency_voters == 0) {
        voter_file.remove();
        return {};
    }
    if (deps.settings.replication.consistency_voters % 2 == 0) return kEvenVoters;
    KEEL_TRY(const auto known, voter_file.open(deps.settings.process.background_cpus));
    repl::VoterRecord record = known.value_or(repl::VoterRecord{});
    if (record.id.empty()) record.id = secret_hex(40);
    node.join_voters(std::move(record), loaded);
    owner.look_at_activity();
    return {};
}

Status Replicator::look_at_voters() {
    repl::VoterGroup& voters = parts_->node.voters();
    const std::int32_t count = parts_->deps.settings.replication.consistency_voters;
    const bool wanted = count > 0;
    if (wanted && count % 2 == 0) return kEvenVoters;
    if (wanted == voters.active()) return {};
    if (wanted) {
        KEEL_TRY(parts_->join_voters(place()));
    } else {
        voters.stop();
        parts_->voter_file.remove();
        look_at_settings();
        if (asks_again_) parts_->node.lead();  // there is nobody left to ask
    }
    // The primary has to hear of it.
    if (role_.is_replica && !asks_again_) parts_->node.follow(repl::Address{parts_->node.link().primary()});
    return {};
}

Status Replicator::leave_group() {
    repl::VoterGroup& voters = parts_->node.voters();
    if (voters.active()) {
        repl::VoterRecord record;
        record.id = secret_hex(40);
        KEEL_TRY(parts_->voter_file.save_now(record.text()));
        voters.stop();
        voters.begin(std::move(record), false);
        look_at_settings();
    }
    parts_->keep_old_data();
    parts_->node.link().stop();
    return {};
}

void Replicator::Parts::follow_by_itself(const repl::Address& primary) {
    Replication& settings = deps.config.edit(deps.settings.replication);
    settings.primary_host = primary.host;
    settings.primary_port = primary.port;
    owner.follow(primary.host, primary.port);
}

repl::Address Replicator::Parts::own_address() const {
    repl::Address own{deps.settings.replication.announce_ip, node.link().own_port()};
    for (const auto& replica : node.replicas().all()) {
        if (!own.host.empty()) break;
        const Session* const session = deps.clients.find(replica->session);
        if (session == nullptr || session->unix_socket) continue;
        own.host = host_part(session->local_address);
    }
    return own;
}

void Replicator::on_question(Session& session, Bytes question) {
    const ReplicationDependencies& deps = parts_->deps;
    const Bytes from = host_part(session.peer_address);
    parts_->node.voters().on_question(question, from, [&deps, id = session.id](const std::string& line) {
        Session* const asker = deps.clients.find(id);
        if (asker == nullptr || asker->closing) return;
        asker->output.append(line + "\r\n");
        deps.clients.wrote_to(*asker);
    });
}

}  // namespace keel
