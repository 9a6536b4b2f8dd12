// SPDX-License-Identifier: BSD-3-Clause
//
// The otlp-* settings, validated. Invariant: no error contains a header's value or a part of the URL, which may be secret.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/result.h"

struct ssl_ctx_st;

namespace keel::otlp {

struct Url {
    bool is_tls = false;
    std::string authority;  // for the Host header
    std::string host;       // without brackets
    std::string port;
    std::string target;
};
// http[s]://HOST[:PORT][/PATH][?QUERY]. The default path is /v1/traces.
[[nodiscard]] Result<Url> parse_url(Bytes text);

using Pairs = std::vector<std::pair<std::string, std::string>>;
// "name=value,name=value" with percent-encoded values, as in OpenTelemetry's environment variables.
[[nodiscard]] Result<Pairs> parse_pairs(Bytes text, Bytes setting);
// The same syntax. Returns the lines for an HTTP request.
[[nodiscard]] Result<std::string> parse_headers(Bytes text);

// Without a file, it trusts no CA yet: reading those of the system takes too long for the event loop.
[[nodiscard]] Result<std::shared_ptr<ssl_ctx_st>> make_tls_context(const std::string& ca_file);

struct Destination {
    Url url;
    std::string headers;
    Pairs resource;
    std::shared_ptr<ssl_ctx_st> tls;  // null for http
    bool uses_system_cas = false;
};

// The parts of the headers and the URL that may be credentials.
[[nodiscard]] std::vector<std::string> secrets_of(const Destination& destination);

}  // namespace keel::otlp
