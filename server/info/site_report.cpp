// SPDX-License-Identifier: BSD-3-Clause
#include "server/info/site_report.h"

#include <algorithm>

#include "conf/settings/sites.h"
#include "server/server.h"
#include "server/sites/journal_spill.h"
#include "server/sites/site_service.h"

namespace keel {

namespace {

Bytes site_link_name(sites::LinkState state) {
    if (state == sites::LinkState::up) return "up";
    return state == sites::LinkState::down ? "down" : "stopped";
}

std::vector<SiteReport::Peer> site_peers(const SiteService& service, const sites::Group& group) {
    std::vector<SiteReport::Peer> peers;
    for (const sites::Member& member : group.members()) {
        if (!member.is_active() || member.id == group.self().id) continue;
        const sites::PeerStatus status = service.status_of(member);
        peers.push_back({member.name, site_link_name(status.state), status.cause, status.lag_ms, status.behind_ms,
                         status.received_bytes, status.is_full});
    }
    return peers;
}

}  // namespace

bool is_site_serving(const Server& server) { return server.sites->status().state() == sites::ServiceState::serving; }

std::uint64_t unevictable_site_bytes(const Server& server) {
    return server.shares_keys ? server.sites->memory().unevictable_bytes() : 0;
}

SiteReport site_report(const Server& server) {
    SiteService& service = *server.sites;
    SiteReport report;
    report.name = server.settings.sites.name;
    report.max_journal_bytes = server.settings.sites.journal_bytes;
    const sites::ServiceState state = service.status().state();
    if (state == sites::ServiceState::catching_up) report.service = "catching_up";
    if (state == sites::ServiceState::must_rejoin) {
        report.service = "must_rejoin";
        report.rejoin_cause = service.status().rejoin_cause();
    }
    const sites::Site* const site = service.site().get();
    if (site == nullptr) return report;

    const sites::Group& group = site->group();
    report.name = group.self().name;
    report.state = site->is_joining() ? "joining" : "active";
    report.needs_links = !server.role.is_replica && !site->is_joining() && !server.loading.active();
    report.peers = site_peers(service, group);
    report.journal_bytes = site->journal().bytes();
    report.memory_bytes = site->journal().memory_bytes();
    report.disk_bytes = service.spill().disk_bytes();
    report.has_spill_error = !service.spill().last_error().empty();
    report.unstable_keys = site->history().key_count();
    report.history_bytes = site->history().memory_bytes();
    report.full_in_s = service.seconds_until_full().value_or(-1);
    report.stable_age_ms = std::max<std::int64_t>(server.clock.wall_ms() - sites::ms_of(group.stable()), 0);
    report.clock_jump_ms = service.site().clock().jump_ms();
    for (const std::string& prefix : group.prefixes()) report.prefixes += (report.prefixes.empty() ? "" : " ") + prefix;
    report.conflicts = site->conflicts().total();
    return report;
}

}  // namespace keel
