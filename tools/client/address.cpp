// SPDX-License-Identifier: BSD-3-Clause
#include "tools/client/address.h"

#include <fmt/core.h>
#include <netdb.h>

#include "protocol/base/host.h"
#include "protocol/base/number.h"

namespace keel::client {

std::string Address::text() const {
    return host.find(':') == std::string::npos ? fmt::format("{}:{}", host, port) : fmt::format("[{}]:{}", host, port);
}

std::optional<std::uint16_t> parse_port(Bytes text) {
    const auto number = parse_unsigned(text);
    if (!number || *number == 0 || *number > 65535) return std::nullopt;
    return static_cast<std::uint16_t>(*number);
}

Result<Address> parse_address(Bytes text) {
    const std::size_t colon = text.rfind(':');
    const auto port = colon == Bytes::npos ? std::nullopt : parse_port(text.substr(colon + 1));
    if (!port || host_part(text).empty()) return Error{fmt::format("'{}' is not an address: expected HOST:PORT", text)};
    return Address{std::string{host_part(text)}, *port};
}

Result<std::vector<std::string>> resolve(const std::string& host) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (const int code = ::getaddrinfo(host.c_str(), nullptr, &hints, &found); code != 0)
        return Error{fmt::format("cannot resolve {}: {}", host, ::gai_strerror(code))};
    std::vector<std::string> ips;
    for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
        char ip[NI_MAXHOST];
        if (::getnameinfo(one->ai_addr, one->ai_addrlen, ip, sizeof ip, nullptr, 0, NI_NUMERICHOST) == 0)
            ips.emplace_back(ip);
    }
    ::freeaddrinfo(found);
    return ips;
}

}  // namespace keel::client
