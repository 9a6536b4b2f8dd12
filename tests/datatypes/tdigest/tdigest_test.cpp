// SPDX-License-Identifier: BSD-3-Clause
//
// Estimates of a t-digest, compared with the sorted observations.
#include "datatypes/tdigest/tdigest.h"

#include <algorithm>
#include <cmath>

#include "datatypes/tdigest/estimator.h"
#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::tdigest {

namespace {

enum class Shape : std::uint8_t { uniform, exponential, ascending, descending, huge };

std::vector<double> observations(Shape shape, std::size_t count) {
    Random random{test_seed()};
    std::vector<double> values(count);
    double step = 0;
    for (double& value : values) {
        switch (shape) {
            case Shape::uniform: value = random.unit(); break;
            case Shape::exponential: value = -std::log1p(-random.unit()); break;
            case Shape::ascending: value = ++step; break;
            case Shape::descending: value = --step; break;
            case Shape::huge: value = (2 * random.unit() - 1) * std::numeric_limits<double>::max(); break;
        }
    }
    return values;
}

// Distributes batches over several digests, and merges those.
TDigest summarize(std::vector<double> values, std::uint64_t compression, std::size_t batch, std::size_t parts) {
    std::vector<TDigest> digests(parts, TDigest{compression});
    for (std::size_t i = 0; i < values.size() / batch; ++i) {
        digests[i % parts].add({&values[i * batch], batch});
    }
    if (parts == 1) return digests.front();
    std::vector<const TDigest*> sources(parts);
    for (std::size_t i = 0; i < parts; ++i) sources[i] = &digests[i];
    return TDigest::merge(sources, compression);
}

void check_digest_invariants(const TDigest& digest, std::span<const double> sorted) {
    const std::vector<Centroid> centroids = digest.centroids().to_vector();
    std::uint64_t weight = 0;
    for (const Centroid& centroid : centroids) weight += centroid.weight;
    CHECK(weight == sorted.size());
    CHECK(digest.weight() == sorted.size());
    CHECK(digest.count() <= 2 * digest.compression() + 4);
    CHECK(std::ranges::is_sorted(centroids, {}, &Centroid::mean));
    CHECK(centroids.front().mean == sorted.front());
    CHECK(centroids.back().mean == sorted.back());
}

}  // namespace

TEST_CASE("t-digest: rank errors are small, and smallest in the tails") {
    constexpr std::size_t kCount = 4000;
    const Shape shape = GENERATE(Shape::uniform, Shape::exponential, Shape::ascending, Shape::descending, Shape::huge);
    const std::size_t batch = GENERATE(1U, 100U, 1000U);
    std::vector<double> values = observations(shape, kCount);
    const TDigest digest = summarize(values, kDefaultCompression, batch, batch == 100 ? 4 : 1);
    std::sort(values.begin(), values.end());
    CAPTURE(shape, batch);
    check_digest_invariants(digest, values);

    const Estimator estimator{digest};
    const auto exact_rank = [&](double value) {
        return static_cast<double>(std::lower_bound(values.begin(), values.end(), value) - values.begin());
    };
    for (const double quantile : {0.001, 0.01, 0.1, 0.3, 0.5, 0.7, 0.9, 0.99, 0.999}) {
        const double rank = quantile * kCount;
        const auto near = Approx(rank).margin(2 + 0.03 * kCount * std::sqrt(quantile * (1 - quantile)));
        CHECK(exact_rank(estimator.value_at(rank)) == near);
        CHECK(estimator.rank_of(values[static_cast<std::size_t>(rank)]) == near);
    }
    double mean = 0;
    for (std::size_t i = kCount / 10; i < kCount * 9 / 10; ++i) mean += values[i] / (0.8 * kCount);
    CHECK(exact_rank(trimmed_mean(digest, 0.1, 0.9)) == Approx(exact_rank(mean)).margin(0.005 * kCount));
}

TEST_CASE("t-digest: an exact digest of many pages finds every observation") {
    std::vector<double> values = observations(Shape::uniform, 1000);
    for (double& value : values) value = std::floor(std::pow(300, value * value));  // equal values span pages
    const TDigest digest = summarize(values, 1000, 1, 1);
    std::sort(values.begin(), values.end());
    const Estimator estimator{digest};
    for (std::size_t rank = 0; rank < values.size(); ++rank) {
        REQUIRE(estimator.value_at(static_cast<double>(rank) + 0.5) == values[rank]);
        const auto [first, last] = std::equal_range(values.begin(), values.end(), values[rank]);
        REQUIRE(2 * estimator.rank_of(values[rank]) ==
                static_cast<double>((first - values.begin()) + (last - values.begin())));
    }
}

TEST_CASE("t-digest: the invariants hold at the lowest compressions") {
    std::vector<double> values = observations(GENERATE(Shape::descending, Shape::huge), 1000);
    const TDigest digest = summarize(values, GENERATE(1U, 2U, 5U), 2, 1);
    std::sort(values.begin(), values.end());
    check_digest_invariants(digest, values);
}

}  // namespace keel::tdigest
