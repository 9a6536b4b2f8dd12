// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/acceptor.h"

#include <fmt/core.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conf/settings/clients.h"
#include "conf/settings/memory.h"
#include "conf/settings/network.h"
#include "conf/settings/replication.h"
#include "protocol/base/log.h"
#include "protocol/resp/errors.h"
#include "server/acl/users.h"
#include "server/clients/client_set.h"
#include "server/clients/unix_buffers.h"
#include "server/metrics/stats.h"
#include "server/net/socket_address.h"
#include "server/net/socket_options.h"
#include "server/net/tls_channel.h"
#include "server/net/tls_context.h"

namespace keel {

bool ClientAcceptor::is_protected() const {
    return settings_.network.protected_mode && users_.default_user()->without_password();
}

void ClientAcceptor::on_connection(const Incoming& incoming) {
    const int socket = incoming.socket;
    const SocketAddress& peer = incoming.peer;
    Accepted accepted{socket, {}, {}, incoming.unix_socket, is_loopback(peer), nullptr};
    if (incoming.is_from_remote_relay) accepted.loopback = false;
    accepted.port = incoming.port;
    accepted.via = incoming.via;
    if (incoming.unix_socket) {
        accepted.peer = accepted.local = fmt::format("{}:0", incoming.listen_address);
        if (const std::uint64_t limit = settings_.memory.limit_bytes; limit != 0) {
            const std::uint64_t size = unix_buffers::next_size(clients_.unix_sockets().buffer_count(), limit);
            set_option(socket, SOL_SOCKET, SO_SNDBUF, static_cast<int>(size / 2));  // Linux doubles it
        }
    } else {
        accepted.peer = address_text(peer);
        accepted.local = incoming.local.empty() ? address_text(address_of(socket)) : incoming.local;
        if (incoming.keepalive_s != settings_.network.tcp_keepalive_s) {
            set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 0);
            set_keepalive(socket, settings_.network.tcp_keepalive_s);
        }
    }
    const std::uint32_t max_clients = settings_.clients.max_clients;
    const auto is_full = [&] {
        // Connections that a client has leaked must not lock out those of other listeners.
        const std::size_t leaked = clients_.unix_sockets().closed_count();
        if (incoming.unix_socket && leaked > max_clients / 4) return true;
        return clients_.count() + leaked >= max_clients + reserved_.count() || !has_room_(incoming.unix_socket);
    };
    if (is_full()) clients_.close_gone();
    if (is_full()) clients_.close_abandoned();
    const bool needs_reserve = is_full();
    if (needs_reserve && settings_.replication.consistency_voters == 0)
        return refuse(incoming, accepted.peer, errors::kTooManyClients.text);
    if (is_protected() && !accepted.loopback) {
        if (!incoming.tls || needs_reserve) {
            ++stats_.connections_received;
            return refuse(incoming, accepted.peer, errors::kProtectedMode.text);
        }
        accepted.refusal = errors::kProtectedMode.text;  // sent after the handshake
        ++stats_.connections_rejected;
    }
    if (users_.open() && accepted.refusal.empty() && !clients_.shares().admit_connection("default")) {
        if (!incoming.tls) return refuse(incoming, accepted.peer, errors::kTooManyClients.text);
        accepted.refusal = errors::kTooManyClients.text;
        ++stats_.connections_rejected;
    }
    if (incoming.tls) {
        accepted.tls = tls_.accept();
        if (accepted.tls == nullptr) return refuse(incoming, accepted.peer, errors::kTooManyClients.text);
    }
    Session& session = clients_.adopt(std::move(accepted));
    if (needs_reserve) reserved_.add(session, max_clients);
    log_verbose("Accepted {}", session.peer_address);
}

void ClientAcceptor::after_accepting() { clients_.flush(); }

// Each message takes the server's memory until its client reads it or closes.
bool ClientAcceptor::may_explain_on_unix_socket() {
    constexpr int kMaxMessages = 1024;
    constexpr std::chrono::minutes kPause{10};
    const auto now = std::chrono::steady_clock::now();
    if (now - std::exchange(last_unix_refusal_, now) > kPause) unix_messages_ = 0;
    if (unix_messages_ == kMaxMessages) return false;
    const std::size_t leaked = clients_.unix_sockets().closed_count();
    if (unix_messages_++ == 0 && leaked != 0) {
        log_warning(
            "Refusing clients on the Unix socket. {} closed connections still take memory and descriptors, because "
            "their clients have neither read the last replies nor closed them",
            leaked);
    }
    return true;
}

void ClientAcceptor::refuse(const Incoming& incoming, Bytes peer, Bytes error) {
    if (incoming.tls) {
        log_verbose("Refused {} before its TLS handshake: {}", peer, error);
    } else if (!incoming.unix_socket || may_explain_on_unix_socket()) {
        const std::string line = fmt::format("-{}\r\n", error);
        static_cast<void>(::send(incoming.socket, line.data(), line.size(), MSG_NOSIGNAL));
    }
    ::close(incoming.socket);
    ++stats_.connections_rejected;
}

}  // namespace keel
