// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/request_trace.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <functional>

#include "protocol/base/random.h"
#include "server/metrics/slowest_requests.h"

using namespace keel;

TEST_CASE("request trace: traceparent follows W3C Trace Context") {
    const std::string ids = "-0bf92f3577b34da603ce929d0e0e4736-00f067aa0ba902b7-";
    const std::string valid = "00" + ids + "01";
    const auto normalized = [](const std::string& text) {
        const std::optional<TraceContext> context = parse_traceparent(text);
        return context ? format_traceparent(*context) : "invalid";
    };
    CHECK(normalized(valid) == valid);
    CHECK(normalized("00" + ids + "08") == "00" + ids + "00");
    CHECK(normalized("cc" + ids + "09-future") == valid);
    CHECK_FALSE(parse_traceparent("cc" + ids + "01.future"));
    CHECK_FALSE(parse_traceparent(valid + "-future"));
    CHECK_FALSE(parse_traceparent("ff" + ids + "01"));
    CHECK_FALSE(parse_traceparent(std::string{valid}.replace(3, 32, 32, '0')));
    CHECK_FALSE(parse_traceparent(std::string{valid}.replace(36, 16, 16, '0')));
    for (std::size_t i = 0; i < valid.size(); ++i) {
        CHECK_FALSE(parse_traceparent(valid.substr(0, i)));
        CHECK_FALSE(parse_traceparent(std::string{valid}.replace(i, 1, "A")));
    }
}

TEST_CASE("request trace: the phases of many waits are bounded, and keep their totals") {
    Random random{1};
    PhaseSpans phases;
    std::array<std::uint64_t, kRequestPhaseCount> expected{};
    for (std::uint64_t ns = 0; ns < 1000; ++ns) {
        const std::uint64_t phase = random.below(kRequestPhaseCount);
        append_phase(phases, static_cast<RequestPhase>(phase), ns);
        expected[phase] += ns;
    }
    CHECK(phases.size() < 2 * kRequestPhaseCount);
    std::array<std::uint64_t, kRequestPhaseCount> totals{};
    std::uint64_t end_ns = 0;
    for (const PhaseSpan& span : phases) {
        CHECK(span.offset_ns == end_ns);
        end_ns += span.duration_ns;
        totals[static_cast<std::size_t>(span.phase)] += span.duration_ns;
    }
    CHECK(totals == expected);
}

TEST_CASE("request trace: the slowest requests are those of the last two windows") {
    Random random{1};
    SlowestRequests slowest;
    std::vector<std::uint64_t> previous;
    std::int64_t now_us = 0;
    for (const std::size_t count : {500U, 500U, 3U, 0U, 0U, 200U}) {
        now_us += SlowestRequests::kWindowUs;
        std::vector<std::uint64_t> expected = std::exchange(previous, {});
        for (std::size_t i = 0; i < count; ++i) {
            RequestTrace trace;
            trace.active_ns = random.below(1000);
            slowest.add(trace, now_us);
            previous.push_back(trace.active_ns);
            expected.push_back(trace.active_ns);
        }
        std::ranges::sort(expected, std::greater{});
        expected.resize(std::min(expected.size(), SlowestRequests::kCapacity));
        std::vector<std::uint64_t> listed;
        for (const RequestTrace* trace : slowest.list(1000, now_us)) listed.push_back(trace->active_ns);
        CHECK(listed == expected);
    }
}
