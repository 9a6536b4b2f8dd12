// SPDX-License-Identifier: BSD-3-Clause
//
// The kernels against the scalar ones, paged rows against a vector, and the graph against a scan.
#include <algorithm>
#include <catch2/catch.hpp>
#include <cmath>

#include "datatypes/hnsw/linking.h"
#include "datatypes/hnsw/query.h"
#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::hnsw {
namespace {

// Around one of 20 centers.
std::string random_point(const Space& space, Random& random, double spread) {
    Random center{random.below(20)};
    std::vector<float> values(space.dimension());
    for (float& value : values) value = static_cast<float>(center.unit() - 0.5 + spread * (random.unit() - 0.5));
    return space.encode(std::move(values));
}

void add_random(Graph& graph, Random& random, double spread) {
    Placement placement{random_point(graph.space(), random, spread), graph.level_for(random.next()), 40};
    find_neighbors(graph, placement).finish();
    attach(graph, graph.add(placement.point.data(), placement.level), placement);
}

void remove_node(Graph& graph, NodeId node) {
    if (node == graph.entry()) graph.replace_entry();
    detach(graph, node);
    graph.remove(node);
}

Neighbors traverse_from_entry(const Graph& graph, const char* point, std::size_t width) {
    Neighbors found;
    traverse(graph, point, 0, descend(graph, point, 0, width), width, found).finish();
    return found;
}

void check_reciprocal_and_connected(const Graph& graph) {
    std::size_t invalid = 0;
    for (NodeId node = 0; node < graph.size(); ++node) {
        for (unsigned layer = 0; layer <= graph.level(node); ++layer) {
            for (const NodeId other : graph.links(node, layer)) {
                if (other == node || other >= graph.size() || graph.level(other) < layer ||
                    std::ranges::count(graph.links(other, layer), node) != 1)
                    ++invalid;
            }
        }
    }
    REQUIRE(invalid == 0);
    REQUIRE(traverse_from_entry(graph, graph.point(0), graph.size()).size() == graph.size());
}

double recall_of(const Graph& graph, Random& random) {
    constexpr std::size_t kQueries = 300;
    constexpr std::size_t kCount = 10;
    double hits = 0;
    for (std::size_t i = 0; i < kQueries; ++i) {
        const std::string point = random_point(graph.space(), random, 2);
        Neighbors exact;
        scan(graph, point.data(), nullptr, kCount, exact).finish();
        const Neighbors found = traverse_from_entry(graph, point.data(), 30);
        for (std::size_t rank = 0; rank < kCount; ++rank)
            hits += found[rank].distance() <= exact.back().distance() ? 1 : 0;
    }
    return hits / kQueries / kCount;
}

}  // namespace

TEST_CASE("hnsw: each kernel agrees with the scalar one, at every length") {
    Random random{test_seed()};
    const Kernels& scalar = *supported_kernels().front();
    const Kernels& kernels = *GENERATE(from_range(supported_kernels()));
    for (std::size_t length = 1; length < 700; ++length) {
        INFO(kernels.name << " " << length);
        std::vector<char> bytes(2 * length);
        for (char& byte : bytes) byte = static_cast<char>(random.below(255) - 127);
        const std::vector<float> floats(bytes.begin(), bytes.end());  // their sums are exact
        const char* const a = bytes.data();
        const auto* const x = reinterpret_cast<const char*>(floats.data());
        REQUIRE(kernels.dot_int8(a, a + length, length) == scalar.dot_int8(a, a + length, length));
        REQUIRE(kernels.differing_bits(a, a + length, length / 8 * 8) ==
                scalar.differing_bits(a, a + length, length / 8 * 8));
        REQUIRE(kernels.dot_float(x, x + 4 * length, 4 * length) == scalar.dot_float(x, x + 4 * length, 4 * length));
    }
    const std::string highest(kMaxDimension, 127);
    const std::string lowest(kMaxDimension, static_cast<char>(-127));
    CHECK(kernels.dot_int8(lowest.data(), highest.data(), kMaxDimension) == -127 * 127 * 65536);
    CHECK(kernels.differing_bits(lowest.data(), highest.data(), kMaxDimension / 8) == 7 * 65536 / 8);
}

