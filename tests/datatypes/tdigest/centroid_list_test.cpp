// SPDX-License-Identifier: BSD-3-Clause
//
// Compares a CentroidList with a plain vector that is scanned in full for every change. The results must have the same
// bits, because replicas and AOFs of earlier releases were computed that way.
#include "datatypes/tdigest/centroid_list.h"

#include <cmath>
#include <cstring>

#include "protocol/base/random.h"
#include "protocol/base/size_class.h"
#include "tests/support/seed.h"

namespace keel::tdigest {

namespace {

struct PlainCentroids {
    std::uint64_t compression;
    std::vector<Centroid> all;
    std::uint64_t total = 0;

    static void merge_into(Centroid& into, Centroid other) {
        into.weight += other.weight;
        into.mean =
            interpolate(into.mean, other.mean, static_cast<double>(other.weight), static_cast<double>(into.weight));
    }

    std::vector<double> absorb_into_nearest(const std::vector<double>& sorted) {
        const SizeLimit limit{compression, total};
        std::vector<double> remaining;
        std::uint64_t before = 0;
        Centroid* const last = &all.back();
        auto next = sorted.begin();
        for (Centroid* at = all.data(); next != sorted.end(); before += at++->weight) {
            const auto first = next;
            while (next != sorted.end() &&
                   (at == last || (*next < at[1].mean && *next - at->mean <= at[1].mean - *next)))
                ++next;
            if (first == next) continue;
            const auto count = static_cast<std::uint64_t>(next - first);
            if (limit.allows(before, at->weight + count, total - before - at->weight)) {
                for (auto value = first; value != next; ++value) merge_into(*at, {*value, 1});
                total += count;
            } else {
                remaining.insert(remaining.end(), first, next);
            }
        }
        return remaining;
    }

    void insert(const std::vector<double>& sorted) {
        for (const double value : sorted)
            all.insert(std::ranges::upper_bound(all, value, {}, &Centroid::mean), {value, 1});
        total += sorted.size();
    }

    void compress() {
        const SizeLimit limit{compression, total};
        std::uint64_t before = 0;
        Centroid* last = all.data();
        for (const Centroid *next = last + 1, *end = last + all.size(); next != end; ++next) {
            const std::uint64_t joined = last->weight + next->weight;
            if (limit.allows(before, joined, total - before - joined)) {
                merge_into(*last, *next);
            } else {
                before += last->weight;
                *++last = *next;
            }
        }
        all.resize(static_cast<std::size_t>(last - all.data()) + 1);
    }
};

bool has_valid_pages(const CentroidList& list) {
    std::size_t bytes = 0;
    for (const CentroidList::Page& page : list.pages()) {
        if (page.centroids.empty() || page.centroids.size() > CentroidList::kMaxPageCentroids) return false;
        bytes += vector_allocation_size(page.centroids);
    }
    const std::size_t headers = list.pages().size_bytes();
    return list.memory() >= bytes + headers && list.memory() <= bytes + allocation_size(2 * headers);
}

}  // namespace

TEST_CASE("t-digest: skipping pages gives the same centroids as a pass over all") {
    const std::uint64_t compression = GENERATE(3U, 600U);
    const int shape = GENERATE(0, 1, 2, 3);
    CAPTURE(test_seed(), compression, shape);
    Random random{test_seed()};
    CentroidList list;
    PlainCentroids plain{compression, {}};
    for (int step = 0; step < 3000; ++step) {
        std::vector<double> values(step == 0 ? 2000 : random.below(50) == 0 ? 1 + random.below(300) : 1);
        for (double& value : values) {
            const double shapes[] = {random.unit(), step + random.unit(), -step * random.unit(),
                                     std::floor(9 * random.unit())};
            value = shapes[shape];
        }
        std::sort(values.begin(), values.end());
        plain.insert(step == 0 ? values : plain.absorb_into_nearest(values));
        plain.compress();
        list.insert(step == 0 ? std::span{values} : list.absorb_into_nearest(values, compression));
        list.compress(compression);
        if (step % 1000 == 999) list = CentroidList{list};

        const std::vector<Centroid> all = list.to_vector();
        REQUIRE((list.weight() == plain.total && list.size() == all.size() && all.size() == plain.all.size()));
        REQUIRE(std::memcmp(all.data(), plain.all.data(), all.size() * sizeof(Centroid)) == 0);
        REQUIRE(has_valid_pages(list));
    }
}

}  // namespace keel::tdigest
