// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>

#include "protocol/base/words.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

namespace {

constexpr UnixMs kEndOfTime = std::numeric_limits<UnixMs>::max();
constexpr Bytes kLastFlush = "the state before the last flush";
// A cluster is flushed node by node. Flushes this close to the last one count as the same.
constexpr std::int64_t kClusterFlushMs = 60'000;

// `field` of the first base must not exceed `limit`.
const Base& newest_base(const Span& span, std::int64_t Header::*field, std::int64_t limit) {
    return *std::find_if(span.bases.rbegin(), span.bases.rend(),
                         [&](const Base& base) { return base.header.*field <= limit; });
}

std::optional<ShardPlan> plan_at_offset(const Timeline& timeline, std::int64_t offset) {
    for (const Span& span : timeline.spans) {
        if (span.has_offset(offset))
            return ShardPlan{newest_base(span, &Header::end_offset, offset), span.last_log.number, 0, offset};
    }
    return std::nullopt;
}

class RestorePlanner {
  public:
    RestorePlanner(Catalog& catalog, std::optional<std::int64_t> only_timeline)
        : catalog_(catalog), coverage_(catalog, only_timeline) {
        for (const auto& [number, timeline] : catalog.timelines()) {
            if (only_timeline.value_or(number) != number) continue;
            timelines_.insert(timelines_.begin(), &timeline);
            if (const auto& log = timeline.tail ? timeline.tail : timeline.head)
                is_cluster_ = !only_timeline && log->slots.is_cluster();
        }
    }

    Result<Plan> at_time(UnixMs time) const {
        Plan plan{"the state at " + time_text(time), {}};
        for (const Coverage::Window* const window : coverage_.select(time)) {
            const Span& span = *window->span;
            plan.shards.push_back(
                {newest_base(span, &Header::end_ms, time), span.last_log.number, time, {}, window->slot_map});
            plan.is_cluster = window->slot_map.is_cluster();
        }
        if (plan.shards.empty()) return refuse(time_text(time), coverage_.explain(time), time);
        std::ranges::sort(plan.shards, {},
                          [](const ShardPlan& shard) { return std::strtol(shard.slots.owned.c_str(), nullptr, 10); });
        return plan;
    }

    Result<Plan> at_offset(std::int64_t offset) const {
        const std::string what = fmt::format("offset {}", offset);
        if (is_cluster_)
            return Error{fmt::format("cannot restore {}: each shard has its own offsets; add --timeline", what)};
        std::vector<std::string> numbers;
        const Timeline* found = nullptr;
        for (const Timeline* const timeline : timelines_) {
            if (!may_have_offset(*timeline, offset)) continue;
            numbers.insert(numbers.begin(), std::to_string(timeline->number));
            found = timeline;
        }
        if (numbers.size() > 1)
            return Error{fmt::format("cannot restore {}: it occurs in timelines {}; add --timeline", what,
                                     joined(numbers, ", "))};
        if (found == nullptr)
            return refuse(what, "the archive does not have it", time_near(*timelines_.front(), offset));
        const auto shard = plan_at_offset(*found, offset);
        if (!shard) return refuse(what, describe_defects(*found), time_near(*found, offset));
        return Plan{fmt::format("the state at {} of timeline {}", what, found->number), {*shard}};
    }

    Result<Plan> newest() const {
        constexpr Bytes kWhat = "the newest state";
        if (is_cluster_) return newest_of_cluster(kWhat);
        const Timeline& timeline = *timelines_.front();
        const Span* const span = timeline.current_span();
        if (span == nullptr || timeline.has_lost_end()) return refuse(kWhat, describe_defects(timeline), kEndOfTime);
        KEEL_TRY(check_order(kWhat));
        const Header& last = span->last;
        return Plan{fmt::format("{}: {}, offset {} of timeline {}", kWhat,
                                time_text(std::max(last.end_ms, last.write_ms)), last.end_offset, timeline.number),
                    {*plan_at_offset(timeline, last.end_offset)}};
    }

