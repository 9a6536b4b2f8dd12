// SPDX-License-Identifier: BSD-3-Clause
//
// An HTTP request and its response, as they pass between the HTTP thread and the event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

enum class HttpStatus : std::uint16_t {
    ok = 200,
    bad_request = 400,
    unauthorized = 401,
    forbidden = 403,
    not_found = 404,
    method_not_allowed = 405,
    header_too_large = 431,
    unavailable = 503,
};

// A GET or HEAD request.
struct HttpRequest {
    std::string path;  // without the query
    std::string host;
    std::string authorization;
    std::string peer;
    bool is_from_loopback = false;
    bool has_certificate = false;  // the client has presented one, and it was verified
    bool repeats_login = false;    // this authorization was accepted before on the connection
};

struct HttpResponse {
    HttpStatus status = HttpStatus::ok;
    std::string body{};
    Bytes content_type = "text/plain; charset=utf-8";  // a literal
    bool accepts_login = false;
    // If set, the HTTP thread calls it for the body. It must not refer to the server. Only such a body is
    // compressed, so it must not have keys or values.
    std::function<std::string()> make_body{};
};

}  // namespace keel
