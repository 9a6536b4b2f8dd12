// SPDX-License-Identifier: BSD-3-Clause
//
// Parsers for the request target and the values of headers.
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

// Whether an Accept-Encoding header names gzip, with a weight above 0.
[[nodiscard]] bool accepts_gzip(Bytes codings);

struct RequestTarget {
    Bytes path;                   // without the query
    std::optional<Bytes> host{};  // of an absolute URL. It replaces the Host header (RFC 9112, 3.2.2)
};
[[nodiscard]] RequestTarget parse_request_target(Bytes target);

}  // namespace keel