    Result<Plan> before_flush(bool only_flushed) {
        KEEL_TRY(const std::vector<FoundFlush> flushes, find_last_flushes());
        const Flush& first = flushes.back().flush;
        KEEL_TRY(is_cluster_ ? check_no_later_flush(flushes.back()) : check_order(kLastFlush));
        client::Slots flushed;
        for (const FoundFlush& found : flushes) flushed |= owned_slots(found.slots);
        const bool is_partial = static_cast<std::int64_t>(flushed.count()) < flushes.back().slots.assigned;
        Plan plan;
        if (is_cluster_ &&
            (!only_flushed || is_partial)) {  // the archive must know that the other shards were not flushed
            KEEL_TRY(plan, at_time(first.time - 1));
            const std::size_t shards = plan.shards.size();
            if (only_flushed) plan = {};
            if (is_partial)
                plan.notes.push_back(fmt::format("only {} of {} shards were flushed", flushes.size(), shards));
        }
        plan.description = "the state before the " + first.text();
        if (const auto& earlier = flushes.back().earlier; earlier && first.time - earlier->time < 3'600'000)
            plan.notes.push_back(fmt::format("there was also a {}. For the state before that, use {}", earlier->text(),
                                             selector(*flushes.back().timeline, *earlier)));
        for (const FoundFlush& found : flushes) {
            auto shard = plan_at_offset(*found.timeline, found.flush.offset);
            if (!shard) return refuse(plan.description, describe_defects(*found.timeline), found.flush.time - 1);
            shard->flush = found.flush;
            if (found.flush.time > first.time) shard->definitions_end = first.time;
            if (!plan.is_cluster) plan.shards.push_back(*shard);
            // A shard keeps the writes up to its own flush, unless its slots may have changed in between.
            shard->slots = found.slots;
            if (!plan.is_cluster || !is_uninterrupted(found, first.time - 1)) continue;
            for (ShardPlan& planned : plan.shards) {
                if (planned.base.name.timeline == found.timeline->number && planned.slots == found.slots)
                    planned = *shard;
            }
        }
        return plan;
    }

  private:
    struct FoundFlush {
        const Timeline* timeline;
        Flush flush;
        SlotMap slots;
        std::optional<Flush> earlier;
    };

    std::string selector(const Timeline& timeline, const Flush& flush) const {
        if (is_cluster_) return "--at " + time_text(flush.time - 1);
        return fmt::format("--timeline {} --offset {}", timeline.number, flush.offset);
    }

    Error refuse_gap(const FoundFlush& found, const Timeline& later) const {
        return refuse(
            kLastFlush,
            fmt::format(
                "a flush could be in the gap before timeline {}. The last archived one is the {}, for which use {}",
                later.number, found.flush.text(), selector(*found.timeline, found.flush)),
            later.head.value_or(Header{}).begin_ms);
    }

    // The timeline with the highest number is the current one, unless two programs wrote to the archive.
    Status check_order(Bytes what) const {
        const std::optional<Header>& last = timelines_.front()->tail;
        for (const Timeline* const other : timelines_) {
            if (!last || !other->tail || other->tail->end_ms <= last->end_ms || other->tail->local_ms <= last->local_ms)
                continue;
            return refuse(what,
                          fmt::format("timeline {} ends after timeline {} (--timeline selects one)", other->number,
                                      timelines_.front()->number),
                          kEndOfTime);
        }
        return {};
    }

    // In a cluster: no shard has had a gap since this flush, or has an unusable end.
    Status check_no_later_flush(const FoundFlush& found) const {
        const auto shards = coverage_.select(found.flush.time - 1);
        for (const Timeline* const timeline : timelines_) {
            const auto& head = timeline->head;
            if (head && head->begin_ms >= found.flush.time && !head->slots.owned.empty())
                return refuse_gap(found, *timeline);
            const auto is_newer = [timeline](const Coverage::Window* shard) {
                return shard->span->last_log.timeline > timeline->number;
            };
            const auto is_same = [timeline](const Coverage::Window* shard) {
                return shard->span->last_log.timeline == timeline->number;
            };
            const bool is_obsolete = std::ranges::any_of(shards, is_newer) && std::ranges::none_of(shards, is_same);
            if (timeline->has_lost_end() && !is_obsolete)
                return refuse(kLastFlush, describe_defects(*timeline), kEndOfTime);
        }
        return {};
    }

    Error refuse(Bytes what, Bytes reason, UnixMs near) const {
        return Error{fmt::format("cannot restore {}: {}; {}", what, reason, coverage_.nearest_text(near))};
    }

    static bool may_have_offset(const Timeline& timeline, std::int64_t offset) {
        return (timeline.has_lost_start() || (timeline.head && timeline.head->begin_offset <= offset)) &&
               (timeline.has_lost_end() || (timeline.tail && offset <= timeline.tail->end_offset));
    }

