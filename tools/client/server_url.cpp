// SPDX-License-Identifier: BSD-3-Clause
#include "tools/client/server_url.h"

#include <fmt/core.h>

#include <charconv>

namespace keel::client {

namespace {

std::string percent_decoded(Bytes text) {
    std::string decoded;
    while (!text.empty()) {
        unsigned char byte = 0;
        const bool is_escape = text.size() >= 3 && text[0] == '%' &&
                               std::from_chars(text.data() + 1, text.data() + 3, byte, 16).ptr == text.data() + 3;
        decoded += is_escape ? static_cast<char>(byte) : text[0];
        text.remove_prefix(is_escape ? 3 : 1);
    }
    return decoded;
}

}  // namespace

Result<ServerUrl> parse_server_url(Bytes text, std::uint16_t default_port) {
    static constexpr ErrorText kInvalid{
        "expected HOST:PORT or redis[s]://[USER:PASSWORD@]HOST[:PORT], without a database"};
    ServerUrl url;
    if (const std::size_t end = text.find("://"); end != Bytes::npos) {
        const std::string scheme = lower(text.substr(0, end));
        url.tls = scheme == "rediss" || scheme == "valkeys";
        if (!url.tls && scheme != "redis" && scheme != "valkey") return kInvalid;
        text.remove_prefix(end + 3);
    }
    if (const std::size_t at = text.rfind('@'); at != Bytes::npos) {
        const Bytes credentials = text.substr(0, at);
        const std::size_t colon = credentials.find(':');
        if (colon != Bytes::npos) url.user = percent_decoded(credentials.substr(0, colon));
        url.password = percent_decoded(colon == Bytes::npos ? credentials : credentials.substr(colon + 1));
        text.remove_prefix(at + 1);
    }
    if (text.ends_with('/')) text.remove_suffix(1);
    if (text.empty() || text.find_first_of("/?, ") != Bytes::npos) return kInvalid;
    const bool has_port = text.find(':') != Bytes::npos && !text.ends_with(']');
    const auto address = parse_address(has_port ? std::string{text} : fmt::format("{}:{}", text, default_port));
    if (!address) return kInvalid;
    url.address = *address;
    return url;
}

}  // namespace keel::client
