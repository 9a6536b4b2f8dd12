// SPDX-License-Identifier: BSD-3-Clause
//
// The host part of an address. An IPv6 host has brackets only in front of a port: "[::1]:6379", but "::1".
#pragma once

#include "protocol/base/bytes.h"

namespace keel {

[[nodiscard]] inline Bytes without_brackets(Bytes host) {
    return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

// "10.0.0.1" for "10.0.0.1:5000", "::1" for "[::1]:5000".
[[nodiscard]] inline Bytes host_part(Bytes address) { return without_brackets(address.substr(0, address.rfind(':'))); }

}  // namespace keel
