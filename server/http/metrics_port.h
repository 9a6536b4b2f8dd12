// SPDX-License-Identifier: BSD-3-Clause
//
// `metrics-port`: keeps its listening sockets and its HttpServer in line with the settings. While the port is 0, there
// is no socket and no thread. routes.h answers the requests.
#pragma once

#include <memory>

#include "protocol/base/result.h"
#include "server/http/http_server.h"

namespace keel {

class Listeners;
struct Server;

class MetricsPort {
  public:
    explicit MetricsPort(Server& server);
    ~MetricsPort();

    // At startup, and when `metrics-port`, `bind` or `tls-metrics` has changed. If the port cannot be opened, the old
    // one stays open.
    Status listen();
    // Replaces the HttpServer if the TLS files or the descriptor limit have changed.
    void refresh();
    void close();

  private:
    Status serve();
    [[nodiscard]] SSL_CTX* wanted_tls() const;
    [[nodiscard]] std::size_t max_connections() const;

    Server& server_;
    std::unique_ptr<Listeners> listeners_;
    std::unique_ptr<HttpServer> http_;
    SSL_CTX* tls_ = nullptr;  // http_ holds a reference
    std::uint32_t max_clients_ = 0;
};

}  // namespace keel
