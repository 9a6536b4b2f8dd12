// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/planner.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <cmath>

#include "tests/support/seed.h"
#include "tests/tools/cluster_tool/plan_inputs.h"

namespace keel::cluster_tool {

namespace {

std::size_t slot_count_spread(const PlanInput& input) {
    const auto fewer = [](const PlanNode& a, const PlanNode& b) { return a.slots.count() < b.slots.count(); };
    const auto [min, max] = std::minmax_element(input.nodes.begin(), input.nodes.end(), fewer);
    return max->slots.count() - min->slots.count();
}

std::size_t count_moved(const Plan& plan) {
    std::size_t slots = 0;
    for (const Move& move : plan.moves) slots += move.slots.count();
    return slots;
}

}  // namespace

TEST_CASE("planner: a cluster within the tolerance stays as it is") {
    PlanInput input = uniform_cluster(6, 6);
    scale_load(input, input.nodes[0].slots, 1.1);
    CHECK(make_plan(input).moves.empty());
    CHECK(make_plan(input).is_balanced);
    input.tolerance = 0.05;
    CHECK_FALSE(make_plan(input).moves.empty());
}

TEST_CASE("planner: of 201 nodes with one full, each gets one range, and they differ by at most one slot") {
    PlanInput input = uniform_cluster(201, 1);
    const Plan plan = make_plan(input);
    CHECK(plan.moves.size() == 200);
    carry_out(input, plan.moves);
    CHECK(slot_count_spread(input) == 1);
    for (const PlanNode& node : input.nodes) CHECK(client::ranges_of(node.slots).size() == 1);
    CHECK(make_plan(input).moves.empty());
}

TEST_CASE("planner: one empty node among full ones gets its share, and nothing else moves") {
    const std::size_t nodes = GENERATE(2U, 4U, 7U, 64U, 201U, 1000U);
    PlanInput input = uniform_cluster(nodes, nodes - 1);
    input.nodes.back().may_give = false;
    for (std::size_t i = 0; i + 1 < nodes; ++i) input.nodes[i].may_receive = false;
    const Plan plan = make_plan(input);
    carry_out(input, plan.moves);
    CHECK(slot_count_spread(input) <= 1);
    CHECK(count_moved(plan) == input.nodes.back().slots.count());
}

TEST_CASE("planner: six uneven nodes end at their shares with fewer moves than nodes") {
    PlanInput input = uniform_cluster(6, 6);
    const double factors[] = {8, 4, 2, 1, 0.5, 0};
    for (std::size_t i = 0; i < 6; ++i) scale_load(input, input.nodes[i].slots, factors[i]);
    const Plan plan = make_plan(input);
    CHECK(plan.is_balanced);
    CHECK(plan.moves.size() <= 5);
    carry_out(input, plan.moves);
    for (std::size_t i = 0; i < 6; ++i) {
        CHECK(node_load(input, i) == Approx(plan.share[i]).epsilon(0.01));
        CHECK(node_load(input, i) == Approx(plan.load_after[i]));
    }
}

TEST_CASE("planner: weights set the shares") {
    PlanInput input = uniform_cluster(3, 3);
    input.nodes[1].weight = 2;
    carry_out(input, make_plan(input).moves);
    CHECK(input.nodes[0].slots.count() == 4096);
    CHECK(input.nodes[1].slots.count() == 8192);
}

TEST_CASE("planner: weight 0 empties a node, whatever its load") {
    PlanInput input = uniform_cluster(4, 4);
    input.nodes[1].weight = 0;
    SECTION("like the others'") {}
    SECTION("none") { scale_load(input, input.nodes[1].slots, 0); }
    SECTION("none anywhere") { input.slot_load.assign(client::kSlots, 0); }
    SECTION("a hot slot") { input.slot_load[5000] = 1e6; }
    carry_out(input, make_plan(input).moves);
    CHECK(input.nodes[1].slots.none());
}

TEST_CASE("planner: a node that may not give keeps its slots") {
    PlanInput input = uniform_cluster(4, 4);
    scale_load(input, input.nodes[0].slots, 5);
    for (PlanNode& node : input.nodes) node.may_give = false;
    input.nodes[3].weight = 0;
    const Plan plan = make_plan(input);
    REQUIRE(plan.moves.size() == 2);
    for (const Move& move : plan.moves) CHECK((move.source == "3" && move.target != "0" && move.slots.count() == 2048));
}

TEST_CASE("planner: a hot slot stays where it is, is named, and the other nodes are evened out") {
    PlanInput input = uniform_cluster(6, 6);
    input.slot_load[100] = 10000;
    scale_load(input, input.nodes[1].slots, 3);
    const Plan plan = make_plan(input);
    CHECK_FALSE(plan.is_balanced);
    CHECK(plan.obstacles == std::vector<unsigned>{100});
    carry_out(input, plan.moves);
    CHECK(client::slots_in(input.nodes[0].slots) == std::vector<unsigned>{100});
    for (std::size_t i = 2; i < 6; ++i) CHECK(node_load(input, i) == Approx(node_load(input, 1)).epsilon(0.01));
    CHECK(make_plan(input).moves.empty());
    CHECK(make_plan(input).obstacles == plan.obstacles);
}

TEST_CASE("planner: nothing moves if a hot slot is nearly all of its node's load") {
    PlanInput input = uniform_cluster(6, 6);
    input.slot_load[100] = 1e6;
    const Plan plan = make_plan(input);
    CHECK(plan.moves.empty());
    CHECK(plan.obstacles == std::vector<unsigned>{100});
}

TEST_CASE("planner: two hot slots of one node are separated") {
    PlanInput input = uniform_cluster(6, 6);
    input.slot_load[100] = input.slot_load[101] = 1e6;
    const Plan plan = make_plan(input);
    CHECK(count_moved(plan) == 1);
    CHECK(plan.obstacles == std::vector<unsigned>{100, 101});
}

TEST_CASE("planner: a hot slot that fits a share does not prevent the balance") {
    PlanInput input = uniform_cluster(6, 6);
    input.slot_load[100] = 3000;
    CHECK(make_plan(input).is_balanced);
}

TEST_CASE("planner: of slots with the same load, those with less data move") {
    PlanInput input = uniform_cluster(2, 1);
    for (unsigned slot = 0; slot < client::kSlots; ++slot)
        input.slot_bytes[slot] = slot < client::kSlots / 2 ? 1000 : 100000;
    const Plan plan = make_plan(input);
    REQUIRE(plan.moves.size() == 1);
    CHECK(client::ranges_text(plan.moves[0].slots) == "0-8191");
}

TEST_CASE("planner: random skewed loads are balanced, or a slot is named; a second plan is empty") {
    std::mt19937 random{test_seed()};
    for (int round = 0; round < 100; ++round) {
        const std::size_t nodes = 2 + random() % 12;
        PlanInput input = uniform_cluster(nodes, 1 + random() % nodes);
        input.slot_load.assign(client::kSlots, 0);
        const double exponent = static_cast<double>(random() % 15) / 10;
        const std::size_t keys = 1000 + random() % 20000;
        for (std::size_t rank = 1; rank <= keys; ++rank)
            input.slot_load[random() % client::kSlots] += std::pow(rank, -exponent);
        INFO("round " << round);
        const Plan plan = make_plan(input);
        const double heaviest = *std::max_element(input.slot_load.begin(), input.slot_load.end());
        CHECK(plan.is_balanced == plan.obstacles.empty());
        if (heaviest > plan.share[0] * 1.1) CHECK_FALSE(plan.is_balanced);
        if (heaviest <= plan.share[0]) CHECK(plan.is_balanced);
        carry_out(input, plan.moves);
        CHECK(make_plan(input).moves.empty());
    }
}

TEST_CASE("planner: noise moves nothing after the first plan") {
    std::mt19937 random{test_seed()};
    PlanInput input = uniform_cluster(6, 6);
    double per_slot = 0.5;
    SECTION("uneven nodes") { scale_load(input, input.nodes[0].slots, 4); }
    SECTION("a hot slot") {
        input.slot_load[100] = 10000;
        per_slot = 0.2;
    }
    SECTION("15 equal slots, which six nodes cannot share evenly") {
        for (unsigned slot = 0; slot < client::kSlots; ++slot) input.slot_load[slot] = slot < 15 ? 1 : 0;
        per_slot = 0.03;
    }
    const Plan first = make_plan(input);
    REQUIRE_FALSE(first.moves.empty());
    carry_out(input, first.moves);
    for (int sample = 0; sample < 50; ++sample)
        CHECK(make_plan(with_noise(input, 0.03, per_slot, random)).moves.empty());
}

}  // namespace keel::cluster_tool
