// SPDX-License-Identifier: BSD-3-Clause
//
// The time series queries: examples, errors, and random range queries compared with a direct computation.
// Slices, ACLs and blocking are in tests/e2e/test_timeseries_queries.py.
#include <catch2/catch.hpp>
#include <cmath>
#include <map>
#include <numeric>
#include <random>
#include <set>
#include <sstream>

#include "tests/support/command_runner.h"
#include "tests/support/seed.h"

namespace keel::test::timeseries_query {

// The scalars of a reply, separated by spaces.
std::string scalars(const std::string& reply) {
    std::istringstream lines{reply};
    std::string text;
    for (std::string line; std::getline(lines, line);) {
        line.pop_back();
        if (line == "$-1") line = "null";
        if (line.find_first_of("*%~$") == 0) continue;
        text += (text.empty() ? "" : " ") + line.substr(line.find_first_of(":+,") == 0 ? 1 : 0);
    }
    return text;
}

void add_examples(CommandRunner& keel) {
    keel("TS.ADD a 10 1 LABELS t x room 1");
    keel("TS.ADD b 10 2 LABELS t x room 2");
    keel("TS.ADD c 20 nan LABELS t y");
    keel("TS.CREATE d LABELS t z");
    keel("TS.CREATERULE a d AGGREGATION sum 20");
    keel("TS.MADD a 30 0.74 a 45 -1e20 b 9223372036854775807 4");
}

TEST_CASE("time series queries: examples") {
    CommandRunner keel;
    add_examples(keel);
    const std::pair<Bytes, std::string> cases[] = {
        {"TS.RANGE a - +", "10 1 30 7.4E-1 45 -1E20"},
        {"TS.RANGE a 30 10", ""},
        {"TS.GET d", "20 7.4E-1"},
        {"TS.GET d LATEST", "40 -1E20"},
        {"TS.REVRANGE d 1 + LATEST", "40 -1E20 20 7.4E-1"},
        {"TS.RANGE d 1 39 LATEST", "20 7.4E-1"},
        {"TS.RANGE a - 10 AGGREGATION min,count 5 BUCKETTIMESTAMP ~", "12 1 1"},
        {"TS.RANGE a - + AGGREGATION count 1d TIMEZONE Europe/Berlin BUCKETTIMESTAMP end", "82800000 3"},
        {"TS.REVRANGE b - + AGGREGATION last 1 EMPTY COUNT 2", "9223372036854775807 4 9223372036854775806 2"},
        {"TS.NREVRANGE 2 a b - 30", "30 7.4E-1 NaN 10 1 2"},
        {"TS.NRANGE 2 a c - 29 AGGREGATION min,max countnan 10", "10 1 1 NaN 20 NaN NaN 1"},
        {"TS.READ a 11 MAX_COUNT 1 BLOCK 0 1", "30 7.4E-1"},
        {"TS.READ b $", ""},
        {"TS.QUERYINDEX t=(y,x,x)", "a b c"},
        {"TS.QUERYINDEX t=(x,y) room=", "c"},
        {"TS.QUERYINDEX t=(x,y) room!=", "a b"},
        {"TS.QUERYINDEX t=(x,y) room!=(1,3)", "b c"},
        {"TS.QUERYINDEX t=x room=2", "b"},
        {"TS.QUERYLABELS LABELS", "room t"},
        {"TS.QUERYLABELS VALUES t FILTER room=(1,2)", "x"},
        {"TS.MGET SELECTED_LABELS room t FILTER t=y", "c room null t y 20 NaN"},
        {"TS.MRANGE 20 20 FILTER t=(x,y) EXCLUDEEMPTY", "c 20 NaN"},
        {"TS.MRANGE - 20 FILTER t=(x,y) GROUPBY t REDUCE sum", "t=x 10 3 t=y 20 NaN"},
        {"TS.MRANGE - 20 FILTER t=(x,y) GROUPBY room REDUCE max", "room=1 10 1 room=2 10 2"},
        {"TS.MRANGE - 10 WITHLABELS FILTER t=x GROUPBY t REDUCE avg", "t=x t x __reducer__ avg __source__ a,b 10 1.5"},
        {"TS.MRANGE - 0 SELECTED_LABELS t room FILTER t=x GROUPBY t REDUCE avg", "t=x t x room null"},
    };
    for (const auto& [command, expected] : cases) {
        INFO(command);
        CHECK(scalars(keel(command)) == expected);
    }
}

TEST_CASE("time series queries: filters skip the keys of hidden slots") {
    CommandRunner keel;
    add_examples(keel);
    keel.keyspace.hide_slots(SlotFilter{}.set(slot_of("a")));
    CHECK(scalars(keel("TS.QUERYINDEX t=x")) == "b");
}

TEST_CASE("time series queries: errors") {
    CommandRunner keel;
    add_examples(keel);
    keel("SET text 1");
    const std::pair<Bytes, std::string> cases[] = {
        {"TS.GET none", "does not exist"},
        {"TS.RANGE text - +", "WRONGTYPE"},
        {"TS.RANGE a -1 +", "fromTimestamp"},
        {"TS.RANGE a - + WITHLABELS", "syntax"},
        {"TS.RANGE a - + COUNT 0", "COUNT"},
        {"TS.RANGE a - + FILTER_BY_VALUE nan 1", "MIN"},
        {"TS.RANGE a - + EMPTY", "only be used with AGGREGATION"},
        {"TS.RANGE a - + ALIGN - AGGREGATION min 1", "explicit start"},
        {"TS.RANGE a - + AGGREGATION min, 1", "Unknown aggregation"},
        {"TS.RANGE a - + AGGREGATION min 0", "greater than zero"},
        {"TS.RANGE a - + AGGREGATION min 1 TIMEZONE UTC", "calendar bucket"},
        {"TS.RANGE a - + AGGREGATION min 1d TIMEZONE Mars", "unknown time zone 'Mars'"},
        {"TS.RANGE a - + ALIGN 2592000000 AGGREGATION min 1mo", "1 to 28"},
        {"TS.MRANGE - + AGGREGATION min 1 EMPTY FILTER t=x", "empty buckets"},
        {"TS.MRANGE - + LATEST WITHLABELS", "missing FILTER"},
        {"TS.MRANGE - + FILTER t=x GROUPBY t REDUCE twa", "reducer"},
        {"TS.MRANGE - + AGGREGATION min,max 1 FILTER t=x GROUPBY t REDUCE sum", "multiple aggregators"},
        {"TS.NRANGE 3 a b - +", "number of arguments"},
        {"TS.NRANGE 2 a b - + AGGREGATION min 1", "AGGREGATION"},
        {"TS.QUERYINDEX t!=x", "at least one matcher"},
        {"TS.QUERYINDEX t=(", "parsing labels"},
        {"TS.READ a 0 BLOCK 1", "number of arguments"},
        {"TS.READ a 0 BLOCK 1 2 MAX_COUNT 1", "greater than max_count"},
    };
    for (const auto& [command, expected] : cases) {
        INFO(command);
        CHECK_THAT(keel(command), Catch::StartsWith("-") && Catch::Contains(expected));
    }
}

using Points = std::map<int, double>;

// Integrates one millisecond at a time.
double model_twa(const Points& numbers, int start, int end) {
    if (numbers.empty()) return NAN;
    start = std::max(start, numbers.begin()->first);
    end = std::min(end, numbers.rbegin()->first);
    const auto value_at = [&](int time) {
        const auto right = numbers.lower_bound(time);
        if (right->first == time) return right->second;
        const auto left = std::prev(right);
        return left->second + (right->second - left->second) * (time - left->first) / (right->first - left->first);
    };
    double area = 0;
    for (int time = start; time < end; ++time) area += (value_at(time) + value_at(time + 1)) / 2;
    return start > end ? NAN : start == end ? value_at(start) : area / (end - start);
}

double model_statistic(Bytes name, const std::vector<double>& values) {
    const auto count = static_cast<double>(values.size());
    const double sum = std::accumulate(values.begin(), values.end(), 0.0);
    if (name == "count" || name == "sum") return name == "sum" ? sum : count;
    if (values.empty()) return NAN;
    if (name == "avg") return sum / count;
    if (name == "first") return values.front();
    const auto [min, max] = std::ranges::minmax(values);
    if (name == "min" || name == "max" || name == "range") return name == "min" ? min : name == "max" ? max : max - min;
    double squares = 0;
    for (const double value : values) squares += std::pow(value - sum / count, 2);
    const double variance = squares / std::max(name.ends_with('s') ? count - 1 : count, 1.0);
    return name.starts_with("std") ? std::sqrt(variance) : variance;
}

struct ModelQuery {
    int from;
    int to;
    int duration;
    int align;
    std::string aggregator;  // empty: raw samples
    bool reports_empty;
    int max_value;  // 0: no filter
    std::set<int> timestamps{};

