// SPDX-License-Identifier: BSD-3-Clause
#include "server/acl/unsupported_commands.h"

#include <algorithm>
#include <span>
#include <string>

namespace keel::acl {
namespace {

constexpr Bytes kModuleCommandPrefixes[] = {"_ft",    "bf",      "cf",         "cms",  "ft", "json",
                                            "search", "tdigest", "timeseries", "topk", "ts"};

bool lists_name(std::span<const Bytes> names, Bytes name) {
    return std::any_of(names.begin(), names.end(), [name](Bytes listed) { return equal_nocase(listed, name); });
}

}  // namespace

// The name is written to ACL files without quotes, so it must not contain spaces or parentheses.
bool is_unsupported_command(Bytes name) {
    const std::size_t dot = name.find('.');
    return dot != Bytes::npos && lists_name(kModuleCommandPrefixes, name.substr(0, dot)) &&
           lower(name).find_first_not_of("abcdefghijklmnopqrstuvwxyz._|") == std::string::npos;
}

}  // namespace keel::acl
