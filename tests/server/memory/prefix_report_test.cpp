// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/prefix_report.h"

#include <catch2/catch.hpp>
#include <cmath>
#include <map>
#include <string>

#include "datatypes/keyspace/key_memory.h"
#include "tests/support/command_runner.h"

using namespace keel;
using keel::test::CommandRunner;

namespace {

// Advances with each reading, so that the sampling budget ends.
class SteppingClock final : public Clock {
  public:
    explicit SteppingClock(std::int64_t step_us) : step_us_(step_us) {}
    [[nodiscard]] std::int64_t wall_us() const override { return steady_us(); }
    [[nodiscard]] std::int64_t steady_us() const override { return now_us += step_us_; }
    mutable std::int64_t now_us = 0;

  private:
    std::int64_t step_us_;
};

PrefixReport prefix_report_of(CommandRunner& keel, const PrefixQuery& query = {}) {
    return estimate_prefixes(keel.keyspace, query, keel.random, keel.clock);
}

using KeysByPrefix = std::map<std::string, std::uint64_t>;

KeysByPrefix keys_by_prefix(const PrefixReport& report) {
    KeysByPrefix keys;
    for (const PrefixEstimate& estimate : report.prefixes) keys[estimate.prefix] = estimate.keys;
    return keys;
}

struct TruePrefix {
    double keys = 0;
    double bytes = 0;
    double keys_without_ttl = 0;
};

// In cluster mode, the keys with a hash tag are in a table of their own.
std::map<std::string, TruePrefix> fill_with_prefixes(CommandRunner& keel, int count) {
    const auto prefix_of = [](int i) { return i % 10 < 6 ? "user:" : i % 10 < 9 ? "{cart}:" : "job:"; };
    for (int i = 0; i < count; ++i) {
        const std::string key = prefix_of(i) + std::to_string(i);
        keel.run({"SET", key, std::string(keel.random.below(900), 'x')});
        if (keel.random.below(3) == 0) keel.run({"EXPIRE", key, "1000"});
    }
    std::map<std::string, TruePrefix> truth;
    const Database& db = keel.keyspace.db(0);
    db.each(KeyScope::visible, [&](const Entry& entry) {
        TruePrefix& sums = truth[std::string{entry.key().substr(0, entry.key().find(':') + 1)}];
        sums.keys += 1;
        sums.bytes += static_cast<double>(key_memory_bytes(db, entry));
        sums.keys_without_ttl += entry.has_deadline() ? 0 : 1;
    });
    return truth;
}

bool margin_covers(std::uint64_t estimate, double margin, double truth) {
    return std::abs(static_cast<double>(estimate) - truth) <= margin * static_cast<double>(estimate);
}

}  // namespace

TEST_CASE("prefix report: a small database is exact") {
    CommandRunner keel;
    CHECK(prefix_report_of(keel).is_exact);
    CHECK(prefix_report_of(keel).prefixes.empty());

    const auto truth = fill_with_prefixes(keel, static_cast<int>(kMaxPrefixSamples));
    const PrefixReport report = prefix_report_of(keel);
    CHECK(report.is_exact);
    CHECK(report.sampled_keys == kMaxPrefixSamples);
    REQUIRE(report.prefixes.size() == 3);
    CHECK(report.prefixes[0].prefix == "user:");
    CHECK(report.prefixes[2].prefix == "job:");
    for (const PrefixEstimate& estimate : report.prefixes) {
        const TruePrefix& sums = truth.at(estimate.prefix);
        CHECK(static_cast<double>(estimate.keys) == sums.keys);
        CHECK(static_cast<double>(estimate.bytes) == sums.bytes);
        CHECK(estimate.no_ttl_share == sums.keys_without_ttl / sums.keys);
        CHECK(estimate.keys_margin + estimate.bytes_margin + estimate.no_ttl_margin == 0);
    }
    CHECK(prefix_report_of(keel, {.count = 1}).prefixes.size() == 1);
}

