// SPDX-License-Identifier: BSD-3-Clause
//
// POST over HTTP/1.1, on one persistent connection. It follows no redirect, which would send otlp-headers elsewhere.
#pragma once

#include "server/otlp/collector_socket.h"
#include "server/otlp/response.h"

namespace keel::otlp {

class HttpClient {
  public:
    HttpClient(const Destination& destination, std::function<bool()> is_cancelled);

    // Fails if no status arrives within ten seconds. The body of the response may be truncated.
    [[nodiscard]] Result<Response> post(Bytes json);

  private:
    Result<Response> receive();

    const Destination& destination_;
    CollectorSocket socket_;
};

}  // namespace keel::otlp
