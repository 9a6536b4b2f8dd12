// SPDX-License-Identifier: BSD-3-Clause
//
// The paths that work on many samples at once, compared with plain computations on one sample at a time.
#include "datatypes/timeseries/segment.h"

#include <bit>
#include <cmath>
#include <random>
#include <sstream>

#include "datatypes/timeseries/aggregation/summary.h"
#include "datatypes/timeseries/rdb/redis_chunks.h"
#include "protocol/base/size_class.h"
#include "tests/datatypes/timeseries/series_runner.h"
#include "tests/support/seed.h"

namespace keel::timeseries::segment_test {

using Model = std::map<Timestamp, std::uint64_t>;
using Rows = std::vector<std::pair<Timestamp, std::uint64_t>>;

std::uint64_t bits_of(double value) { return std::bit_cast<std::uint64_t>(value); }

Rows rows_in(Samples::Cursor cursor) {
    Rows rows;
    while (const Sample* sample = cursor.next()) rows.emplace_back(sample->time, bits_of(sample->value));
    return rows;
}

// Stretches of one kind of data each, with rare outliers, so that segments use every code.
class Source {
  public:
    std::uint64_t below(std::uint64_t limit) { return random_() % limit; }

    Sample next() {
        if (below(400) == 0) change_kind();
        time_ += static_cast<Timestamp>(10 + (below(gap_period_) == 0
                                                  ? below(std::uint64_t{1} << below(gap_period_ == 1 ? 12 : 40))
                                                  : below(jitter_)));
        if (below(4) >= repeats_) value_ = below(outlier_period_) == 0 ? outlier() : usual_value();
        return {time_, value_};
    }

    std::vector<Sample> take(std::size_t count) {
        std::vector<Sample> samples;
        while (samples.size() < count) samples.push_back(next());
        return samples;
    }

  private:
    void change_kind() {
        kind_ = below(kind_ < 11 ? 14 : 11);
        jitter_ = below(2) == 0 ? 1 : 1 + below(5000);
        gap_period_ = below(3) == 0 ? 1 : 300;
        step_ = std::uint64_t{1} << below(30);
        repeats_ = below(2) == 0 ? 0 : below(5);
        outlier_period_ = std::uint64_t{2} << below(14);
    }

    double usual_value() {
        level_ += static_cast<double>(below(2 * step_ + 1)) - static_cast<double>(step_);
        if (kind_ < 11) return level_ / std::pow(10, kind_);
        if (kind_ == 11) return static_cast<float>(level_ / 7);
        return kind_ == 12 ? level_ / 7 : std::bit_cast<double>(random_());
    }

    double outlier() {
        constexpr double kOutliers[] = {0.0,     -0.0,   NAN,     -NAN,       INFINITY, -INFINITY, 5e-324,
                                        1.7e308, 0x1p50, -0x1p50, 0x1p50 - 1, 0x1p52,   1e-9,      0.1 + 0.2};
        return kOutliers[below(std::size(kOutliers))];
    }

