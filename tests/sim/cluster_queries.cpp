// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_queries.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <limits>
#include <utility>

namespace keel::sim {

ClusterQueries::Query::Query(ClusterMember& member, const keel::Cluster& settings, std::int64_t deadline)
    : coordinator(member),
      life(member.life()),
      deadline_us(deadline),
      state(*this, member.node(), settings, {.deadline_us = deadline}) {}

ClusterQueries::ClusterQueries(ClusterWorld& world, Dataset dataset)
    : world_(world), dataset_(std::move(dataset)), random_(~world.seed_) {
    for (const auto& member : world.members()) {
        for (const unsigned slot : dataset_.slots) {
            for (const Key key : dataset_.keys_in(*member, slot)) keys_[slot].insert(key);
        }
    }
}

void ClusterQueries::step() {
    constexpr std::size_t kMaxQueries = 40;
    if (!has_faults_ || (queries_.size() < kMaxQueries && one_in(4))) start_query();
    for (const auto& member : world_.members()) {
        if (!member->runs()) continue;
        departures_of(*member).observe(member->node().nodes(), member->clock().steady_us());
        if (world_.plan().migration) note_stranded_keys(*member);
    }
    for (auto at = queries_.begin(); at != queries_.end();) at = advance(*at) ? queries_.erase(at) : std::next(at);
}

// ---- Coordinators

void ClusterQueries::start_query() {
    ClusterMember& member = *world_.members()[random_.below(world_.members().size())];
    if (!member.runs()) return;
    const std::int64_t now = member.clock().steady_us();
    const std::int64_t timeout_us = one_in(2) ? 2 * kSecondUs : world_.settings.fanout_timeout_ms * std::int64_t{1000};
    Query& query = queries_.emplace_back(member, world_.settings, now + timeout_us);
    query.number = ++world_.figures_.queries;
    query.is_reliable = one_in(2);
    query.should_succeed = query.is_reliable && !has_faults_;
    expected_successes_ += query.should_succeed ? 1 : 0;
    query.state.start(now);
}

bool ClusterQueries::advance(Query& query) {
    const ClusterMember& member = query.coordinator;
    if (!member.is_alive() || member.life() != query.life) return true;
    for (auto at = query.calls.begin(); at != query.calls.end();) {
        const CallId id = at->first;
        deliver(query, id);
        at = query.calls.upper_bound(id);
    }
    if (!member.runs()) return false;
    const std::int64_t now = member.clock().steady_us();
    if (now >= query.next_tick_us) query.state.tick(now);
    query.next_tick_us = query.state.next_tick_us(now);
    if (query.state.has_ended())
        check_result(query);
    else if (now >= query.deadline_us)
        world_.fail(fmt::format("query {} runs after its deadline", query.number));
    return query.state.has_ended();
}

// ---- Links

void ClusterQueries::transmit(const Query& query, Call& call, Call::Phase phase) {
    const std::uint64_t max_delay_us = !query.is_reliable && one_in(6) ? 5'000'000 : 20'000;
    call.phase = phase;
    call.arrives_us = world_.now_us() + (one_in(3) ? 0 : static_cast<std::int64_t>(random_.below(max_delay_us)));
    if (query.is_reliable) return;
    if (one_in(30)) call.message.clear();
    if (one_in(200)) call.arrives_us = std::numeric_limits<std::int64_t>::max();
}

void ClusterQueries::deliver(Query& query, CallId id) {
    Call& call = query.calls.at(id);
    if (call.phase == Call::Phase::queued) transmit(query, call, Call::Phase::request);
    if (call.phase == Call::Phase::received || world_.now_us() < call.arrives_us) return;
    ClusterMember* const shard = world_.find(call.node);
    const bool is_alive = shard != nullptr;
    if (is_alive && !query.coordinator.is_connected_to(*shard)) return;
    if (call.phase == Call::Phase::request) {
        if (is_alive && !shard->runs()) return;
        if (is_alive && !call.message.empty())
            answer(query, *shard, call);
        else
            call.message.clear();
        return transmit(query, call, Call::Phase::reply);
    }
    if (!query.coordinator.runs()) return;
    call.phase = Call::Phase::received;
    const std::int64_t now = query.coordinator.clock().steady_us();
    if (call.message.empty()) return query.state.on_failure(id, "IOERR Connection lost", now);
    const cluster::Coverage coverage = cluster::Coverage::decode(call.message).value();
    query.state.on_reply(id, coverage, coverage.selected_slots().empty() ? "TRYAGAIN No slot is served" : "", now);
}

// ---- Shards

void ClusterQueries::note_departure(const ClusterMember& member, unsigned slot) {
    departures_of(member).note(slot, member.clock().steady_us());
}

cluster::Coverage ClusterQueries::cover(ClusterMember& shard, const cluster::Assignment& assignment) {
    const cluster::SlotSet unavailable = shard.is_primary() ? dataset_.unavailable_slots(shard) : cluster::all_slots();
    cluster::Coverage coverage = cluster::cover(assignment, shard.node(), world_.settings, unavailable,
                                                departures_of(shard), shard.clock().steady_us());
    if (world_.plan().lacks(Rule::departures)) coverage.stable_us = std::numeric_limits<std::int64_t>::max();
    if (world_.plan().lacks(Rule::migration_target)) {
        coverage.slots = coverage.selected_slots();
        coverage.migrations.clear();
    }
    if (world_.plan().lacks(Rule::reported_slots)) coverage.slots = assignment.slots;
    return coverage;
}

void ClusterQueries::answer(const Query& query, ClusterMember& shard, Call& call) {
    cluster::Assignment assignment = cluster::Assignment::decode(call.message).value();
    if (world_.plan().lacks(Rule::excluded_keys)) assignment.excluded_keys.clear();
    cluster::Coverage coverage = cover(shard, assignment);
    const cluster::SlotSet selected =
        world_.plan().lacks(Rule::assigned_slots) ? shard.self().slots : coverage.selected_slots();
    for (const unsigned slot : dataset_.slots) {
        if (!selected.test(slot)) continue;
        for (const Key key : dataset_.keys_in(shard, slot)) {
            const std::string name = std::to_string(key);
            if (!std::ranges::binary_search(assignment.excluded_keys, name)) call.keys.push_back(key);
            for (cluster::Referral& migration : coverage.migrations) {
                if (migration.slots.test(slot)) migration.keys.push_back(name);
            }
        }
    }
    for (cluster::Referral& migration : coverage.migrations) std::ranges::sort(migration.keys);
    call.message = coverage.encode();
    if (!world_.tracing_) return;
    world_.trace(fmt::format("query {} of {}: {} answers{} for {} of {} slots with the keys {}", query.number,
                             query.coordinator.number, shard.number, assignment.source.empty() ? "" : " as a target",
                             selected.count(), assignment.slots.count(), call.keys));
}

// ---- Checks

// What GET finds on this node and after its ASK. Nothing: GET returns no nil, because it fails or gets MOVED.
std::optional<std::vector<ClusterQueries::Key>> ClusterQueries::readable_keys(ClusterMember& member,
                                                                              unsigned slot) const {
    if (!member.self().slots.test(slot) || !member.node().is_up() || !member.is_primary()) return std::nullopt;
    std::vector<Key> keys = dataset_.keys_in(member, slot);
    const cluster::Node* const next = member.node().nodes().leaves_to(slot);
    if (next == nullptr) return keys;
    ClusterMember* const target = world_.find(next->id);
    if (target == nullptr || !target->is_primary()) return std::nullopt;
    if (target->node().nodes().arrives_from(slot) == nullptr) return std::nullopt;
    for (const Key key : dataset_.keys_in(*target, slot)) keys.push_back(key);
    return keys;
}

void ClusterQueries::note_stranded_keys(ClusterMember& member) {
    for (const auto& [slot, keys] : keys_) {
        const auto readable = readable_keys(member, slot);
        if (!readable) continue;
        for (const Key key : keys) {
            if (std::ranges::count(*readable, key) != 0) continue;
            if (!has_faults_) return world_.fail(fmt::format("key {} is stranded without a fault", key));
            for (Query& query : queries_) query.stranded.insert(key);
        }
    }
}

void ClusterQueries::check_result(const Query& query) {
    const auto fail = [&](const std::string& what) { world_.fail(fmt::format("query {} {}", query.number, what)); };
    if (query.calls.size() != query.state.parts().size()) return fail("keeps other replies than its parts");
    if (!query.state.status())
        return world_.trace(fmt::format("query {} fails: {}", query.number, query.state.status().error().text()));
    ++world_.figures_.answered_queries;
    world_.figures_.queries_with_stranded_keys += query.stranded.empty() ? 0U : 1U;
    successes_ += query.should_succeed ? 1 : 0;
    std::set<Key> returned;
    for (const cluster::Fanout::Part& part : query.state.parts()) {
        for (const Key key : query.calls.at(part.call).keys) {
            if (!returned.insert(key).second) return fail(fmt::format("returns key {} twice", key));
        }
    }
    for (const auto& [slot, keys] : keys_) {
        for (const Key key : keys) {
            if (!returned.contains(key) && !query.stranded.contains(key))
                return fail(fmt::format("misses key {} in slot {}", key, slot));
        }
    }
}

void ClusterQueries::check_success_rate() {
    if (world_.error().empty() && 10 * successes_ <= 9 * expected_successes_)
        world_.fail(fmt::format("only {} of {} queries succeed without faults", successes_, expected_successes_));
}

}  // namespace keel::sim
