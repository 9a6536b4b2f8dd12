// SPDX-License-Identifier: BSD-3-Clause
//
// INFO sites
#include "server/info/sections.h"
#include "server/info/site_report.h"

namespace keel::info {

namespace {

// Clients split a line at each ',' and '=', and some decode it as UTF-8.
std::string as_subfield(std::string text) {
    for (char& c : text) {
        if (c == ',') c = ';';
        if (c == '=') c = ':';
        if (c < ' ' || c > '~') c = '?';
    }
    return text;
}

void write_site_peers(const SiteReport& report, MetricSink& out) {
    std::size_t index = 0;
    for (const SiteReport::Peer& peer : report.peers) {
        out.line(fmt::format("site{}", index++),
                 "name={},link={},lag_ms={},received_bytes={},behind_ms={},full={},cause={}", peer.name, peer.link,
                 peer.lag_ms, peer.received_bytes, peer.behind_ms, peer.is_full ? 1 : 0, as_subfield(peer.cause));
        if (!report.needs_links) continue;
        const Labels labels{{"peer", peer.name}};  // `site` is a common target label
        out.sample("keel_site_link_up", labels, peer.link == "up");
        out.sample("keel_site_link_stopped", labels, peer.link == "stopped");
        out.sample("keel_site_lag_seconds", labels, peer.lag_ms);
        out.sample("keel_site_received_bytes_total", labels, peer.received_bytes);
        out.sample("keel_site_behind_seconds", labels, peer.behind_ms);
        out.sample("keel_site_peer_full", labels, peer.is_full);
    }
}

}  // namespace

void site_group(const Server& server, MetricSink& out) {
    const SiteReport report = site_report(server);
    out.field("site_enabled", report.is_in_group() ? 1 : 0);
    out.field("site_name", report.name);
    out.field("site_state", report.state);
    out.field("site_service", report.service);
    out.field("site_prefixes", as_subfield(report.prefixes));
    out.field("site_count", report.is_in_group() ? report.peers.size() + 1 : 0);
    out.field("site_journal_bytes", report.journal_bytes);
    out.field("site_journal_max_bytes", report.max_journal_bytes);
    out.field("site_journal_memory_bytes", report.memory_bytes);
    out.field("site_journal_disk_bytes", report.disk_bytes);
    out.status("site_journal_disk_status", !report.has_spill_error);
    out.field("site_journal_keys", report.unstable_keys);
    out.field("site_journal_keys_bytes", report.history_bytes);
    out.field("site_journal_full_seconds", report.full_in_s);
    out.field("site_stable_age_ms", report.stable_age_ms);
    out.field("site_conflicts", report.conflicts);
    write_site_peers(report, out);
}

}  // namespace keel::info
