// SPDX-License-Identifier: BSD-3-Clause
#include "server/http/headers.h"

#include <arpa/inet.h>
#include <openssl/evp.h>

#include <algorithm>

namespace keel {

namespace {

std::optional<std::string> decode_base64(Bytes text) {
    const std::size_t padding = text.size() - std::min(text.find('='), text.size());
    if (text.size() % 4 != 0 || padding > 2 || (padding != 0 && text.back() != '=')) return std::nullopt;
    std::string decoded(text.size() / 4 * 3, '\0');
    const int size =
        EVP_DecodeBlock(reinterpret_cast<unsigned char*>(decoded.data()),
                        reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
    if (size < 0 || static_cast<std::size_t>(size) != decoded.size()) return std::nullopt;
    decoded.resize(decoded.size() - padding);
    return decoded;
}

Bytes without_blanks(Bytes text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
    return text.substr(0, text.find_last_not_of(" \t") + 1);  // npos + 1 is 0
}

}  // namespace

std::optional<Credentials> parse_basic_authorization(Bytes value) {
    constexpr Bytes kScheme = "Basic ";
    if (!equal_nocase(value.substr(0, kScheme.size()), kScheme)) return std::nullopt;
    value.remove_prefix(std::min(value.find_first_not_of(' ', kScheme.size()), value.size()));
    const std::optional<std::string> decoded = decode_base64(value);
    const std::size_t colon = decoded ? decoded->find(':') : std::string::npos;
    if (colon == std::string::npos) return std::nullopt;
    return Credentials{decoded->substr(0, colon), decoded->substr(colon + 1)};
}

bool is_address_or_localhost(Bytes host) {
    const bool is_ipv6 = host.starts_with('[');
    const std::string name{is_ipv6 ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find(':'))};
    in6_addr address{};
    return host.empty() || equal_nocase(name, "localhost") ||
           inet_pton(is_ipv6 ? AF_INET6 : AF_INET, name.c_str(), &address) == 1;
}

bool accepts_gzip(Bytes codings) {
    while (!codings.empty()) {
        const Bytes coding = codings.substr(0, codings.find(','));
        codings.remove_prefix(std::min(coding.size() + 1, codings.size()));
        const std::size_t weight = coding.find(';');
        if (equal_nocase(without_blanks(coding.substr(0, weight)), "gzip"))
            return weight == Bytes::npos || coding.find_first_of("123456789", weight) != Bytes::npos;
    }
    return false;
}

RequestTarget parse_request_target(Bytes target) {
    target = target.substr(0, target.find('?'));
    for (const Bytes scheme : {"http://", "https://"}) {
        if (!equal_nocase(target.substr(0, scheme.size()), scheme)) continue;
        const Bytes rest = target.substr(scheme.size());
        const Bytes host = rest.substr(0, rest.find('/'));
        if (host.empty() || host.find('@') != Bytes::npos) break;  // invalid in HTTP
        return {host.size() == rest.size() ? "/" : rest.substr(host.size()), host};
    }
    return {target};
}

}  // namespace keel
