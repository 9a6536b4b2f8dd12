// SPDX-License-Identifier: BSD-3-Clause
//
// The storage of samples: against std::map, through the RDB format, and its size.
#include <bit>
#include <cmath>
#include <random>

#include "tests/datatypes/timeseries/series_runner.h"
#include "tests/support/seed.h"

namespace keel::timeseries {
namespace {

using SampleBits = std::vector<std::pair<Timestamp, std::uint64_t>>;

SampleBits read_bits(Samples::Cursor cursor) {
    SampleBits all;
    while (const Sample* sample = cursor.next())
        all.emplace_back(sample->time, std::bit_cast<std::uint64_t>(sample->value));
    return all;
}

double any_sample_value(std::mt19937_64& random) {
    constexpr double kSpecial[] = {0.0, -0.0, NAN, INFINITY, 5e-324, 1.7e308, 999999999999999, -999999999999999, 1e-9};
    switch (random() % 16) {
        case 0: return std::bit_cast<double>(random());
        case 1: return kSpecial[random() % std::size(kSpecial)];
        case 2: return static_cast<double>(random() >> (random() % 64));
        default: return static_cast<double>(random() % 20) / 100;
    }
}

TEST_CASE("samples: series that are filled in lockstep pack at different times") {
    const bool is_compressed = GENERATE(true, false);
    std::vector<Samples> all(64);
    for (Timestamp time = 0; time < 2500; ++time) {
        const auto packs = std::ranges::count_if(all, [&](Samples& samples) {
            const std::size_t before = samples.memory();
            samples.put({time, static_cast<double>(time % 7)}, {.is_compressed = is_compressed});
            return samples.memory() < before;  // a segment is smaller than the tail with its spare room
        });
        REQUIRE(packs <= 16);
    }
}

TEST_CASE("time series: samples behave like a map, and a copy does not change") {
    const auto format = GENERATE(ChunkFormat{48, true}, ChunkFormat{256, true}, ChunkFormat{56, false});
    std::mt19937_64 random{test_seed()};
    Samples samples;
    std::map<Timestamp, std::uint64_t> model;
    for (Timestamp step = 1; step < 600; ++step) {
        const auto any_time = [&] { return static_cast<Timestamp>(random() >> 1) % step; };
        const Samples copy = samples;
        const SampleBits before{model.begin(), model.end()};
        const Timestamp time = random() % 2 == 0 ? step : any_time();
        if (const auto action = random() % 40; action == 0) {
            samples.trim_before(time);
            model.erase(model.begin(), model.lower_bound(time));
        } else if (action == 1) {
            model.erase(model.lower_bound(time), model.upper_bound(time + 30));
            REQUIRE(samples.erase(time, time + 30, format) == before.size() - model.size());
        } else {
            const double value = any_sample_value(random);
            samples.put({time, value}, format);
            model[time] = std::bit_cast<std::uint64_t>(value);
        }
        const Timestamp from = any_time();
        const Timestamp to = from + any_time();
        const SampleBits expected{model.lower_bound(from), model.upper_bound(to)};
        REQUIRE(read_bits(samples.range(from, to)) == expected);
        REQUIRE(read_bits(samples.range(from, to, Direction::reverse)) ==
                SampleBits{expected.rbegin(), expected.rend()});
        REQUIRE(samples.count_from(0) == model.size());
        REQUIRE(read_bits(copy.range(0, kMaxTimestamp)) == before);
    }
    samples.erase(0, kMaxTimestamp, format);
    CHECK(samples.memory() == 0);
}

TEST_CASE("time series: any timestamps and doubles survive DUMP and RESTORE bit for bit") {
    SeriesRunner keel;
    keel.must(
        GENERATE(as<Bytes>{}, "TS.CREATE k", "TS.CREATE k CHUNK_SIZE 48", "TS.CREATE k UNCOMPRESSED CHUNK_SIZE 56"));
    std::mt19937_64 random{test_seed()};
    std::map<Timestamp, std::uint64_t> model{{0, 1}, {kMaxTimestamp, 2}};
    while (model.size() < 3000)
        model[static_cast<Timestamp>(random() >> (1 + random() % 63))] =
            std::bit_cast<std::uint64_t>(any_sample_value(random));
    auto& series = *const_cast<Series*>(keel.series("k"));
    for (const auto& [time, bits] : model)
        series.samples.put({time, std::bit_cast<double>(bits)}, series.options.format);
    keel.reload("k");
    CHECK(read_bits(keel.series("k")->range(0, kMaxTimestamp)) == SampleBits{model.begin(), model.end()});
}

TEST_CASE("time series: a slowly changing value with two decimals takes less than 1.5 bytes") {
    constexpr std::size_t kCount = 20000;
    std::mt19937_64 random{test_seed()};
    Samples samples;
    double hundredths = 2000;
    for (Timestamp time = 1700000000000; samples.stored_count() < kCount; time += 1000) {
        hundredths += static_cast<double>(random() % 21) - 10;
        samples.put({time, random() % 1000 == 0 ? NAN : hundredths / 100}, {});
    }
    CHECK(samples.memory() < kCount * 3 / 2);
}

}  // namespace
}  // namespace keel::timeseries
