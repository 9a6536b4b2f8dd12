// SPDX-License-Identifier: BSD-3-Clause
//
// keel-backup list and status. Both read only headers.
#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/number.h"
#include "protocol/base/single_line.h"
#include "tools/backup/archive/coverage.h"
#include "tools/backup/commands.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

namespace {

// The last ones, oldest first.
Result<std::vector<std::string>> describe_flushes(Catalog& catalog, const Timeline& timeline) {
    constexpr std::size_t kMaxFlushes = 1000;
    std::vector<std::string> lines;
    std::vector<std::int64_t> chain_ends;
    chain_ends.reserve(timeline.spans.size());
    for (const Span& span : timeline.spans) chain_ends.push_back(span.last_log.number);
    for (std::int64_t number = timeline.logs.last(); number > 0 && number >= timeline.logs.first();) {
        if (lines.size() >= kMaxFlushes) {
            lines.emplace_back("(earlier flushes are not shown)");
            break;
        }
        KEEL_TRY(const Header* const log, catalog.header(ObjectName::log(timeline.number, number)));
        if (log == nullptr) {  // continue with the span before it
            while (!chain_ends.empty() && chain_ends.back() >= number) chain_ends.pop_back();
            number = chain_ends.empty() ? 0 : chain_ends.back();
            continue;
        }
        for (auto flush = log->flushes.rbegin(); flush != log->flushes.rend(); ++flush) lines.push_back(flush->text());
        number = log->previous_flush_log;
    }
    std::ranges::reverse(lines);
    return lines;
}

Status print_timeline(Catalog& catalog, const Timeline& timeline) {
    std::string title = fmt::format("timeline {}: {} stored", timeline.number, human_bytes(timeline.stored_bytes));
    if (timeline.tail) title += ", from " + single_line(timeline.tail->server);
    if (timeline.tail && !timeline.tail->slots.owned.empty())
        title += ", slots " + client::short_ranges_text(owned_slots(timeline.tail->slots));
    fmt::print("{}\n", title);
    for (const Span& span : timeline.spans) {
        for (const auto& [name, base] : span.bases) {
            fmt::print("  snapshot at {}, offset {}, {}\n", time_text(base.end_ms), base.end_offset,
                       human_bytes(static_cast<std::uint64_t>(base.bytes)));
        }
        fmt::print("  writes until {}, offset {}\n", time_text(span.last.end_ms), span.last.end_offset);
    }
    if (timeline.spans.empty()) fmt::print("  no complete snapshot\n");
    KEEL_TRY(const auto flushes, describe_flushes(catalog, timeline));
    for (const std::string& flush : flushes) fmt::print("  {}\n", flush);
    for (const auto& [name, defect] : timeline.defects) fmt::print("  {} {}\n", name.text(), defect.text);
    return {};
}

}  // namespace

void print_coverage(const Catalog& catalog) {
    const Coverage coverage{catalog};
    std::optional<UnixMs> gap;
    for (const TimeRange& range : coverage.ranges()) {
        if (gap) fmt::print("gap: {}\n", coverage.obstacle(*gap).value_or("no backup was connected"));
        fmt::print("restorable: {} to {}\n", time_text(range.first), time_text(range.last));
        gap = range.last + 1;
    }
    if (!gap) fmt::print("restorable: nothing\n");
    if (const auto obstacle = gap ? coverage.obstacle(*gap) : std::nullopt) fmt::print("gap: {}\n", *obstacle);
}

Status check_for_defects(const Catalog& catalog) {
    for (const auto& [number, timeline] : catalog.timelines()) {
        if (!timeline.defects.empty()) return Error{describe_defects(timeline)};
    }
    return {};
}

Status list_archive(Catalog& catalog) {
    for (const auto& [number, timeline] : catalog.timelines()) {
        KEEL_TRY(print_timeline(catalog, timeline));
    }
    KEEL_TRY(catalog.refresh());
    print_coverage(catalog);
    return check_for_defects(catalog);
}

Status report_status(const Options& options, const Catalog& catalog) {
    const Coverage coverage{catalog};
    if (!coverage.newest()) return Error{"nothing is restorable: " + coverage.explain(wall_ms())};
    const UnixMs newest = *coverage.newest();
    const auto shards = coverage.select(newest);
    const Header& last = shards.front()->span->last;
    const std::int64_t age_ms =
        std::abs(wall_ms() - last.local_ms + last.end_ms - newest);  // whatever the server's clock says
    fmt::print("oldest: {}\nnewest: {}\nage: {} s\n", time_text(coverage.ranges().front().first), time_text(newest),
               age_ms / 1000);
    if (shards.front()->slot_map.is_cluster())
        fmt::print("shards: {}\n", shards.size());
    else
        fmt::print("timeline: {}\noffset: {}\n", shards.front()->span->last_log.timeline, last.end_offset);
    if (age_ms <= options.max_age_ms) return {};
    return Error{"the newest restorable time is older than --max-age: " +
                 coverage.obstacle(newest + 1).value_or("check the log of 'keel-backup run'")};
}

}  // namespace keel::backup
