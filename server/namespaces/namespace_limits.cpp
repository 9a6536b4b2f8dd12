// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/namespace_limits.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "conf/settings/process.h"
#include "datatypes/keyspace/namespaces.h"
#include "datatypes/timeseries/rules/linked_keys.h"
#include "protocol/base/check.h"
#include "server/core/scheduler.h"
#include "server/namespaces/feed_growth.h"
#include "server/namespaces/namespace_levels.h"

namespace keel {

namespace {

Error refuse_in_namespace(Namespace& space, bool is_oversized) {
    KEEL_DCHECK(is_oversized || space.is_over_limit());  // invariant 1
    ++space.counters.refused;
    const std::string& name = space.settings().name;
    return Error{is_oversized ? fmt::format("OOM the request is larger than the maxmemory of namespace '{}'", name)
                              : fmt::format("OOM namespace '{}' is over its maxmemory", name)};
}

// It would evict the whole namespace, and then its own key.
bool exceeds_namespace(const Namespace& space, const Call& call) {
    return call.request_bytes > space.settings().max_bytes;
}

bool overfills_feed(const Keyspace& keyspace, const Namespace& space, const Footprint::Step& step,
                    const KeyPosition& key) {
    if (!space.settings().has_feed() || !space.is_over_limit()) return false;
    const FeedGrowth growth = feed_growth(keyspace, step, key);
    return growth == FeedGrowth::update || (growth == FeedGrowth::removal && is_far_over_limit(space));
}

// The namespaces above their limit that the compaction rules of the step's series write to.
std::vector<const Namespace*> full_destinations(const Database& db, const Footprint::Step& step) {
    std::vector<const Namespace*> full;
    for (const KeyPosition& key : step.keys) {
        for (const Bytes destination : timeseries::destination_keys(db, step.call->words[key.index])) {
            const Namespace& space = db.namespaces()->of(destination);
            if (space.is_over_limit()) full.push_back(&space);
        }
    }
    return full;
}

}  // namespace

NamespaceLimits::NamespaceLimits(const CoreServices& core, Evictor& server_evictor, Reclaimer& reclaimer,
                                 MakeCooling make_cooling)
    : Service(core.services, Order::namespaces),
      keyspace_(core.keyspace),
      namespaces_(*core.keyspace.namespaces()),
      server_evictor_(server_evictor),
      reclaimer_(reclaimer),
      executor_(core.executor),
      settings_(core.settings),
      clock_(core.clock) {
    std::vector<Evictor*> evictors;
    for (const auto& space : namespaces_.named()) {
        Limit& limit = *(all_[space.get()] = std::make_unique<Limit>(*space, server_evictor, clock_));
        limit.cooling = make_cooling(*space);
        if (space->has_candidate_index()) evictors.push_back(&limit.evictor);
        if (space->settings().max_bytes != 0) limited_.push_back(&limit);
    }
    server_evictor.set_namespace_evictors(std::move(evictors));
}

NamespaceLimits::~NamespaceLimits() {
    server_evictor_.set_namespace_evictors({});
    for (Limit* const limit : limited_) reclaimer_.wake_all(limit->limit);
}

bool NamespaceLimits::is_enforced() const { return !limited_.empty() && !settings_.process.import_mode; }

bool NamespaceLimits::can_cool(const Namespace& space) const {
    return has_tier() && all_.at(&space)->cooling->relief() == Relief::coming;
}

Relief NamespaceLimits::relief_of(const Limit& limit) const {
    if (!has_tier() || !limit.space.is_over_limit() || !reclaimer_.may_evict()) return Relief::none;
    return limit.cooling->must_evict() ? Relief::none : limit.cooling->relief();
}

Room NamespaceLimits::make_room(Limit& limit, bool is_oversized) {
    KEEL_DCHECK(limit.space.settings().max_bytes != 0);  // invariant 1
    KEEL_DCHECK(!settings_.process.import_mode);         // invariant 2
    if (is_oversized || relief_of(limit) == Relief::none) {
        const Room room = reclaimer_.make_room(limit.limit, is_oversized);
        if (room != Room::none || is_oversized) return room;
        // It can still have candidates: shared keys, unsaved rows, or keys with a TTL beside a store under noeviction.
        if (has_tier()) limit.cooling->note_failed_eviction();
    }
    return relief_of(limit) == Relief::coming ? Room::coming : Room::none;
}

// ---- Admission

bool NamespaceLimits::Limit::is_overrun() const {
    constexpr std::uint64_t kMinOverrunBytes = std::uint64_t{1} << 20;
    return overrun_from_bytes &&
           space.bytes() > *overrun_from_bytes + std::max(space.settings().max_bytes / 8, kMinOverrunBytes);
}

bool NamespaceLimits::admits_at_once(int db, const Call& call) const {
    if (!call.command->is(Flag::write) || limited_.empty()) return true;
    if (!uses_only_first_key(call)) return false;
    const Namespace& space = namespaces_.in(db).of(call.words[call.first_key_at]);
    space.candidates().prefetch_line(call.first_key_hash);  // for the insertion of a new key
    return space.settings().max_bytes == 0 || (!space.is_over_limit() && !exceeds_namespace(space, call));
}

void NamespaceLimits::each_growth(Footprint& footprint, absl::FunctionRef<bool(const Growth&)> visit) const {
    for (const Footprint::Step& step : footprint.steps()) {
        if (!has(step.flags, Flag::write | Flag::may_replicate) || !step.has_valid_keys || step.keys.empty()) continue;
        const Call& call = *step.call;
        const bool adds = has(step.flags, Flag::denyoom);
        const bool is_script = has(step.flags, Flag::runs_script);
        const Namespace& source = namespaces_.in(step.db).of(call.words[step.keys.front().index]);
        if (source.is_over_limit() && may_unshape(keyspace_, step) &&
            !visit({*all_.at(&source), is_far_over_limit(source), false}))
            return;
        for (const KeyPosition& key : step.keys) {
            const Namespace& space = namespaces_.in(step.written_db(key)).of(call.words[key.index]);
            if (overfills_feed(keyspace_, space, step, key)) {
                if (!visit({*all_.at(&space), true, false})) return;
                continue;
            }
            const bool is_written = has(key.use, Use::insert | Use::update);
            if (!is_written && (!adds || has(key.use, Use::ro | Use::erase))) continue;
            // RENAME, MOVE and SMOVE add nothing to the server, but can add to another namespace.
            const bool moves_in =
                &space != &source && (step.target_db != step.db || has(step.keys.front().use, Use::erase));
            if (space.settings().max_bytes == 0 || (!adds && !is_script && !moves_in)) continue;
            const bool is_oversized = adds && !is_script && step.keys.size() == 1 && exceeds_namespace(space, call);
            if (!is_oversized && !space.is_over_limit()) continue;
            Limit& limit = *all_.at(&space);
            const bool is_certain = adds || !is_script || (has(step.flags, Flag::may_replicate) && limit.is_overrun());
            if (!visit({limit, is_certain, is_oversized})) return;
        }
        if (!adds || call.command->spec().group != Group::timeseries) continue;
        for (const Namespace* const space : full_destinations(keyspace_.db(step.db), step)) {
            if (!visit({*all_.at(space), true, false})) return;
        }
    }
}

Result<Ran> NamespaceLimits::admit(Session& session, Footprint& footprint, bool may_wait) {
    if (!is_enforced() || !has(footprint.flags(), Flag::write | Flag::may_replicate)) return Ran::done;
    if (!footprint.runs() && !footprint.is_queued()) return Ran::done;
    KEEL_DCHECK(!session.is_obeyed);  // invariant 2
    Result<Ran> admitted = Ran::done;
    Limit* awaited = nullptr;
    each_growth(footprint, [&](const Growth& growth) {
        const Room room = make_room(growth.limit, growth.is_oversized);
        if (room == Room::none && growth.is_certain) {
            admitted = refuse_in_namespace(growth.limit.space, growth.is_oversized);
            return false;
        }
        if (room == Room::coming && may_wait) awaited = &growth.limit;
        return awaited == nullptr;
    });
    if (!admitted) return admitted;
    if (awaited == nullptr && has(footprint.flags(), Flag::runs_script)) awaited = evict_for_scripts(session);
    if (awaited == nullptr || !may_wait) return Ran::done;
    awaited->limit.wait(session.id);
    session.parked = Parked::room;
    return Ran::parked;
}

NamespaceLimits::Limit* NamespaceLimits::evict_for_scripts(const Session& session) {
    for (Limit* const limit : limited_) {
        if (limit->script_writers.contains(session.id) && make_room(*limit, false) == Room::coming) return limit;
    }
    return nullptr;
}

Status NamespaceLimits::admit_from_script(const Session& session, Footprint& footprint, bool may_refuse) {
    Status admitted;
    if (!is_enforced() || !reclaimer_.may_evict()) return admitted;
    KEEL_DCHECK(!session.is_obeyed);  // invariant 2
    each_growth(footprint, [&](const Growth& growth) {
        Namespace& space = growth.limit.space;
        const bool has_victims = !space.candidates().empty() || space.is_pending(Namespace::kCandidates);
        const Relief relief = relief_of(growth.limit);
        if (relief == Relief::coming || (relief == Relief::none && growth.limit.evictor.may_evict() && has_victims))
            growth.limit.script_writers.insert(session.id);
        else if (may_refuse)
            admitted = refuse_in_namespace(space, false);
        else if (!growth.limit.overrun_from_bytes)
            growth.limit.overrun_from_bytes = space.bytes();
        return static_cast<bool>(admitted);
    });
    return admitted;
}

// ---- Background

void NamespaceLimits::reset_counters() { namespaces_.reset_counters(); }

bool NamespaceLimits::work() {
    if (namespaces_.is_scanning()) namespaces_.scan(clock_, keyspace_.background_time.grant(slices::kKeyScanUs));
    if (!is_enforced()) return false;
    if (has_tier()) executor_.drain_effects();  // charges the values that the tier has moved
    std::optional<std::int64_t> end_us;
    for (std::size_t left = limited_.size(); left > 0; --left) {
        next_limited_ = (next_limited_ + 1) % limited_.size();
        if (!work_on(*limited_[next_limited_])) continue;
        if (!end_us) end_us = clock_.steady_us() + keyspace_.background_time.grant(slices::kNamespaceLimitsUs);
        if (clock_.steady_us() >= *end_us) break;  // the next call continues here
    }
    return end_us.has_value();
}

bool NamespaceLimits::work_on(Limit& limit) {
    if (limit.overrun_from_bytes && !limit.space.is_over_limit()) limit.overrun_from_bytes.reset();
    const bool has_cooled = has_tier() && limit.cooling->work();
    if (has_cooled) executor_.drain_effects();
    if (has_tier()) limit.cooling->check_progress(relief_of(limit) != Relief::none);
    const Relief relief = relief_of(limit);
    if (relief == Relief::none) {
        const bool has_evicted = reclaimer_.evict(limit.limit);
        const bool is_stuck = limit.space.is_over_limit() && !limit.limit.is_evicting();
        if (is_stuck && can_cool(limit.space) && make_room(limit, false) == Room::coming) return true;
        if (!limit.limit.is_evicting() && !limit.script_writers.empty()) limit.script_writers.clear();
        return has_cooled || has_evicted;
    }
    limit.limit.stop_evicting();
    if (relief == Relief::coming || !limit.limit.anyone_waits()) return has_cooled;
    reclaimer_.wake_all(limit.limit);  // admit() refuses them
    return true;
}

std::int64_t NamespaceLimits::next_work_us(std::int64_t now_us) const {
    std::int64_t next_us = namespaces_.is_scanning() ? now_us : kNeverUs;
    for (const Limit* const limit : limited_) next_us = std::min(next_us, limit->limit.next_work_us(now_us));
    if (!has_tier() || !is_enforced()) return next_us;
    for (const Limit* const limit : limited_)
        next_us = std::min(next_us, std::max(now_us, limit->cooling->next_work_us()));
    return next_us;
}

}  // namespace keel
