// SPDX-License-Identifier: BSD-3-Clause
//
// Parsers for the values of the Authorization and Host headers.
#pragma once

#include <optional>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

struct Credentials {
    std::string user;
    std::string password;
};

// "Basic <base64 of user:password>" (RFC 7617). Nothing if the value has another form.
[[nodiscard]] std::optional<Credentials> parse_basic_authorization(Bytes value);

// Whether a Host header, with or without a port, needs no name server: it is an IP address, `localhost`, or missing.
[[nodiscard]] bool is_address_or_localhost(Bytes host);

}  // namespace keel
