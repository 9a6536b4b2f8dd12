// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/planner.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <numeric>
#include <tuple>

namespace keel::cluster_tool {

namespace {

constexpr double kSlack = 0.25;         // the part of the tolerance that the plan itself may use up
constexpr double kEmptySlotBytes = 64;  // so that of two runs with the same data, the shorter one is cheaper
constexpr double kCheaperRun = 0.8;     // a run that splits a node's range must cost at most this fraction

double sum_of(const std::vector<double>& values) { return std::accumulate(values.begin(), values.end(), 0.0); }

std::vector<std::size_t> owners_of(const PlanInput& input) {
    std::vector<std::size_t> owners(client::kSlots);
    for (std::size_t node = 0; node < input.nodes.size(); ++node) {
        for (const unsigned slot : client::slots_in(input.nodes[node].slots)) owners[slot] = node;
    }
    return owners;
}

std::vector<double> node_loads(const PlanInput& input, const std::vector<std::size_t>& owners) {
    std::vector<double> loads(input.nodes.size());
    for (unsigned slot = 0; slot < client::kSlots; ++slot) loads[owners[slot]] += input.slot_load[slot];
    return loads;
}

// Computes the new owner of each slot.
class Assignment {
  public:
    Assignment(const PlanInput& input, std::vector<std::size_t> owners)
        : input_(input), owners_(std::move(owners)), total_(sum_of(input.slot_load)) {
        const std::vector<double> loads = node_loads(input, owners_);
        for (std::size_t i = 0; i < loads.size(); ++i) {
            const PlanNode& node = input.nodes[i];
            const bool may_give = node.may_give || node.weight == 0;
            bins_.push_back(
                {node.weight, loads[i], may_give ? 0 : loads[i], may_give, node.may_receive && node.weight > 0});
        }
        const double mean_share = total_ / static_cast<double>(bins_.size());
        heavy_load_ = std::max(slack() * mean_share, 4 * total_ / client::kSlots);
    }

    std::vector<std::size_t> compute() && {
        const std::vector<unsigned> heavy = heavy_slots();
        update_level();
        for (const unsigned slot : heavy) place_heavy(slot);
        for (Bin& bin : bins_) freeze_if_dominated(bin);
        update_level();
        for (Bin& bin : bins_) bin.goal = goal_at(bin, level_);
        for (const unsigned slot : heavy) move_if_surplus(slot);
        even_out_light();
        return std::move(owners_);
    }

  private:
    struct Bin {
        double weight;
        double load;
        double fixed;  // the part of the load that stays: placed heavy slots, or all of it unless may_give
        bool may_give;
        bool may_receive;
        double goal = 0;
    };

    [[nodiscard]] double slack() const { return kSlack * input_.tolerance; }
    [[nodiscard]] double load_of(unsigned slot) const { return input_.slot_load[slot]; }

    [[nodiscard]] std::vector<unsigned> heavy_slots() const {
        std::vector<unsigned> heavy;
        for (unsigned slot = 0; slot < client::kSlots; ++slot) {
            if (load_of(slot) > heavy_load_) heavy.push_back(slot);
        }
        std::stable_sort(heavy.begin(), heavy.end(),
                         [this](unsigned a, unsigned b) { return load_of(a) > load_of(b); });
        return heavy;
    }

    [[nodiscard]] static double goal_at(const Bin& bin, double level) {
        const double wanted = std::max(bin.fixed, level * bin.weight);
        return bin.may_receive ? wanted : std::min(wanted, bin.load);
    }

    // The level is the load per unit of weight at which the goals add up to the total. A node with more fixed load than
    // its share lowers it for the others.
    void update_level() {
        double low = 0;
        double high = 0;
        for (const Bin& bin : bins_) high = bin.weight > 0 ? std::max(high, total_ / bin.weight) : high;
        for (int step = 0; step < 80; ++step) {
            level_ = (low + high) / 2;
            double sum = 0;
            for (const Bin& bin : bins_) sum += goal_at(bin, level_);
            (sum < total_ ? low : high) = level_;
        }
    }

    [[nodiscard]] bool fits(const Bin& bin, double load) const {
        return bin.fixed + load <= level_ * bin.weight * (1 + slack());
    }

    [[nodiscard]] std::size_t choose_node(unsigned slot) const {
        const double load = load_of(slot);
        const Bin& owner = bins_[owners_[slot]];
        if (fits(owner, load)) return owners_[slot];
        // Of the nodes where it fits, the one that has to give up least for it. If there is none, the least overloaded.
        const auto overload = [load](const Bin& bin) { return (bin.fixed + load) / bin.weight; };
        const auto rank = [&](const Bin& bin) {
            return std::pair{fits(bin, load) ? 0 : overload(bin), bin.load - level_ * bin.weight};
        };
        const Bin* best = nullptr;
        for (const Bin& bin : bins_) {
            if (bin.may_receive && (best == nullptr || rank(bin) < rank(*best))) best = &bin;
        }
        KEEL_CHECK(best != nullptr);
        const bool stays = owner.weight > 0 && overload(owner) <= overload(*best) * (1 + slack());
        return stays ? owners_[slot] : static_cast<std::size_t>(best - bins_.data());
    }