    std::mt19937_64 random_{test_seed()};
    Timestamp time_ = 1000000;
    double value_ = 0;
    double level_ = 0;
    std::uint64_t kind_ = 2;
    std::uint64_t jitter_ = 1;
    std::uint64_t gap_period_ = 300;
    std::uint64_t step_ = 5;
    std::uint64_t repeats_ = 0;
    std::uint64_t outlier_period_ = 1000;
};

TEST_CASE("time series segments: integers of every width survive packing") {
    std::mt19937_64 random{test_seed()};
    for (unsigned round = 0; round < 65 * 12; ++round) {
        const unsigned width = round % 65;
        const std::uint64_t outlier_period = std::uint64_t{1} << (round / 65);
        std::vector<std::uint64_t> integers(random() % 2 == 0 ? kMaxPackedCount : 1 + random() % kMaxPackedCount);
        std::uint64_t level = random();
        for (std::uint64_t& integer : integers)
            integer = level += random() % outlier_period == 0 ? random() >> (random() % 64) : low_bits(random(), width);
        std::vector<char> buffer(kMaxPackedBytes + sizeof(std::uint64_t));
        char* out = buffer.data();
        pack_integers(out, integers);
        const char* in = buffer.data();
        std::vector<std::uint64_t> unpacked(integers.size());
        unpack_integers(in, integers.front(), unpacked);
        INFO("seed " << test_seed() << ", round " << round);
        REQUIRE(unpacked == integers);
        REQUIRE(in - buffer.data() == out - buffer.data());
        REQUIRE(out - buffer.data() <= std::ptrdiff_t{kMaxPackedBytes});
    }
}

void check_totals(const Samples& samples, const Model& model) {
    std::size_t memory = 0;
    std::size_t count = 0;
    for (const auto& [first, chunk] : samples.chunks()) {
        memory += map_node_size<Samples::Chunks>() + Chunk::buffer_memory(chunk.buffer_bytes());
        count += chunk.size();
        std::vector<Sample> stored;
        chunk.decode(0, kMaxTimestamp, stored);
        REQUIRE((stored.size() == chunk.size() && stored.size() <= Chunk::kMaxSamples && stored[0].time == first));
    }
    REQUIRE(samples.memory() == memory);
    REQUIRE(samples.stored_count() == count);
    REQUIRE(samples.count_from(0) == model.size());
}

TEST_CASE("time series segments: long series behave like a map, and a copy does not change") {
    const auto format = GENERATE(ChunkFormat{}, ChunkFormat{256, true}, ChunkFormat{512, true},
                                 ChunkFormat{1048576, true}, ChunkFormat{4096, false}, ChunkFormat{1048576, false});
    Source source;
    Samples samples;
    Model model;
    const auto put = [&](Timestamp time, double value) {
        samples.put({time, value}, format);
        model[time] = bits_of(value);
    };
    const auto near_stored = [&] {
        const auto index = static_cast<std::ptrdiff_t>(source.below(2) == 0 ? source.below(model.size()) : 0);
        return std::next(model.rbegin(), index)->first - static_cast<Timestamp>(source.below(3));
    };
    const std::vector<Sample> loaded = source.take(1500);
    samples.add_chunks(loaded, format);
    for (const Sample& sample : loaded) model[sample.time] = bits_of(sample.value);
    for (int round = 0; round < 30; ++round) {
        INFO("seed " << test_seed() << ", round " << round);
        const Samples copy = samples;
        const Rows before{model.begin(), model.end()};
        for (const Sample& sample : source.take(1 + source.below(400))) put(sample.time, sample.value);
        for (int late = 0; late < 10; ++late) put(near_stored(), source.next().value);
        // Newest first, before the whole series or in its middle.
        Timestamp time = round % 20 == 0 ? model.begin()->first : near_stored();
        for (int left = round % 10 == 0 ? 300 : 0; left > 0; --left) put(--time, source.next().value);
        const Timestamp from = near_stored();
        const Timestamp to = std::max(from, near_stored());
        const Rows expected{model.lower_bound(from), model.upper_bound(to)};
        REQUIRE(rows_in(samples.range(from, to)) == expected);
        REQUIRE(rows_in(samples.range(from, to, Direction::reverse)) == Rows{expected.rbegin(), expected.rend()});
        if (round % 4 == 1) {
            samples.erase(from, from + 2000, format);
            model.erase(model.lower_bound(from), model.upper_bound(from + 2000));
        } else if (round % 4 == 2) {
            model.erase(model.begin(), std::next(model.begin(), 200));
            samples.trim_before(model.begin()->first);
        }
        REQUIRE(rows_in(samples.range(0, kMaxTimestamp)) == Rows{model.begin(), model.end()});
        REQUIRE(rows_in(copy.range(0, kMaxTimestamp)) == before);
        check_totals(samples, model);
    }
}

TEST_CASE("time series segments: a series with small chunks takes no more memory when it is loaded") {
    for (const ChunkFormat format : {ChunkFormat{48, true}, ChunkFormat{48, false}, ChunkFormat{128, true}}) {
        const std::vector<Sample> all = Source{}.take(3000);
        Samples appended;
        for (const Sample& sample : all) appended.put(sample, format);
        Samples loaded;
        loaded.add_chunks(all, format);
        INFO("seed " << test_seed() << ", chunk size " << format.max_bytes);
        REQUIRE(rows_in(loaded.range(0, kMaxTimestamp)) == rows_in(appended.range(0, kMaxTimestamp)));
        // Only the last chunk differs: it is sealed.
        CHECK(loaded.memory() <= appended.memory() + Chunk::buffer_memory(format.max_bytes));
    }
}

TEST_CASE("time series segments: a loaded chunk is allocated within its size") {
    Source source;
    for (int round = 0; round < 100; ++round) {
        const std::vector<Sample> all = source.take(Chunk::kMaxSamples);
        for (const std::uint32_t bytes : {512U, 1024U, 4096U}) {
            const Chunk chunk{all, {bytes, round % 10 != 0}};
            INFO("seed " << test_seed() << ", round " << round);
            REQUIRE(Chunk::buffer_memory(chunk.buffer_bytes()) <= bytes);
        }
    }
}

TEST_CASE("time series segments: reading from the last sample decodes no others") {
    Samples samples;
    for (const Sample& sample : Source{}.take(200)) samples.put(sample, {});
    const Sample last = *samples.last();
    for (const Direction direction : {Direction::forward, Direction::reverse}) {
        TimeRange range{last.time, kMaxTimestamp};
        std::vector<Sample> out;
        CHECK(samples.decode_next(range, direction, out) == 1);
        const Rows expected{{last.time, bits_of(last.value)}};
        CHECK(rows_in(samples.range(last.time, kMaxTimestamp, direction)) == expected);
    }
}

TEST_CASE("time series segments: uneven data takes no more space than with the adaptive code") {
    const bool is_decimal = GENERATE(false, true);
    std::mt19937_64 random{test_seed()};
    std::vector<Sample> samples;
    std::vector<std::uint64_t> words(2 * kMaxSegmentSamples * kMaxCodeBits / kWordBits);
    std::uint16_t bits = 0;
    TimeColumn times{0};
    ValueColumn values;
    // A burst after a quiet half.
    for (Sample sample; samples.size() < kMaxSegmentSamples;) {
        samples.push_back(sample);
        times.put({words.data(), 1, bits}, sample.time);
        values.put({words.data(), 1, bits}, sample.value);
        const bool is_quiet = samples.size() < kMaxSegmentSamples / 2;
        sample.time += is_quiet ? 1 : static_cast<Timestamp>(1 + random() % 4000);
        sample.value += is_quiet ? 0 : static_cast<double>(random() % 4000) / (is_decimal ? 1 : 7);
    }
    Segment::Buffer buffer;
    const Bytes encoded = Segment::encode(samples, true, buffer);
    CHECK(encoded.size() <= Segment::kHeaderBytes + bytes_for(bits) + 1);
    std::vector<Sample> decoded(samples.size());
    Segment{encoded.data()}.decode(decoded.data());
    CHECK(std::ranges::equal(decoded, samples,
                             [](Sample a, Sample b) { return a.time == b.time && a.value == b.value; }));
}

// The text of a reply cannot tell NaNs apart.
std::uint64_t comparable(double value) { return bits_of(std::isnan(value) ? NAN : value); }

Rows parse_rows(const std::string& reply) {
    std::istringstream lines{reply};
    Rows rows;
    for (std::string line; std::getline(lines, line);) {
        if (line[0] == ':') rows.emplace_back(std::stoll(line.substr(1)), 0);
        if (line[0] == '+') rows.back().second = comparable(std::strtod(&line[1], nullptr));
    }
    return rows;
}

TEST_CASE("time series segments: aggregation equals adding one sample at a time, bit for bit") {
    Source source;
    SeriesRunner keel;
    keel.must("TS.CREATE k");
    const std::vector<Sample> all = source.take(4000);
    for (const Sample& sample : all) const_cast<Series*>(keel.series("k"))->samples.put(sample, {});
    for (std::uint64_t round = 0; round < 120; ++round) {
        // twa also reads the neighbours of a bucket, which query_test.cpp covers.
        const auto aggregator = static_cast<Aggregator>(1 + round % 15);
        if (aggregator == Aggregator::twa) continue;
        const std::size_t first = source.below(all.size() / 2);
        std::vector<Sample> range{&all[first], &all[first + 1 + source.below(all.size() / 2 - 1)]};
        const Timestamp duration = Timestamp{37} << source.below(30);
        const bool is_reversed = source.below(2) == 0;
        const std::string command = std::string{is_reversed ? "TS.REVRANGE k " : "TS.RANGE k "} +
                                    integer_text(range.front().time) + ' ' + integer_text(range.back().time) +
                                    " AGGREGATION " + std::string{aggregator_name(aggregator)} + ' ' +
                                    integer_text(duration);
        if (is_reversed) std::ranges::reverse(range);
        std::map<Timestamp, Summary> buckets;
        for (const Sample& sample : range) buckets[sample.time - sample.time % duration].add(sample);
        Rows expected;
        for (const auto& [start, summary] : buckets)
            if (summary.has_value(aggregator)) expected.emplace_back(start, comparable(summary.value(aggregator)));
        if (is_reversed) std::ranges::reverse(expected);
        INFO("seed " << test_seed() << ": " << command);
        REQUIRE(parse_rows(keel(command)) == expected);
    }
}

// Redis' code, one bit at a time.
struct PlainGorilla {
    GorillaState state;
    std::vector<bool> bits{};

