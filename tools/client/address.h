// SPDX-License-Identifier: BSD-3-Clause
//
// The address of a server: "host:6379", or "[::1]:6379" for IPv6.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/result.h"

namespace keel::client {

struct Address {
    std::string host;  // a name or an IP address, without brackets
    std::uint16_t port = 0;

    [[nodiscard]] std::string text() const;
    bool operator==(const Address&) const = default;
};

// 1 to 65535.
[[nodiscard]] std::optional<std::uint16_t> parse_port(Bytes text);

// The port follows the last colon, so the brackets of an IPv6 address are optional, as in redis-cli.
[[nodiscard]] Result<Address> parse_address(Bytes text);

// The IP addresses of a host, in the resolver's order.
[[nodiscard]] Result<std::vector<std::string>> resolve(const std::string& host);

}  // namespace keel::client
