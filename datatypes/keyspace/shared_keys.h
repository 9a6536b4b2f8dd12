// SPDX-License-Identifier: BSD-3-Clause
//
// The keys that are shared with other sites (docs/internals/active-active.md), for the layers below replication/sites.
//
// Invariants:
//   1. A shared key is neither evicted nor moved to the tier.
//   2. An expired shared key is hidden, but only the site removes it (Keyspace::first_held). It does so before each write.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

class DatasetPart;

// The AUX field of a snapshot that holds one part of a site's state: its group and its journal.
inline constexpr Bytes kSiteField = "keel-site";

struct SharedKeys {
    [[nodiscard]] bool any() const { return !prefixes.empty(); }
    [[nodiscard]] bool contains(int db, Bytes key) const { return any() && db == 0 && has_prefix(key); }
    [[nodiscard, gnu::noinline]] bool has_prefix(Bytes key) const {
        return std::ranges::any_of(prefixes, [key](const std::string& prefix) { return key.starts_with(prefix); });
    }

    std::vector<std::string> prefixes;    // set by Keyspace::share_prefixes()
    std::vector<std::string> proposed{};  // prefixes that may become shared, and must not get a key before
    DatasetPart* state = nullptr;         // null in programs other than the server
};

// The arguments of the command SITE APPLY for a part. None exceeds the lowest proto-max-bulk-len.
inline void make_site_apply(Bytes part, std::vector<Bytes>& arguments) {
    constexpr std::size_t kMaxArgumentBytes = std::size_t{1} << 20;
    arguments.assign({"SITE", "APPLY"});
    for (std::size_t at = 0; at < part.size(); at += kMaxArgumentBytes)
        arguments.push_back(part.substr(at, kMaxArgumentBytes));
}

}  // namespace keel