TEST_CASE("hnsw: extreme vectors keep their direction, and invalid ones have valid distances") {
    const Space space{2, GENERATE(Quantization::float32, Quantization::int8, Quantization::binary)};
    const std::string usual = space.encode({1, -1});
    for (const float size : {1e30F, 1e-30F})
        CHECK(space.distance(usual.data(), space.encode({size, -size}).data()) < 1e-5F);
    for (const float invalid : {INFINITY, NAN}) {
        const std::string point = space.encode({invalid, 1});
        CHECK_FALSE(std::isfinite(Space::scale_of(point.data()).norm));
        CHECK(space.distance(usual.data(), point.data()) >= 1);
    }
}

TEST_CASE("hnsw: paged rows behave like a vector, and free their pages") {
    Random random{test_seed()};
    const std::size_t row_bytes = GENERATE(8U, 3001U, 70'000U);
    PagedRows rows{row_bytes};
    std::vector<std::uint64_t> model;
    for (int step = 0; step < 1000 || !model.empty(); ++step) {
        if (model.empty() || random.below(3) < (step < 1000 ? 2U : 1U)) {
            store(rows.push_back(), model.emplace_back(random.next()));
        } else {
            const auto index = static_cast<std::uint32_t>(random.below(model.size()));
            REQUIRE(load<std::uint64_t>(rows[index]) == model[index]);
            rows.remove(index);
            model[index] = model.back();
            model.pop_back();
        }
        REQUIRE(rows.memory() <= 3 * (model.size() + 1) * row_bytes + 64);
    }
}

TEST_CASE("hnsw: replacing every node ten times keeps recall and memory") {
    constexpr NodeId kNodes = 1000;
    Random random{test_seed()};
    Graph graph{Space{24, Quantization::int8}, 16};
    while (graph.size() < kNodes) add_random(graph, random, 2);
    const double recall = recall_of(graph, random);
    const std::size_t memory = graph.memory();
    for (NodeId i = 0; i < 10 * kNodes; ++i) {
        remove_node(graph, i % kNodes);
        add_random(graph, random, 2);
    }
    check_reciprocal_and_connected(graph);
    CHECK(recall > 0.98);
    CHECK(recall_of(graph, random) > recall - 0.01);
    CHECK(graph.memory() < memory * 11 / 10);
    while (graph.size() > kNodes / 5) remove_node(graph, graph.entry());
    CHECK(recall_of(graph, random) > recall - 0.01);
    CHECK(graph.memory() < memory / 2);
}

TEST_CASE("hnsw: tight clusters and identical vectors stay connected, also with few links") {
    Random random{test_seed()};
    const double spread = GENERATE(0.0, 0.05);
    Graph graph{Space{16, GENERATE(Quantization::float32, Quantization::binary)}, GENERATE(4U, 20U)};
    for (int step = 1; step <= 1000 || graph.size() > 1; ++step) {
        if (graph.size() < 2 || (step <= 1000 && random.below(4) != 0))
            add_random(graph, random, spread);
        else
            remove_node(graph, static_cast<NodeId>(random.below(graph.size())));
        if (step % 200 == 0) check_reciprocal_and_connected(graph);
    }
}

TEST_CASE("hnsw: the descent for a wide beam passes a local minimum") {
    Graph graph{Space{2, Quantization::float32}, 4};
    for (const float y : {1.0F, 2.0F, 0.0F}) graph.add(graph.space().encode({1, y}).data(), 2);
    graph.link(0, 1, 2);
    graph.link(1, 2, 2);
    CHECK(descend(graph, graph.point(2), 0, 10).node() == 0);
    CHECK(descend(graph, graph.point(2), 0, 100).node() == 2);
}

TEST_CASE("hnsw: a query on a disconnected graph returns enough nodes, and a narrow beam visits a large one") {
    Random random{test_seed()};
    Graph graph{Space{4, Quantization::float32}, 4};
    while (graph.size() < 35'000) graph.add(random_point(graph.space(), random, 1).data(), 0);
    const Query query{.point = random_point(graph.space(), random, 1), .count = 5, .width = 5};
    Neighbors found;
    find_nearest(graph, query, found).finish();
    REQUIRE(found.size() == 5);
    for (NodeId rank = 0; rank < 4; ++rank) graph.link(found[rank].node(), found[rank + 1].node(), 0);
    Neighbors walked;  // with a hash set of visited nodes
    traverse(graph, query.point.data(), 0, found.back(), 2, walked).finish();
    CHECK(walked.at(0).distance() == found[0].distance());
    CHECK(walked.at(1).distance() == found[1].distance());
}

}  // namespace keel::hnsw