    void place_heavy(unsigned slot) {
        if (!bins_[owners_[slot]].may_give) return;
        assign(slot, choose_node(slot));
        Bin& bin = bins_[owners_[slot]];
        bin.fixed += load_of(slot);
        if (bin.fixed <= level_ * bin.weight) return;
        freeze_if_dominated(bin);
        update_level();
    }

    // If heavy slots overload a node, moving its small remainder away would cost much and gain little.
    void freeze_if_dominated(Bin& bin) const {
        const double margin = 1 + input_.tolerance;
        if (bin.fixed <= level_ * bin.weight * margin || bin.load > bin.fixed * margin) return;
        bin.may_give = false;
        bin.fixed = bin.load;
    }

    // One heavy slot replaces a long run of light ones.
    void move_if_surplus(unsigned slot) {
        const Bin& owner = bins_[owners_[slot]];
        const std::size_t target = neediest_node();
        const Bin& receiver = bins_[target];
        if (owner.may_give && load_of(slot) <= std::min(owner.load - owner.goal, receiver.goal - receiver.load))
            assign(slot, target);
    }

    [[nodiscard]] std::size_t neediest_node() const {
        const auto need = [](const Bin& bin) { return std::tuple{bin.may_receive, bin.goal - bin.load, -bin.load}; };
        const auto less = [&need](const Bin& a, const Bin& b) { return need(a) < need(b); };
        return static_cast<std::size_t>(std::max_element(bins_.begin(), bins_.end(), less) - bins_.begin());
    }

    // Each node passes its rounding error on to the next, so that the errors do not add up on the last one.
    void even_out_light() {
        std::vector<std::vector<unsigned>> light(bins_.size());
        for (unsigned slot = client::kSlots; slot-- > 0;) {
            if (load_of(slot) <= heavy_load_) light[owners_[slot]].push_back(slot);
        }
        std::vector<unsigned> pool;
        std::vector<std::size_t> receivers;
        double error = 0;
        for (std::size_t node = 0; node < bins_.size(); ++node) {
            const Bin& bin = bins_[node];
            if (bin.weight == 0) {
                pool.insert(pool.end(), light[node].rbegin(), light[node].rend());
            } else if (bin.may_receive && bin.load < bin.goal - negligible()) {
                receivers.push_back(node);
            } else if (bin.may_give && bin.load > bin.goal + negligible()) {
                error += bin.load - bin.goal;
                const std::vector<unsigned> run = cheapest_run(light[node], error);
                for (const unsigned slot : run) error -= load_of(slot);
                pool.insert(pool.end(), run.rbegin(), run.rend());
            }
        }
        if (receivers.empty()) receivers.push_back(neediest_node());
        auto next = pool.begin();
        for (const std::size_t node : receivers) {
            error += bins_[node].load - bins_[node].goal;
            for (; next != pool.end() && (node == receivers.back() || error + load_of(*next) / 2 <= 0); ++next) {
                error += load_of(*next);
                assign(*next, node);
            }
        }
    }

    // The run within `slots` that has about the load `wanted`, and the least data.
    [[nodiscard]] std::vector<unsigned> cheapest_run(const std::vector<unsigned>& slots, double wanted) const {
        const auto cost_of = [this](unsigned slot) { return input_.slot_bytes[slot] + kEmptySlotBytes; };
        auto best = std::pair{slots.begin(), slots.begin()};
        double max_cost = std::numeric_limits<double>::infinity();
        double load = 0;
        double cost = 0;
        for (auto begin = slots.begin(), end = begin; begin != slots.end(); ++begin) {
            for (; end != slots.end() && load < wanted - negligible() && load + load_of(*end) / 2 <= wanted; ++end) {
                load += load_of(*end);
                cost += cost_of(*end);
            }
            const bool is_first = begin == slots.begin();
            if (!is_first && end == slots.end() && load < wanted - negligible()) break;
            if (cost < max_cost) {
                best = {begin, end};
                max_cost = is_first ? cost * kCheaperRun : cost;
            }
            if (begin == end) break;
            load -= load_of(*begin);
            cost -= cost_of(*begin);
        }
        return {best.first, best.second};
    }

    // More than the error of floating-point sums.
    [[nodiscard]] double negligible() const { return total_ * 1e-10; }

    void assign(unsigned slot, std::size_t node) {
        bins_[owners_[slot]].load -= load_of(slot);
        bins_[node].load += load_of(slot);
        owners_[slot] = node;
    }

