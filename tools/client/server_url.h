// SPDX-License-Identifier: BSD-3-Clause
//
// A server as the user names it: HOST:PORT, or redis[s]://[[USER:]PASSWORD@]HOST[:PORT] as in `redis-cli -u`.
#pragma once

#include <optional>
#include <string>

#include "tools/client/address.h"

namespace keel::client {

struct ServerUrl {
    Address address;
    bool tls = false;
    std::string user;
    std::optional<std::string> password;
};

// The error does not repeat the text, which may contain a password.
[[nodiscard]] Result<ServerUrl> parse_server_url(Bytes text, std::uint16_t default_port);

}  // namespace keel::client