    [[nodiscard]] std::string text() const {
        std::ostringstream out;
        out << from << ' ' << to;
        if (max_value != 0) out << " FILTER_BY_VALUE 0 " << max_value;
        if (!timestamps.empty()) out << " FILTER_BY_TS";
        for (const int time : timestamps) out << ' ' << time;
        if (aggregator.empty()) return out.str();
        out << " ALIGN " << align << " AGGREGATION " << aggregator << ' ' << duration
            << (reports_empty ? " EMPTY" : "");
        return out.str();
    }

    [[nodiscard]] Points rows(const Points& series) const {
        Points accepted = series;
        std::erase_if(accepted, [this](const auto& point) {
            return (max_value != 0 && !(point.second <= max_value)) ||
                   (!timestamps.empty() && !timestamps.contains(point.first));
        });
        if (aggregator.empty()) return {accepted.lower_bound(from), accepted.upper_bound(to)};
        if (accepted.empty()) return {};
        const int first = std::max(from, accepted.begin()->first);
        const int last = std::min(to, accepted.rbegin()->first);
        std::erase_if(accepted, [](const auto& point) { return std::isnan(point.second); });
        Points result;
        for (int start = align % duration - duration; start <= last && first <= last; start += duration)
            if (start + duration > first) add_bucket(accepted, start, result);
        return result;
    }

