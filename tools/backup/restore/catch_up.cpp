// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/catch_up.h"

#include <fmt/core.h>

#include <algorithm>

#include "tools/backup/interrupt.h"
#include "tools/backup/requests.h"
#include "tools/backup/restore/plan.h"

namespace keel::backup {

namespace {

struct LivePrimary {
    client::Address address;
    client::InfoFields replication;

    [[nodiscard]] bool has_written(const Header& log) const {
        return log.replication_id == replication.text("master_replid") ||
               log.replication_id == replication.text("master_replid2") || log.server == address.text();
    }
    [[nodiscard]] bool is_reached_by(const Header& log) const {
        return log.replication_id == replication.text("master_replid") &&
               log.end_offset >= parse_integer(replication.text("master_repl_offset")).value_or(0);
    }
    // Redis and Valkey count a backup as a replica.
    [[nodiscard]] bool may_have_backup() const {
        return replication.text(replication.values.contains("connected_backups") ? "connected_backups"
                                                                                 : "connected_slaves") != "0";
    }
};

// The shards of a cluster must also have reached `time`, to show that they were not flushed.
bool is_ahead_of_archive(const LivePrimary& primary, const Catalog& catalog, UnixMs time) {
    bool is_source = false;
    for (const auto& [number, timeline] : catalog.timelines()) {
        if (!timeline.tail) continue;
        if (primary.is_reached_by(*timeline.tail) &&
            (!timeline.tail->slots.is_cluster() || timeline.tail->end_ms >= time))
            return false;
        is_source = is_source || primary.has_written(*timeline.tail);
    }
    return is_source;
}

Error refuse_stale_archive(Catalog& catalog, const LivePrimary& primary) {
    std::string text = fmt::format(
        "cannot restore the state before the last flush: the archive lacks the latest writes of {}, which may include "
        "it. Start 'keel-backup run'",
        primary.address.text());
    if (const auto plan = plan_restore(catalog, {.before_flush = true}, true); plan && plan->shards.size() == 1)
        text += fmt::format(", or add --timeline {} for {}", plan->shards[0].base.name.timeline, plan->description);
    return Error{fmt::format("{}, or use --at; {}", text, Coverage{catalog}.nearest_text(wall_ms()))};
}

}  // namespace

Status await_last_flush(Catalog& catalog, Destination& destination) {
    std::vector<LivePrimary> primaries;
    for (const client::Address& address : destination.primaries()) {
        KEEL_TRY(Destination::Node* const node, destination.node(address, 0));
        KEEL_TRY(client::InfoFields replication, read_info(*node->connection, "replication"));
        primaries.push_back({address, std::move(replication)});
    }
    const std::int64_t end_ms = steady_ms() + 70'000;  // the longest --interval, and an upload
    UnixMs last_write_ms = 0;
    bool has_announced = false;
    for (int pass = 0; pass < 2; ++pass) {
        for (const LivePrimary& primary : primaries) {
            while (is_ahead_of_archive(primary, catalog, last_write_ms)) {
                const bool is_hopeless = !primary.may_have_backup() || steady_ms() > end_ms;
                if (is_hopeless && pass == 1) break;  // planning decides whether that time is needed
                if (is_hopeless) return refuse_stale_archive(catalog, primary);
                if (!std::exchange(has_announced, true))
                    fmt::print(stderr, "Waiting until the latest writes are archived\n");
                if (!sleep_unless(g_interrupted, 250)) return kInterrupted;
                KEEL_TRY(catalog.read_new_logs());
            }
        }
        if (plan_restore(catalog, {.before_flush = true}, true)) break;
        for (const auto& [number, timeline] : catalog.timelines()) {
            if (timeline.tail) last_write_ms = std::max(last_write_ms, timeline.tail->write_ms);
        }
    }
    return {};
}

}  // namespace keel::backup