    void put(std::uint64_t value, unsigned count) {
        for (unsigned i = 0; i < count; ++i) bits.push_back((value >> i & 1U) != 0);
    }

    void add(Sample sample) {
        const auto time = static_cast<std::uint64_t>(sample.time);
        const auto difference = static_cast<std::int64_t>(time - state.time - state.interval);
        for (const unsigned width : {0U, 5U, 8U, 11U, 15U, 32U, 64U}) {
            const auto half = static_cast<std::int64_t>((std::uint64_t{1} << (width % 64)) / 2);
            const bool fits = width == 64 || difference == 0 || (-half <= difference && difference < half);
            if (width != 64) put(fits ? 0 : 1, 1);
            if (!fits) continue;
            put(static_cast<std::uint64_t>(difference), width);
            break;
        }
        state.interval = time - state.time;
        state.time = time;
        const std::uint64_t changed = std::exchange(state.value, bits_of(sample.value)) ^ bits_of(sample.value);
        put(changed == 0 ? 0 : 1, 1);
        if (changed == 0) return;
        const auto high = static_cast<unsigned>(std::min(std::countl_zero(changed), 31));
        const auto low = static_cast<unsigned>(std::countr_zero(changed));
        const bool opens = high < state.leading || low < state.trailing || state.window() >= 64 - high - low + 11;
        put(opens ? 1 : 0, 1);
        if (opens) {
            state.leading = high;
            state.trailing = low;
            put(high, 5);
            put(state.window() - 1, 6);
        }
        put(changed >> state.trailing, state.window());
    }
};

TEST_CASE("time series segments: saved chunks have the bits of the plain encoder, and are full") {
    const ChunkFormat format{GENERATE(256U, 4096U), true};
    const std::vector<Sample> all = Source{}.take(4000);
    Samples samples;
    samples.add_chunks(all, format);
    ChunkSurvey survey;
    survey_chunks(samples, format, survey).finish();
    std::size_t next = 0;
    for (const RedisChunk& chunk : survey.kept) {
        INFO("seed " << test_seed() << ", sample " << next);
        PlainGorilla plain{{.time = static_cast<std::uint64_t>(all[next].time), .value = bits_of(all[next].value)}};
        for (std::size_t i = 1; i < chunk.count; ++i) plain.add(all[next + i]);
        next += chunk.count;
        std::vector<char> expected(chunk.data.size());
        for (std::size_t i = 0; i < plain.bits.size(); ++i)
            expected.at(i / 8) = static_cast<char>(expected.at(i / 8) | int{plain.bits[i]} << i % 8);
        REQUIRE(chunk.data == expected);
        REQUIRE((chunk.bits == plain.bits.size() && chunk.bits <= std::size_t{format.max_bytes} * 8));
        const auto fields = [](GorillaState state) {
            return std::tuple{state.time, state.interval, state.value, state.leading, state.trailing};
        };
        REQUIRE(fields(chunk.last) == fields(plain.state));
        if (next == all.size()) break;
        plain.add(all[next]);
        REQUIRE(plain.bits.size() > std::size_t{format.max_bytes} * 8);
    }
    CHECK((next == all.size() || survey.chunks > survey.kept.size()));
}

TEST_CASE("time series segments: a long series survives DUMP and RESTORE, and can grow afterwards") {
    SeriesRunner keel;
    keel.must(GENERATE(as<Bytes>{}, "TS.CREATE k", "TS.CREATE k CHUNK_SIZE 64", "TS.CREATE k UNCOMPRESSED"));
    Source source;
    Rows expected;
    for (const std::size_t count : {9000U, 300U}) {
        auto& series = *const_cast<Series*>(keel.series("k"));
        for (const Sample& sample : source.take(count)) {
            series.samples.put(sample, series.options.format);
            expected.emplace_back(sample.time, bits_of(sample.value));
        }
        const std::string payload = keel.dump("k");
        REQUIRE(keel.restore("k", payload) == "+OK\r\n");
        INFO("seed " << test_seed());
        REQUIRE(rows_in(keel.series("k")->range(0, kMaxTimestamp)) == expected);
        REQUIRE((keel.dump("k") == payload));
    }
}

}  // namespace keel::timeseries::segment_test
