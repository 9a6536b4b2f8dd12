// SPDX-License-Identifier: BSD-3-Clause
//
// INFO of a Sentinel.
#include <fmt/core.h>

#include "server/info/sections.h"
#include "server/sentinel/sentinel_node.h"
#include "server/server.h"

namespace keel::info {

void sentinel(const Server& server, InfoText& out) {
    const SentinelNode& node = *server.sentinel;
    const keel::sentinel::Sentinel& rules = node.rules();
    const std::int64_t tilted_s = (server.clock.steady_us() - rules.tilted_us()) / 1'000'000;
    out.field("sentinel_masters", rules.groups().size());
    out.field("sentinel_tilt", rules.is_tilted() ? 1 : 0);
    out.field("sentinel_tilt_since_seconds", rules.is_tilted() ? tilted_s : -1);
    out.field("sentinel_total_tilt", rules.tilt_count());
    out.field("sentinel_running_scripts", node.scripts().running());
    out.field("sentinel_scripts_queue_length", node.scripts().jobs().size());
    out.field("sentinel_simulate_failure_flags",
              (node.crashes.after_election ? 1 : 0) + (node.crashes.after_promotion ? 2 : 0));
    std::size_t number = 0;
    for (const auto& [name, group] : rules.groups()) {
        const char* const status = group->is_odown() ? "odown" : group->primary().is_sdown ? "sdown" : "ok";
        const repl::Address at = node.shown(group->primary().address);
        out.field(fmt::format("master{}", number++),
                  fmt::format("name={},status={},address={}:{},slaves={},sentinels={}", name, status, at.host, at.port,
                              group->replicas().size(), group->sentinels().size() + 1));
    }
}

}  // namespace keel::info
