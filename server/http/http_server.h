// SPDX-License-Identifier: BSD-3-Clause
//
// An HTTP/1.1 server for GET and HEAD on a thread of its own. That thread accepts, decrypts, parses and sends. The
// event loop only runs the handler, for one complete request at a time.
//
//     HTTP thread:  accept -> read -> [ queue ] -> pause                      make_body -> write -> read ...
//                                                    `-> event loop: handler ---^
//
// Invariants:
//   1. The handler takes about a tenth of the event loop's time at most: each call is followed by a pause.
//   2. Connections, request size, unsent responses and every wait are bounded. At the connection limit, new connections
//      stay in the listen queue, and connections that make no progress are closed for them.
//   3. The options never change. To apply others, replace the server.
#pragma once

#include <openssl/ssl.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "protocol/base/background.h"
#include "server/http/message.h"

namespace keel {

class Poller;

class HttpServer {
  public:
    struct Options {
        std::vector<int> sockets;  // listening and non-blocking; they must outlive the server
        SSL_CTX* tls = nullptr;    // the server takes a reference
        std::size_t max_connections = 0;
    };
    using Handler = std::function<HttpResponse(const HttpRequest&)>;

    HttpServer(Poller& event_loop, const Options& options, Handler handler);
    // Closes all connections, and joins the thread.
    ~HttpServer();

    [[nodiscard]] const Status& started() const { return thread_.started(); }

  private:
    class Connection;
    class Service;

    std::shared_ptr<Service> service_;
    Background thread_;
};

}  // namespace keel
