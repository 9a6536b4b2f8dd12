// SPDX-License-Identifier: BSD-3-Clause
#include "server/relay/primary_port.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "conf/settings/clients.h"
#include "conf/settings/replication.h"
#include "protocol/base/host.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/resp/errors.h"
#include "server/core/loading.h"
#include "server/metrics/stats.h"
#include "server/net/poller.h"
#include "server/process/process.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator.h"
#include "server/session/session.h"

namespace keel {

namespace {

constexpr std::int64_t kPlacePeriodUs = 5000;
// Without a replication link and without an answer for so long, the primary counts as lost.
constexpr std::int64_t kLostPrimaryUs = 2'000'000;
constexpr ErrorText kNoPrimaryFound{"MASTERDOWN No primary has accepted this connection within 10 seconds"};

}  // namespace

PrimaryPort::PrimaryPort(Dependencies deps)
    : Service(deps.replication.services),
      deps_(std::move(deps)),
      core_(deps_.replication),
      arrivals_(core_.poller, core_.clock, keys_),
      moved_(core_),
      link_(core_, core_.run_id),
      thread_(core_.clock, [&poller = core_.poller] { poller.post([] {}); }),
      drain_(core_, *this),
      listeners_(core_.poller, core_.settings.network, *this) {
    set_enabled(false);
    deps_.failover.set_client_mover(*this);
}

PrimaryPort::~PrimaryPort() {
    for (const int socket : closed_) ::close(socket);
}

Status PrimaryPort::listen() {
    const Replication& settings = core_.settings.replication;
    if (drain_.has_closed_port()) return {};
    if (const Status opened = listeners_.open(settings.relay_port, settings.tls_relay_port); !opened)
        return Error{fmt::format("Cannot listen on primary-port: {}", opened.error().text())};
    is_in_use_ = is_in_use_ || settings.has_relay_port();
    apply_settings();
    return {};
}

// A relayed client takes a second descriptor.
void PrimaryPort::apply_settings() {
    set_enabled(is_in_use_);
    if (!is_in_use_) return;
    constexpr std::uint32_t kOtherFiles = kVoterConnections + 64;  // for voters and the metrics port
    const std::uint32_t max_clients = core_.settings.clients.max_clients;
    spare_files_ = reserve_files(std::uint64_t{max_clients} + kOtherFiles, std::min(max_clients, UINT32_MAX / 2));
}

bool PrimaryPort::has_room() const {
    if (!is_in_use_) return true;
    const std::uint64_t own = arrivals_.size() + thread_.sockets();
    const std::uint64_t clients = deps_.client_count() + own;
    const std::uint64_t limit = core_.settings.clients.max_clients;
    return own == 0 || (clients < limit && clients + thread_.relayed() + arrivals_.size() < limit + spare_files_);
}

// ---- New connections

void PrimaryPort::on_connection(const Incoming& incoming) {
    // The acceptor refuses it, before it can occupy a place by sending nothing.
    if (deps_.is_protected() && !is_loopback(incoming.peer)) return admit({incoming.socket, incoming.tls});
    const bool is_full = !has_room() || deps_.client_count() >= core_.settings.clients.max_clients;
    if (!is_full && deps_.has_memory()) return arrivals_.add(incoming.socket, incoming.tls);
    ++core_.stats.connections_rejected;
    const std::string line = fmt::format("-{}\r\n", errors::kTooManyClients.text);
    if (!incoming.tls) static_cast<void>(::send(incoming.socket, line.data(), line.size(), MSG_NOSIGNAL));
    ::close(incoming.socket);
}

bool PrimaryPort::is_serving() const { return core_.replicator.is_serving_primary(); }

// Returns false to hold the connection.
bool PrimaryPort::place(const Arrival& arrival) {
    if (is_serving() && !deps_.failover.active()) {
        admit(arrival);
        return true;
    }
    const bool is_late = core_.clock.steady_us() >= arrival.deadline_us;
    if (arrival.relayed && (is_late || !is_serving())) {  // invariant 1
        static_cast<void>(::send(arrival.socket, &kRelayRefused, 1, MSG_NOSIGNAL));
        ::close(arrival.socket);
        return true;
    }
    if (!is_late) return !arrival.relayed && relay(arrival);
    ++timeouts_;
    turn_away(arrival.socket, arrival.is_tls, kNoPrimaryFound.text);
    return true;
}

void PrimaryPort::admit(const Arrival& arrival) {
    const SocketAddress peer = address_of_peer(arrival.socket);
    const RelayedClient client = arrival.relayed.value_or(RelayedClient{peer, {}, {}});
    if (arrival.relayed) static_cast<void>(::send(arrival.socket, &kRelayAccepted, 1, MSG_NOSIGNAL));
    deps_.acceptor.on_connection({.socket = arrival.socket,
                                  .listen_address = {},
                                  .unix_socket = false,
                                  .tls = arrival.is_tls,
                                  .peer = client.peer,
                                  .local = client.local,
                                  .keepalive_s = -1,
                                  .port = ClientPort::primary,
                                  .via = client.via,
                                  .is_from_remote_relay = arrival.relayed && !is_loopback(peer)});
    core_.poller.request_poll();  // an acceptor that is full consumes wake-ups while it looks for closed connections
}

bool PrimaryPort::relay(const Arrival& arrival) {
    const auto& target = link_.target();
    const int port = !target ? 0 : arrival.is_tls ? target->tls_port : target->port;
    if (port == 0 || probe_.is_blocked()) return false;
    const SocketAddress peer = address_of_peer(arrival.socket);
    if (peer.family() == AF_UNSPEC) {  // it has been reset
        ::close(arrival.socket);
        return true;
    }
    const Network& network = core_.settings.network;
    term_ = target->term;
    thread_.relay({.socket = arrival.socket,
                   .is_tls = arrival.is_tls,
                   .deadline_us = arrival.deadline_us,
                   .primary = with_port(target->address, port),
                   .source = network.bind_source_address.empty() ? std::nullopt : std::optional{target->source},
                   .header = format_relay_header(target->key, core_.run_id, ++counter_, address_text(peer),
                                                 address_text(address_of(arrival.socket))),
                   .keepalive_s = network.tcp_keepalive_s});
    return true;
}

void PrimaryPort::turn_away(int socket, bool is_tls, Bytes error) {
    const std::string line = fmt::format("-{}\r\n", error);
    if (!is_tls) static_cast<void>(::send(socket, line.data(), line.size(), MSG_NOSIGNAL));
    thread_.linger(socket);
}

// ---- Changes of the primary

void PrimaryPort::before_demotion() {
    if (is_in_use_) moved_.on_demotion();
    keys_.clear();
}

void PrimaryPort::follow_role() {
    const bool serves = is_serving();
    if (std::exchange(was_serving_, serves) && !serves) moved_.close_all();
}

void PrimaryPort::follow_primary() {
    const repl::Node& node = core_.replicator.node();
    static const repl::Address kNone;
    const bool is_needed = core_.settings.replication.has_relay_port() || thread_.relayed() + arrivals_.size() != 0;
    const bool follows = is_needed && node.follows() && node.link().is_enabled() &&
                         node.voters().peers().may_contact(node.link().primary());
    if (!follows && term_.empty() && link_.next_work_us(false) == kNeverUs) return;
    if (link_.set_primary(follows ? node.link().primary() : kNone)) {
        thread_.recall_all();
        probe_.reset();
    }
    link_.work(arrivals_.ready() != 0, node.link().own_port());
    if (term_.empty()) return;
    const auto& target = link_.target();
    const bool is_lost = !node.link().up() && core_.clock.steady_us() - link_.answered_us() >= kLostPrimaryUs;
    if (node.follows() && !is_lost && (!target || target->term == term_)) return;
    thread_.retire_all();  // invariant 3
    term_.clear();
    if (is_lost) link_.doubt_target();
}

void PrimaryPort::probe_primary() {
    const auto& target = link_.target();
    if (!target) return;
    targeted_us_ = core_.clock.steady_us();
    const bool was_blocked = probe_.is_blocked();
    const int port = core_.settings.replication.relay_port != 0 ? target->port : target->tls_port;
    probe_.tick(*target, port, !core_.settings.network.bind_source_address.empty(), link_.answered_us(),
                core_.clock.steady_us());
    if (probe_.is_blocked() && !was_blocked)
        log_warning("Cannot relay clients of primary-port: {} accepts no connection. Check the firewall",
                    address_text(with_port(target->address, port)));
}

void PrimaryPort::end_failover() {
    if (is_serving())
        moved_.resume_after_failover();
    else if (is_in_use_)
        moved_.close_all();
}

// It runs before the sockets of sessions are closed, so those in closed_ are from an earlier iteration.
void PrimaryPort::settle() {
    for (const int socket : std::exchange(closed_, {})) thread_.linger(socket);
    follow_role();
    moved_.settle();
    for (const RelayOrder& order : thread_.take_unaccepted()) {
        arrivals_.put_back({.socket = order.socket, .is_tls = order.is_tls, .deadline_us = order.deadline_us});
        link_.doubt_target();
        probe_.repeat();
    }
    follow_primary();
    if (arrivals_.ready() == 0) return;
    probe_primary();  // while clients fail, there is a target only at this moment
    const std::int64_t now_us = core_.clock.steady_us();
    const bool may_place =
        is_serving() ? !deps_.failover.active() : link_.target() && link_.refusal().empty() && !probe_.is_blocked();
    if (!may_place && now_us < placed_us_ + kPlacePeriodUs) return;
    placed_us_ = now_us;
    arrivals_.offer([this](const Arrival& arrival) { return place(arrival); });
}

std::int64_t PrimaryPort::next_work_us(std::int64_t now_us) const {
    if (!closed_.empty()) return now_us;
    const bool is_holding = arrivals_.ready() != 0;
    return std::min(
        {moved_.next_work_us(), link_.next_work_us(is_holding), is_holding ? placed_us_ + kPlacePeriodUs : kNeverUs});
}

void PrimaryPort::cron() {
    if (drain_.is_active() && !core_.replicator.follows()) {
        if (const Status reopened = cancel_drain(); !reopened) log_warning("{}", reopened.error().text());
    }
    drain_.tick();
    if (!is_in_use_) return;
    probe_primary();
    if (!core_.replicator.follows() || targeted_us_ == 0) targeted_us_ = core_.clock.steady_us();
    constexpr std::int64_t kSecondUs = 1'000'000;
    const std::int64_t timeout_s = core_.settings.clients.idle_timeout_s;
    arrivals_.close_stalled(drain_.has_closed_port() ? kSecondUs : timeout_s != 0 ? timeout_s * kSecondUs : kNeverUs);
}

// It may have unread requests, so closing its socket at once would reset the connection, and destroy unsent replies.
void PrimaryPort::on_disconnect(Session& session) {
    if (!session.move || !std::exchange(session.move->is_stopped, false) || !session.close_after_reply) return;
    if (const int socket = ::fcntl(session.fd, F_DUPFD_CLOEXEC, 0); socket >= 0) closed_.push_back(socket);
}

// ---- Commands

Result<std::string> PrimaryPort::answer_replica(const Session& replica, Bytes question) {
    const Replication& settings = core_.settings.replication;
    const Bytes verb = repl::take_word(question, ' ');
    const std::string run_id{repl::take_word(question, ' ')};
    if (!repl::is_id(run_id) || (verb != "key" && verb != "drain")) return errors::kSyntax;
    if (!is_serving()) return kNotServingPrimary;
    if (verb == "drain") {
        if (const std::string name = keys_.name_of(run_id); !name.empty()) moved_.drain(name);
        return std::string{"OK"};
    }
    const auto port = static_cast<std::uint16_t>(parse_integer(repl::take_word(question, ' ')).value_or(0));
    const HostAndPort name{std::string{host_part(replica.peer_address)}, port};
    return fmt::format("RELAY {} {} {} {}", keys_.term(), settings.relay_port, settings.tls_relay_port,
                       keys_.issue(run_id, name.text(), core_.clock.steady_us()));
}

Status PrimaryPort::drain(Session& session, std::int64_t delay_ms, std::int64_t timeout_ms) {
    if (!core_.replicator.follows()) return Error{"ERR A primary cannot be drained. Run FAILOVER first"};
    drain_.begin(session, delay_ms, timeout_ms);
    return {};
}

Status PrimaryPort::cancel_drain() {
    if (!drain_.is_active()) return {};
    drain_.cancel();
    return listen();
}

std::uint64_t PrimaryPort::move_relayed() {
    if (thread_.relayed() != 0) link_.request_drain();
    return thread_.relayed() + arrivals_.size();
}

// ---- Reports

bool PrimaryPort::is_ready() const {
    constexpr std::int64_t kGraceUs = 1'000'000;  // connections are held meanwhile
    if (drain_.is_active()) return false;
    if (!core_.settings.replication.has_relay_port() || !core_.replicator.follows()) return true;
    if (probe_.is_blocked()) return false;
    const bool had_target = link_.answered_us() != 0 && core_.clock.steady_us() - targeted_us_ < kGraceUs;
    return link_.target() || had_target || !link_.refusal().empty();
}

std::string PrimaryPort::obstacle() const {
    constexpr std::int64_t kPatienceUs = 5'000'000;
    if (!core_.settings.replication.has_relay_port() || !core_.replicator.follows()) return {};
    if (!link_.refusal().empty()) return link_.refusal();
    if (probe_.is_blocked()) return "this server cannot connect to the primary-port of its primary";
    const bool is_overdue =
        core_.replicator.node().link().up() && core_.clock.steady_us() - targeted_us_ >= kPatienceUs;
    return is_overdue ? "this server's primary is a replica itself, or lacks its majority" : "";
}

PrimaryPort::Counters PrimaryPort::counters() const {
    return {.relayed = thread_.relayed(),
            .held = arrivals_.size(),
            .notices = moved_.notices(),
            .moved = moved_.closed(),
            .errors = thread_.errors() + arrivals_.refused_headers() + timeouts_ - reset_errors_};
}

void PrimaryPort::reset_counters() {
    reset_errors_ += counters().errors;
    moved_.reset_counters();
}

}  // namespace keel
