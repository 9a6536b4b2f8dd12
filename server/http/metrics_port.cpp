// SPDX-License-Identifier: BSD-3-Clause
#include "server/http/metrics_port.h"

#include <algorithm>

#include "conf/settings/clients.h"
#include "conf/settings/network.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "protocol/base/log.h"
#include "server/http/routes.h"
#include "server/net/listener.h"
#include "server/process/process.h"
#include "server/server.h"

namespace keel {

MetricsPort::MetricsPort(Server& server) : server_(server) {}

MetricsPort::~MetricsPort() = default;

Status MetricsPort::listen() {
    const Network& network = server_.settings.network;
    if (network.metrics_port == 0) {
        close();
        return {};
    }
    Network addresses = network;
    addresses.port = network.metrics_port;
    addresses.unix_socket.clear();
    auto opened = Listeners::open(server_.poller.context(), addresses, 0, listeners_.get());
    if (!opened) return Error{fmt::format("Cannot listen on metrics-port: {}", opened.error().text())};
    if ((*opened)->sockets().empty()) return Error{"Cannot listen on metrics-port: 'bind' has no address"};
    http_.reset();
    listeners_ = *std::move(opened);
    KEEL_TRY(serve());
    log_notice("Serving metrics and the dashboard on {}://{}/", tls_ != nullptr ? "https" : "http",
               listeners_->first_address());
    return {};
}

void MetricsPort::refresh() {
    if (!http_) return;
    if (tls_ == wanted_tls() && max_clients_ == server_.settings.clients.max_clients) return;
    if (const Status served = serve(); !served) log_warning("The metrics port is closed: {}", served.error().text());
}

void MetricsPort::close() {
    http_.reset();
    listeners_.reset();
}

Status MetricsPort::serve() {
    http_.reset();
    tls_ = wanted_tls();
    max_clients_ = server_.settings.clients.max_clients;
    // The TLS files are read before this runs. Should that ever change, do not serve plain text instead.
    Status status = Error{"tls-metrics is on, but no certificate is loaded"};
    if (tls_ != nullptr || !server_.settings.tls.metrics) {
        const HttpServer::Options options{listeners_->sockets(), tls_, max_connections()};
        http_ = std::make_unique<HttpServer>(server_.poller, options,
                                             [this](const HttpRequest& request) { return route(server_, request); });
        status = http_->started();
    }
    if (!status) close();
    return status;
}

SSL_CTX* MetricsPort::wanted_tls() const {
    return server_.settings.tls.metrics ? server_.tls.metrics_context() : nullptr;
}

// HTTP connections must not use up the descriptors of Redis clients and of the AOF.
std::size_t MetricsPort::max_connections() const {
    constexpr std::uint32_t kWanted = 64;
    constexpr std::uint32_t kAlways = 4;  // from the server's reserve
    const std::uint64_t for_voters = server_.settings.replication.consistency_voters > 0 ? kVoterConnections : 0;
    return std::max(reserve_files(max_clients_ + for_voters, kWanted), kAlways);
}

}  // namespace keel