    void add_bucket(const Points& numbers, int start, Points& result) const {
        const auto end = numbers.upper_bound(std::min(start + duration - 1, to));
        std::vector<double> values;
        for (auto at = numbers.lower_bound(std::max(start, from)); at != end; ++at) values.push_back(at->second);
        if (values.empty() && !reports_empty) return;
        double& value = result[std::max(start, 0)];
        if (aggregator != "twa" && aggregator != "last")
            value = model_statistic(aggregator, values);
        else if (end == numbers.begin())
            value = NAN;
        else if (aggregator == "last")
            value = std::prev(end)->second;
        else
            value = model_twa(numbers, std::max(start, from), std::min(start + duration, to));
    }
};

bool has_rows(const std::string& text, const Points& expected, bool is_reversed, std::size_t count) {
    std::vector<std::pair<int, double>> rows{expected.begin(), expected.end()};
    if (is_reversed) std::ranges::reverse(rows);
    rows.resize(std::min(rows.size(), count));
    std::istringstream words{text};
    std::string value;
    for (const auto& row : rows) {
        int time = 0;
        if (!(words >> time >> value) || time != row.first) return false;
        if (std::isnan(row.second) ? value != "NaN" : !(std::abs(std::stod(value) - row.second) < 1e-8)) return false;
    }
    return !(words >> value);
}

TEST_CASE("time series queries: random ranges equal a direct computation") {
    std::mt19937 random{test_seed()};
    const auto below = [&random](unsigned limit) { return static_cast<int>(random() % limit); };
    const Strings aggregators{"",    "",    "twa",   "twa",   "last",  "first", "min",   "max",
                              "sum", "avg", "count", "range", "std.p", "std.s", "var.p", "var.s"};
    CommandRunner keel;
    Points series[2];
    keel("TS.CREATE 0 CHUNK_SIZE 48 DUPLICATE_POLICY last LABELS g 1");
    keel("TS.CREATE 1 CHUNK_SIZE 48 DUPLICATE_POLICY last LABELS g 1");
    for (int round = 0; round < 600; ++round) {
        for (int key = 0; key < 2 && round % 5 == 0; ++key) {
            const int time = below(400);
            const double value = below(4) == 0 ? NAN : static_cast<double>(below(100));
            if (!std::isnan(value) || !series[key].contains(time)) series[key][time] = value;
            keel.run({"TS.ADD", std::to_string(key), std::to_string(time), std::to_string(value)});
        }
        const int from = below(300);
        ModelQuery query{
            from,          from + below(200),     1 + below(40), below(500), aggregators[random() % aggregators.size()],
            below(2) == 0, below(4) == 0 ? 50 : 0};
        for (int left = below(6) == 0 ? 100 : 0; left > 0; --left) query.timestamps.insert(below(400));
        const bool is_reversed = below(2) == 0;
        const std::size_t count = 1 + random() % 40;
        const std::string name = is_reversed ? "REVRANGE " : "RANGE ";
        const std::string options = query.text() + " COUNT " + std::to_string(count);
        const auto run = [&](std::string prefix, Bytes keys, Bytes suffix = {}) {
            return scalars(keel(prefix.append(name).append(keys).append(options).append(suffix)));
        };
        INFO("seed " << test_seed() << ": " << name << options);

        Points expected = query.rows(series[0]);
        REQUIRE(has_rows(run("TS.", "0 "), expected, is_reversed, count));
        REQUIRE(has_rows(run("TS.N", "1 0 "), expected, is_reversed, count));
        for (const auto& [time, value] : query.rows(series[1]))
            expected[time] = expected.contains(time) ? std::fmax(expected[time], value) : value;
        REQUIRE(has_rows(run("TS.M", "", " FILTER g=1 GROUPBY g REDUCE max").substr(3), expected, is_reversed, count));
    }
}

}  // namespace keel::test::timeseries_query
