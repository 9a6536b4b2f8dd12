// SPDX-License-Identifier: BSD-3-Clause
//
// The metrics of active-active.
#pragma once

#include "server/metrics/metric.h"

namespace keel::catalog {

inline constexpr Metric kSites[] = {
    describe("1 if the server is in a group of sites"),
    gauge("site_enabled", "keel_site_enabled"),
    describe("Its name in the group, or else `site-name`"),
    info_only("site_name"),
    describe("`none`, `joining` (SITE JOIN has not completed) or `active`"),
    state("site_state", "keel_site_state"),
    describe("`serving`, `catching_up` or `must_rejoin`. In the last two, the server is not ready"),
    state("site_service", "keel_site_service"),
    describe("The prefixes of the shared keys, separated by spaces"),
    info_only("site_prefixes"),
    describe("Sites in the group, including this one"),
    gauge("site_count", "keel_sites"),
    describe("Uncompressed size of the journal, and `site-journal-size`"),
    gauge("site_journal_bytes", "keel_site_journal_bytes"),
    gauge("site_journal_max_bytes", "keel_site_journal_max_bytes"),
    describe("Space that the journal takes in memory and on disk"),
    gauge("site_journal_memory_bytes", "keel_site_journal_memory_bytes"),
    gauge("site_journal_disk_bytes", "keel_site_journal_disk_bytes"),
    describe("`ok` (1), or `err` (0) while the journal's files cannot be written. The log has the error"),
    gauge("site_journal_disk_status", "keel_site_journal_disk_ok"),
    describe("Keys with changes that some site has not acknowledged. Their timestamps stay in memory"),
    gauge("site_journal_keys", "keel_site_journal_keys"),
    describe("Estimated memory of those timestamps. Above half of `maxmemory`, writes to shared keys get SITEFULL"),
    gauge("site_journal_keys_bytes", "keel_site_journal_keys_bytes"),
    describe("Time until writes get SITEFULL or OOM, at the growth of the last minute. 0: the journal is full; -1: no "
             "growth"),
    gauge("site_journal_full_seconds", "keel_site_journal_full_seconds"),
    describe("All sites have acknowledged all changes that are older than this. A few seconds in an idle group"),
    gauge("site_stable_age_ms", "keel_site_stable_age_seconds", kMilli),
    describe("Writes that lost to a concurrent write, since the data was loaded. See SITE CONFLICTS"),
    counter("site_conflicts", "keel_site_conflicts_total"),
    describe("One line per other site: `name`, the fields below, and the `cause` of a link that is not up. A replica "
             "has no links, and exports none of the series below"),
    info_only("site<n>"),
    describe("`link`: `up` in both directions, `down` (no connection) or `stopped` (changes are refused)"),
    series(MetricKind::gauge, "keel_site_link_up", "peer"),
    series(MetricKind::gauge, "keel_site_link_stopped", "peer"),
    describe("`lag_ms`: how far that site is behind the writes of this one; 0 if it has acknowledged them all"),
    series(MetricKind::gauge, "keel_site_lag_seconds", "peer", kMilli),
    describe("`received_bytes`: compressed data from that site"),
    series(MetricKind::counter, "keel_site_received_bytes_total", "peer"),
    describe("`behind_ms`: how far this site is behind the writes that the other one has reported"),
    series(MetricKind::gauge, "keel_site_behind_seconds", "peer", kMilli),
    describe(
        "`full`: 1 while that site has reached its `maxmemory`, so that writes which add shared data get SITEFULL"),
    series(MetricKind::gauge, "keel_site_peer_full", "peer"),
};

}  // namespace keel::catalog