    const PlanInput& input_;
    std::vector<std::size_t> owners_;
    std::vector<Bin> bins_;
    double total_;
    double heavy_load_ = 0;
    double level_ = 0;
};

// Each node's load divided by its share. Nodes without a share are left out.
std::vector<double> sorted_ratios(const std::vector<double>& loads, const std::vector<double>& shares) {
    std::vector<double> ratios;
    for (std::size_t i = 0; i < loads.size(); ++i) {
        if (shares[i] > 0) ratios.push_back(loads[i] / shares[i]);
    }
    std::sort(ratios.begin(), ratios.end());
    return ratios;
}

bool is_within(const std::vector<double>& ratios, double tolerance) {
    return ratios.empty() || (ratios.front() >= 1 - tolerance && ratios.back() <= 1 + tolerance);
}

// The ratios are compared in sorted order, because a plan that only shifts the overload to another node gains nothing.
bool is_worthwhile(const Plan& plan, double tolerance) {
    const std::vector<double> before = sorted_ratios(plan.load_before, plan.share);
    const std::vector<double> after = sorted_ratios(plan.load_after, plan.share);
    if (is_within(before, tolerance)) return false;
    if (is_within(after, tolerance)) return true;
    bool differs = false;
    double gain = 0;
    for (std::size_t i = 0; i < before.size(); ++i) {
        differs = differs || std::abs(before[i] - after[i]) > tolerance * std::max(before[i], after[i]);
        gain += (before[i] - 1) * (before[i] - 1) - (after[i] - 1) * (after[i] - 1);
    }
    return differs && gain > 0;
}

std::vector<unsigned> find_obstacles(const PlanInput& input, const Plan& plan, const std::vector<std::size_t>& owners) {
    const double max_load = *std::max_element(plan.share.begin(), plan.share.end()) * (1 + input.tolerance);
    const auto rank = [&](unsigned slot) {
        const std::size_t node = owners[slot];
        return std::pair{plan.load_after[node] / plan.share[node], input.slot_load[slot]};
    };
    std::vector<unsigned> obstacles;
    unsigned heaviest = 0;
    for (unsigned slot = 0; slot < client::kSlots; ++slot) {
        if (input.slot_load[slot] > max_load) obstacles.push_back(slot);
        if (rank(slot) > rank(heaviest)) heaviest = slot;
    }
    if (obstacles.empty()) obstacles.push_back(heaviest);
    return obstacles;
}

// Undoes the moves between two nodes that are both close to their goals already.
void drop_minor_moves(const PlanInput& input, const std::vector<std::size_t>& before, std::vector<std::size_t>& after) {
    const std::vector<double> loads = node_loads(input, before);
    const std::vector<double> goals = node_loads(input, after);
    const auto is_close = [&](std::size_t node) {
        return std::abs(loads[node] - goals[node]) < kSlack * input.tolerance * goals[node];
    };
    for (unsigned slot = 0; slot < client::kSlots; ++slot) {
        if (is_close(before[slot]) && is_close(after[slot])) after[slot] = before[slot];
    }
}

std::vector<Move> moves_between(const PlanInput& input, const std::vector<std::size_t>& before,
                                const std::vector<std::size_t>& after) {
    std::map<std::pair<std::size_t, std::size_t>, client::Slots> by_pair;
    for (unsigned slot = 0; slot < client::kSlots; ++slot) {
        if (before[slot] != after[slot]) by_pair[{before[slot], after[slot]}].set(slot);
    }
    std::vector<Move> moves;
    moves.reserve(by_pair.size());
    for (const auto& [pair, slots] : by_pair)
        moves.push_back({input.nodes[pair.first].id, input.nodes[pair.second].id, slots});
    return moves;
}

}  // namespace

Plan make_plan(const PlanInput& input) {
    const std::vector<std::size_t> before = owners_of(input);
    std::vector<std::size_t> after = Assignment{input, before}.compute();
    drop_minor_moves(input, before, after);

    Plan plan;
    double weights = 0;
    bool drains = false;
    for (const PlanNode& node : input.nodes) {
        weights += node.weight;
        drains = drains || (node.weight == 0 && node.slots.any());
    }
    const double total = sum_of(input.slot_load);
    for (const PlanNode& node : input.nodes) plan.share.push_back(total * node.weight / weights);
    plan.load_before = node_loads(input, before);
    plan.load_after = node_loads(input, after);
    if (!drains && !is_worthwhile(plan, input.tolerance)) {
        after = before;
        plan.load_after = plan.load_before;
    }
    plan.moves = moves_between(input, before, after);
    plan.is_balanced = is_within(sorted_ratios(plan.load_after, plan.share), input.tolerance);
    if (!plan.is_balanced) plan.obstacles = find_obstacles(input, plan, after);
    return plan;
}

}  // namespace keel::cluster_tool
