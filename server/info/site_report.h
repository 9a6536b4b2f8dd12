// SPDX-License-Identifier: BSD-3-Clause
//
// The state of active-active at one moment, for INFO sites, the dashboard and the list of problems.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

struct Server;

struct SiteReport {
    struct Peer {
        std::string name;
        Bytes link;         // "up", "down" or "stopped"
        std::string cause;  // may contain any text of the other site
        std::int64_t lag_ms = 0;
        std::int64_t behind_ms = 0;
        std::uint64_t received_bytes = 0;
        bool is_full = false;
    };

    [[nodiscard]] bool is_in_group() const { return state != "none"; }

    std::string name;
    Bytes state = "none";       // or "joining" or "active"
    Bytes service = "serving";  // or "catching_up" or "must_rejoin"
    std::string rejoin_cause;
    std::string prefixes;      // separated by spaces
    bool needs_links = false;  // false on a replica and during a join, where all links are down
    std::vector<Peer> peers;   // the other active sites
    std::uint64_t journal_bytes = 0;
    std::uint64_t max_journal_bytes = 0;
    std::uint64_t memory_bytes = 0;
    std::uint64_t disk_bytes = 0;
    std::uint64_t unstable_keys = 0;
    std::uint64_t history_bytes = 0;
    std::int64_t full_in_s = -1;  // 0: writes get SITEFULL. -1: the journal is not growing
    std::int64_t stable_age_ms = 0;
    std::int64_t clock_jump_ms = 0;
    std::uint64_t conflicts = 0;
    bool has_spill_error = false;
};

[[nodiscard]] SiteReport site_report(const Server& server);
// Also true outside a group, unless the server may have lost its data.
[[nodiscard]] bool is_site_serving(const Server& server);
// An estimate of the memory that eviction cannot free because of the site.
[[nodiscard]] std::uint64_t unevictable_site_bytes(const Server& server);

}  // namespace keel