    // For an offset outside the spans: a time in the same gap.
    static UnixMs time_near(const Timeline& timeline, std::int64_t offset) {
        for (const Span& span : timeline.spans) {
            if (offset <= span.last.end_offset) return span.times().first - 1;
        }
        return timeline.tail ? timeline.tail->end_ms : kEndOfTime;
    }

    bool is_uninterrupted(const FoundFlush& found, UnixMs since) const {
        return std::ranges::any_of(coverage_.select(since), [&](const Coverage::Window* window) {
            return window->span->last_log.timeline == found.timeline->number &&
                   window->times.contains(found.flush.time - 1);
        });
    }

    Result<Plan> newest_of_cluster(Bytes what) const {
        const UnixMs time = coverage_.newest().value_or(0);
        if (time == 0) return refuse(what, coverage_.explain(timelines_.front()->tail.value_or(Header{}).end_ms), time);
        if (const auto obstacle = coverage_.obstacle(time + 1)) return refuse(what, *obstacle, time);
        return at_time(time);
    }

    Result<std::optional<FoundFlush>> find_last_flush(const Timeline& timeline) {
        const Header* log = timeline.tail ? &*timeline.tail : nullptr;
        if (!timeline.has_lost_end() && (log == nullptr || log->flushes.empty())) {
            const std::int64_t number = log == nullptr ? 0 : log->previous_flush_log;
            if (number == 0 || (number < timeline.logs.first() && !timeline.has_lost_start())) return {std::nullopt};
            if (timeline.is_pruned(ObjectName::log(timeline.number, number))) return {std::nullopt};
            KEEL_TRY(log, catalog_.header(ObjectName::log(timeline.number, number)));
        }
        if (timeline.has_lost_end() || log == nullptr || log->flushes.empty())
            return refuse(kLastFlush, describe_defects(timeline), kEndOfTime);
        FoundFlush found{&timeline, log->flushes.back(), log->slots, {}};
        if (log->flushes.size() > 1) {
            found.earlier = log->flushes.end()[-2];
        } else if (timeline.logs.contains(log->previous_flush_log)) {
            KEEL_TRY(log, catalog_.header(ObjectName::log(timeline.number, log->previous_flush_log)));
            if (log != nullptr && !log->flushes.empty()) found.earlier = log->flushes.back();
        }
        return {found};
    }

    // One for each flushed shard, the latest first.
    Result<std::vector<FoundFlush>> find_last_flushes() {
        std::vector<FoundFlush> all;
        for (const Timeline* const timeline : timelines_) {
            if (is_cluster_ && timeline->has_lost_end()) continue;  // see check_no_later_flush()
            KEEL_TRY(const auto found, find_last_flush(*timeline));
            if (found) all.push_back(*found);
            if (!found || is_cluster_) continue;
            if (timeline != timelines_.front()) return refuse_gap(*found, *timelines_.front());
            return all;
        }
        const auto lost = std::ranges::find_if(timelines_, &Timeline::has_lost_end);
        if (all.empty() && lost != timelines_.end()) return refuse(kLastFlush, describe_defects(**lost), kEndOfTime);
        if (all.empty())
            return refuse(kLastFlush,
                          "the archive has no FLUSHALL or FLUSHDB (a renamed one counts only if 'run' had "
                          "--rename-command; otherwise 'history' finds it)",
                          kEndOfTime);
        std::ranges::sort(all, std::greater<>{}, [](const FoundFlush& found) { return found.flush.time; });
        std::vector<FoundFlush> last;
        client::Slots covered;
        for (const FoundFlush& found : all) {
            const client::Slots slots = owned_slots(found.slots);
            if (found.flush.time < all.front().flush.time - kClusterFlushMs || (slots & covered).any()) continue;
            covered |= slots;
            last.push_back(found);
        }
        return last;
    }

    Catalog& catalog_;
    Coverage coverage_;
    std::vector<const Timeline*> timelines_;  // newest first
    bool is_cluster_ = false;
};

}  // namespace

Result<Plan> plan_restore(Catalog& catalog, const Target& target, bool only_flushed) {
    if (catalog.timelines().empty()) return Error{"the archive is empty"};
    if (target.timeline && !catalog.timelines().contains(*target.timeline))
        return Error{fmt::format("the archive has no timeline {}; see 'keel-backup list'", *target.timeline)};
    RestorePlanner planner{catalog, target.timeline};
    if (target.time) return planner.at_time(*target.time);
    if (target.offset) return planner.at_offset(*target.offset);
    return target.before_flush ? planner.before_flush(only_flushed) : planner.newest();
}

}  // namespace keel::backup