TEST_CASE("prefix report: estimates are unbiased, and their margins cover the true value in about 95 % of the cases") {
    constexpr int kRounds = 500;
    const int keys = GENERATE(3000, 20'000);  // without and with replacement
    CommandRunner keel;
    const auto truth = fill_with_prefixes(keel, keys);
    const SteppingClock clock{8};  // time for about 1000 draws
    std::map<std::string, int> covered;
    std::map<std::string, double> mean_bytes;
    for (int round = 0; round < kRounds; ++round) {
        const PrefixReport report = estimate_prefixes(keel.keyspace, {}, keel.random, clock);
        REQUIRE_FALSE(report.is_exact);
        for (const PrefixEstimate& estimate : report.prefixes) {
            const TruePrefix& sums = truth.at(estimate.prefix);
            const double no_ttl_error = std::abs(estimate.no_ttl_share - sums.keys_without_ttl / sums.keys);
            covered["keys"] += margin_covers(estimate.keys, estimate.keys_margin, sums.keys) ? 1 : 0;
            covered["bytes"] += margin_covers(estimate.bytes, estimate.bytes_margin, sums.bytes) ? 1 : 0;
            covered["no TTL"] += no_ttl_error <= estimate.no_ttl_margin ? 1 : 0;
            mean_bytes[estimate.prefix] += static_cast<double>(estimate.bytes) / kRounds;
        }
    }
    for (const auto& [figure, count] : covered) {
        INFO(figure);
        CHECK(count / (3.0 * kRounds) == Approx(0.955).margin(0.035));
    }
    for (const auto& [prefix, sums] : truth) CHECK(mean_bytes[prefix] == Approx(sums.bytes).epsilon(0.03));
}

TEST_CASE("prefix report: the sample is limited by its size and by time") {
    CommandRunner keel;
    fill_with_prefixes(keel, 5000);
    CHECK(prefix_report_of(keel).sampled_keys == kMaxPrefixSamples);

    const SteppingClock clock{0};
    const auto slow_filter = [&clock](Bytes) { return (clock.now_us += 10) != 0; };
    CHECK(estimate_prefixes(keel.keyspace, {.filter = slow_filter}, keel.random, clock).sampled_keys < 130);

    bool was_preempted = false;
    const auto preempt_once = [&](Bytes) {
        return std::exchange(was_preempted, true) || (clock.now_us += 50'000) != 0;
    };
    CHECK(estimate_prefixes(keel.keyspace, {.filter = preempt_once}, keel.random, clock).sampled_keys ==
          kMaxPrefixSamples);
}

TEST_CASE("prefix report: keys without a separator near their beginning form one group") {
    CommandRunner keel;
    const std::string longest(kMaxPrefixBytes - 1, 'p');
    for (const std::string& key : test::Strings{"", "plain", ":x", "a:b:c", "a::d", longest + ":", longest + "p:"})
        keel.run({"SET", key, "v"});
    CHECK(keys_by_prefix(prefix_report_of(keel)) == KeysByPrefix{{"", 3}, {":", 1}, {"a:", 2}, {longest + ":", 1}});
    CHECK(keys_by_prefix(prefix_report_of(keel, {.separator = "::"})) == KeysByPrefix{{"", 6}, {"a::", 1}});
}

TEST_CASE("prefix report: expired, hidden and filtered keys are not counted") {
    CommandRunner keel;
    keel("MSET a:1 v b:1 v hidden:1 v");
    keel("SET expired:1 v PX 10");
    keel.run({"SET", "long:" + std::string(kMaxFilteredNameBytes, 'x'), "v"});
    keel.keyspace.set_now(keel.keyspace.now() + 10);
    CHECK(keys_by_prefix(prefix_report_of(keel)) == KeysByPrefix{{"a:", 1}, {"b:", 1}, {"hidden:", 1}, {"long:", 1}});
    CHECK(keel.keyspace.db(0).size() == 5);

    keel.keyspace.hide_slots(SlotFilter{}.set(slot_of("hidden:1")));
    const PrefixReport report = prefix_report_of(keel, {.filter = [](Bytes key) { return key != "b:1"; }});
    CHECK(keys_by_prefix(report) == KeysByPrefix{{"a:", 1}});
    CHECK(report.sampled_keys == 1);
}
