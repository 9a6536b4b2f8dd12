// SPDX-License-Identifier: BSD-3-Clause
//
// How to reach a server that speaks RESP: keel itself, or the database of a redis:// store.
#pragma once

#include "tools/client/connection.h"

namespace keel::connector {

class Endpoint {
  public:
    // HOST:PORT, a redis[s]:// URL, or the path of a Unix socket.
    [[nodiscard]] Status set_location(Bytes text);
    // `name` is a connection option of redis-cli without its dashes.
    [[nodiscard]] static bool is_option(Bytes name);
    [[nodiscard]] Status set_option(const std::string& name, Bytes value);
    // Checks the combination of the options, and the certificates.
    [[nodiscard]] Status validate() const;

    // Reads the certificates each time, so that renewed ones are used.
    [[nodiscard]] Result<std::unique_ptr<client::Connection>> connect(std::int64_t timeout_ms) const;
    // Without credentials.
    [[nodiscard]] std::string text() const { return socket_path_.empty() ? address_.text() : socket_path_; }

  private:
    client::Address address_;
    std::string socket_path_;
    client::ConnectionOptions options_;
};

}  // namespace keel::connector
