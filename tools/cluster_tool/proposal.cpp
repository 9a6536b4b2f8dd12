// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/proposal.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <map>

#include "protocol/base/words.h"
#include "tools/cluster_tool/hot_keys.h"
#include "tools/cluster_tool/outliers.h"
#include "tools/cluster_tool/preflight.h"

namespace keel::cluster_tool {

namespace {

constexpr double kMinSampledRequests = 2000;
constexpr double kFewKeys = 1000;
constexpr double kFewBytes = 16 << 20;
constexpr std::size_t kMaxNamedObstacles = 5;

Result<std::map<std::string, double>> resolve_weights(const Cluster& cluster, const Options& options) {
    std::map<std::string, double> weights;
    for (const auto& [name, weight] : options.weights) {
        KEEL_TRY(const std::string id, cluster.identify(name));
        const Member* const member = cluster.find(id);
        if (member == nullptr) return Error{fmt::format("--weight: node {} is not in the cluster", name)};
        // A primary that was emptied has become a replica.
        if (member->is_replica && weight > 0) return Error{fmt::format("--weight: node {} is a replica", name)};
        weights[id] = weight;
    }
    return weights;
}

Result<std::vector<PlanNode>> plan_nodes(const Cluster& cluster, const Options& options, const Scope& scope) {
    KEEL_TRY(const auto weights, resolve_weights(cluster, options));
    std::vector<PlanNode> nodes;
    for (const Member& member : cluster.members()) {
        if (member.is_replica || !member.is_reachable()) continue;
        PlanNode& node = nodes.emplace_back(PlanNode{member.id, member.slots});
        if (weights.contains(node.id)) node.weight = weights.at(node.id);
        if (scope.drained.contains(node.id)) node.weight = 0;
        node.may_give = scope.drained.empty() && node.id != scope.only_target;
        node.may_receive = scope.only_target.empty() || node.id == scope.only_target;
    }
    if (!scope.only_target.empty() && cluster.find(scope.only_target) == nullptr)
        nodes.push_back({scope.only_target, {}});
    if (std::none_of(nodes.begin(), nodes.end(),
                     [](const PlanNode& node) { return node.may_receive && node.weight > 0; }))
        return Error{"no primary is left to take the slots"};
    return nodes;
}

Result<Load> measure_cpu(const Cluster& cluster, double seconds) {
    KEEL_TRY(const Load first, measure_slots(cluster, seconds / 2));
    KEEL_TRY(Load load, measure_slots(cluster, seconds / 2));
    const auto cpu_times = [](const Load& half) {
        std::vector<double> times(client::kSlots);
        for (unsigned slot = 0; slot < client::kSlots; ++slot) times[slot] = half.slots[slot].cpu_us_per_s;
        return times;
    };
    const std::vector<double> means = mean_without_spikes(cpu_times(first), cpu_times(load));
    for (unsigned slot = 0; slot < client::kSlots; ++slot) load.slots[slot].cpu_us_per_s = means[slot];
    // Without errors, both halves have all reachable members.
    for (auto& [id, node] : load.nodes)
        node.requests_per_s = (node.requests_per_s + first.nodes.at(id).requests_per_s) / 2;
    return load;
}

// Sets the metric and the load.
Status measure(const Cluster& cluster, const Options& options, const Scope& scope, Proposal& proposal) {
    proposal.metric = options.metric.value_or(Metric::memory);
    KEEL_TRY(proposal.load, measure_slots(cluster, 0));
    if (!options.metric && !scope.is_restricted() && proposal.load.has_cpu) proposal.metric = Metric::cpu;
    if (is_rate(proposal.metric)) {
        if (!(proposal.metric == Metric::cpu ? proposal.load.has_cpu : proposal.load.has_network))
            return Error{fmt::format("--by {} needs 'cluster-slot-stats-enabled yes' on all primaries",
                                     metric_name(proposal.metric))};
        const auto measure_rate = proposal.metric == Metric::cpu ? measure_cpu : measure_slots;
        KEEL_TRY(proposal.load, measure_rate(cluster, options.sample_s));
    }
    // If --watch changed the metric with the traffic, it would move slots back and forth every day.
    if (options.watch && is_rate(proposal.metric)) return {};
    const Load& load = proposal.load;
    if (!options.metric) {
        if (is_rate(proposal.metric) && !is_busy(proposal, options.sample_s)) proposal.metric = Metric::memory;
        if (!is_rate(proposal.metric) && load.sum(Metric::keys) < kFewKeys && load.sum(Metric::memory) < kFewBytes)
            proposal.metric = Metric::slots;
    }
    if (load.sum(proposal.metric) > 0) return {};
    if (is_rate(proposal.metric))
        return Error{fmt::format("no slot had a request within {} s: use --by memory", options.sample_s)};
    proposal.metric = Metric::slots;
    return {};
}

std::string percent_of_share(double load, double share) {
    return share > 0 ? fmt::format("{:.0f}%", 100 * load / share) : "-";
}

const Member* owner_of(const Cluster& cluster, unsigned slot) {
    for (const Member& member : cluster.members()) {
        if (member.slots[slot] && member.is_reachable()) return &member;
    }
    return nullptr;
}

Json report_obstacle(const Cluster& cluster, const Proposal& proposal, unsigned slot, double seconds, Report& report) {
    const double fraction = proposal.input.slot_load[slot] / proposal.load.sum(proposal.metric);
    Json json;
    json.count("slot", slot).number("fraction_of_cluster", fraction);
    std::string line = fmt::format("Slot {} has {:.1f}% of the cluster's load", slot, 100 * fraction);
    const Member* const owner = owner_of(cluster, slot);
    const auto key = owner != nullptr ? dominant_key(*owner->peer, slot, proposal.metric, seconds) : std::nullopt;
    if (key) {
        json.text("key", key->name).number("fraction_of_slot", key->fraction);
        line += fmt::format(", and {:.0f}% of that is the {} key {}. Moving it does not help: split the key.",
                            100 * key->fraction, is_rate(proposal.metric) ? "hot" : "big", quoted(key->name));
    } else {
        line += ", and a slot cannot be split. Check its keys and hash tags.";
    }
    report.lines.push_back(line);
    return json;
}

}  // namespace

Result<Load> measure_slots(const Cluster& cluster, double seconds) {
    KEEL_TRY(Load load, measure_load(cluster, seconds));
    if (!load.errors.empty()) return Error{"cannot measure the load: " + load.errors.front()};
    return load;
}

bool is_busy(const Proposal& proposal, double sample_s) {
    return std::any_of(proposal.input.nodes.begin(), proposal.input.nodes.end(), [&](const PlanNode& node) {
        const auto found = proposal.load.nodes.find(node.id);
        return found != proposal.load.nodes.end() && found->second.requests_per_s * sample_s >= kMinSampledRequests;
    });
}

Result<Proposal> propose(Cluster& cluster, const Options& options, const Scope& scope) {
    KEEL_TRY(wait_until_settled(cluster));
    Proposal proposal;
    PlanInput& input = proposal.input;
    KEEL_TRY(input.nodes, plan_nodes(cluster, options, scope));
    KEEL_TRY(measure(cluster, options, scope, proposal));
    input.tolerance = options.tolerance;
    for (unsigned slot = 0; slot < client::kSlots; ++slot) {
        input.slot_load[slot] = proposal.load.slots[slot].of(proposal.metric);
        input.slot_bytes[slot] = proposal.load.slots[slot].bytes;
    }
    proposal.plan = make_plan(input);
    return proposal;
}

void report_nodes(const Cluster& cluster, const Proposal& proposal, Report& report) {
    const Plan& plan = proposal.plan;
    std::vector<Row> rows{{"PRIMARY", "WEIGHT", "LOAD BY " + upper(metric_name(proposal.metric)), "OF ITS SHARE"}};
    if (!plan.moves.empty()) rows[0].emplace_back("AFTER THE MOVES");
    std::vector<Json> objects;
    for (std::size_t i = 0; i < proposal.input.nodes.size(); ++i) {
        const PlanNode& node = proposal.input.nodes[i];
        rows.push_back({cluster.name_of(node.id), fmt::format("{}", node.weight),
                        load_text(proposal.metric, plan.load_before[i]),
                        percent_of_share(plan.load_before[i], plan.share[i])});
        if (!plan.moves.empty()) rows.back().push_back(percent_of_share(plan.load_after[i], plan.share[i]));
        Json& json = objects.emplace_back();
        json.text("id", node.id).text("address", cluster.name_of(node.id)).number("weight", node.weight);
        json.number("share", plan.share[i])
            .number("load", plan.load_before[i])
            .number("load_after", plan.load_after[i]);
    }
    report.add_table(rows);
    report.json.text("metric", metric_name(proposal.metric)).objects("nodes", objects);
    std::vector<std::string> notes;
    if (proposal.metric == Metric::memory && !proposal.load.has_bytes) notes.emplace_back(kRoughSizesNote);
    report.add_messages("notes", "Note: ", notes);
}

void MoveList::add(const Cluster& cluster, const std::vector<Move>& moves, const Load& load) {
    for (const Move& move : moves) {
        const double keys = load.sum(Metric::keys, move.slots);
        const double bytes = std::round(load.sum(Metric::memory, move.slots));
        rows_.push_back({cluster.name_of(move.source), cluster.name_of(move.target), std::to_string(move.slots.count()),
                         load_text(Metric::keys, keys), bytes_text(bytes), client::short_ranges_text(move.slots)});
        Json& json = objects_.emplace_back();
        json.text("source", move.source).text("target", move.target).text("ranges", client::ranges_text(move.slots));
        json.count("slots", move.slots.count()).number("keys", keys).number("bytes", bytes);
        slots_ += move.slots.count();
        keys_ += keys;
        bytes_ += bytes;
    }
}

void MoveList::write(Bytes verb, Report& report) const {
    report.add_table(rows_);
    report.json.objects("moves", objects_);
    if (empty()) return;
    report.lines.push_back(fmt::format("{} {} with {} and about {} of data.", verb, counted(slots_, "slot"),
                                       counted(static_cast<std::size_t>(keys_), "key"), bytes_text(bytes_)));
}

void report_verdict(const Cluster& cluster, const Proposal& proposal, const Options& options, Report& report) {
    const Plan& plan = proposal.plan;
    const Bytes verb = !plan.is_balanced ? "cannot be" : plan.moves.empty() ? "is" : "would be";
    report.lines.push_back(fmt::format("The cluster {} balanced by {} within {:g}%.", verb,
                                       metric_name(proposal.metric), 100 * options.tolerance));
    std::vector<Json> obstacles;
    for (std::size_t i = 0; i < std::min(plan.obstacles.size(), kMaxNamedObstacles); ++i)
        obstacles.push_back(
            report_obstacle(cluster, proposal, plan.obstacles[i], std::min(options.sample_s, 2.0), report));
    report.json.boolean("balanced", plan.is_balanced).objects("obstacles", obstacles);
    if (!plan.is_balanced) report.status = ExitStatus::needs_attention;
}

}  // namespace keel::cluster_tool
