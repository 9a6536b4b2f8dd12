// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/voter_links.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conf/settings/replication.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"
#include "replication/group_search.h"
#include "replication/voter_group.h"
#include "replication/voter_wire.h"
#include "server/net/dialer.h"
#include "server/replication/older_voters.h"

namespace keel {

namespace {

// An outdated DNS record can lead to another server, which would answer for as long as the connection lasts.
bool may_be_misdirected(const repl::Address& peer, Bytes answer, std::int64_t asked_us) {
    const bool is_name = !peer.host.contains(':') && peer.host.find_first_not_of("0123456789.") != std::string::npos;
    return is_name && repl::PeerState::parse(answer, asked_us).announced != peer;
}

}  // namespace

VoterLinks::VoterLinks(Dialer& dialer, const Replication& settings) : dialer_(dialer), settings_(settings) {}

VoterLinks::~VoterLinks() = default;

void VoterLinks::ask(const repl::Voter& voter, const repl::VoterRequest& request, std::int64_t now_us) {
    // An election may have to connect and authenticate, which fails once a password has changed or a certificate has expired.
    constexpr std::int64_t kMaxProbedAgeUs = 15'000'000;
    Connection& connection = connections_[voter.id];
    const bool is_probe = request.kind == repl::VoterRequest::Kind::health;
    if (is_probe && connection.unanswered == 0 && now_us - connection.opened_us >= kMaxProbedAgeUs)
        connection.link.reset();
    send(connection, voter.address, repl::wire::format_request(request), now_us);
}

void VoterLinks::ask_peer(const repl::Address& peer, Bytes question, std::int64_t now_us) {
    Connection& connection = connections_[HostAndPort{peer.host, peer.port}.text()];
    send(connection, peer, question, now_us);
    connection.is_peer = true;
}

void VoterLinks::send(Connection& connection, const repl::Address& address, Bytes question, std::int64_t now_us) {
    constexpr int kMaxUnanswered = 4;
    constexpr std::int64_t kSilenceUs = 2'000'000;
    const bool is_silent = now_us - connection.asked_us >= kSilenceUs;
    if (connection.unanswered >= kMaxUnanswered && !is_silent) return;
    const bool usable = connection.link != nullptr && connection.link->state() != OutgoingLink::State::ended &&
                        connection.address == address && connection.unanswered < kMaxUnanswered;
    std::string out;
    if (!usable) {
        const LinkTarget target{address.host, integer_text(address.port)};
        connection = {address, dialer_.connect(target, LinkPurpose::replication, [] {}), 0, 0, now_us};
        connection.opened_us = now_us;
        if (!settings_.primary_auth.empty()) {
            std::vector<Bytes> words{"AUTH", settings_.primary_user, settings_.primary_auth};
            if (settings_.primary_user.empty()) words.erase(words.begin() + 1);
            append_request(out, words);
            connection.skipped = 1;
        }
    }
    connection.asked_us = now_us;
    ++connection.unanswered;
    append_request(out, {"REPLCONF", "keel-voter", question});
    connection.link->send(std::move(out));
}

void VoterLinks::read_answers(repl::VoterGroup& group, repl::GroupSearch& search, OlderVoters& older) {
    using repl::wire::LineRole;
    constexpr std::int64_t kMaxUnconfirmedAgeUs = 15'000'000;
    std::vector<std::pair<std::string, repl::VoterAnswer>> answers;  // an answer may lead to new questions
    std::vector<std::pair<repl::Address, std::string>> peer_answers;
    for (auto& [id, connection] : connections_) {
        while (connection.link != nullptr) {
            const Bytes received = connection.link->received();
            const std::size_t end = received.find("\r\n");
            if (end == Bytes::npos) break;
            const std::string line{received.substr(0, end)};
            connection.link->consume(end + 2);
            if (connection.is_peer && (connection.skipped == 0 || line.starts_with("-WRONGPASS"))) {
                connection.unanswered = std::max(connection.unanswered - 1, 0);
                const bool is_old = connection.asked_us - connection.opened_us >= kMaxUnconfirmedAgeUs;
                if (line.starts_with('-') ||
                    (is_old && may_be_misdirected(connection.address, line, connection.asked_us)))
                    connection.link.reset();
                peer_answers.emplace_back(connection.address, line);
            } else if (connection.skipped > 0) {
                --connection.skipped;
                if (line.starts_with('-') && !connection.is_peer)
                    log_warning("Voter {}:{} refuses `masterauth`: {}", connection.address.host,
                                connection.address.port, line);
            } else if (const std::optional<Release> release = parse_vote_announcement(line)) {
                connection.release = std::max(connection.release, *release);
            } else {
                const LineRole role = repl::wire::role_of(line);
                if (role == LineRole::vote) older.note_release(id, connection.release);
                if (role != LineRole::continued) connection.unanswered = std::max(connection.unanswered - 1, 0);
                if (role == LineRole::access_denied) {
                    log_warning("Voter {}:{} refuses to answer: {} (`masterauth`, `masteruser`)",
                                connection.address.host, connection.address.port, line);
                    connection.link.reset();  // the settings may be right next time
                }
                // Another server has this address. The next question resolves the voter's host name again.
                if (role == LineRole::wrong_server) connection.link.reset();
                answers.emplace_back(id, repl::wire::parse_answer(line));
            }
        }
    }
    for (const auto& [id, answer] : answers) group.on_answer(id, answer);
    for (const auto& [peer, line] : peer_answers) search.on_answer(peer, line);
}

void VoterLinks::close_idle(std::int64_t now_us) {
    constexpr std::int64_t kIdleUs = 10'000'000;
    const std::int64_t since_us = now_us - kIdleUs;
    std::erase_if(connections_, [since_us](const auto& one) { return one.second.asked_us <= since_us; });
}

}  // namespace keel
