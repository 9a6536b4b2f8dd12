// SPDX-License-Identifier: BSD-3-Clause
#include "server/otlp/response.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <ctime>

#include "datatypes/json/parser.h"
#include "protocol/base/number.h"
#include "protocol/base/single_line.h"

namespace keel::otlp {

namespace {

json::Node member_of(json::Node object, Bytes name) {
    const std::optional<json::Child> found = object.find(name);
    return found ? found->value : json::Node{};
}

// ": text", or nothing.
std::string explanation_of(json::Node node) {
    constexpr std::size_t kMaxBytes = 256;
    if (node.kind() != json::Kind::string || node.string().empty()) return {};
    return ": " + single_line(node.string().substr(0, kMaxBytes));
}

// Protobuf's JSON has 64-bit integers as strings or as numbers.
std::uint64_t count_of(json::Node node) {
    if (node.kind() == json::Kind::string) return parse_unsigned(node.string()).value_or(0);
    return node.kind() == json::Kind::integer && node.integer() > 0 ? static_cast<std::uint64_t>(node.integer()) : 0;
}

// Seconds, or an HTTP date.
std::int64_t parse_retry_after(const std::string& text, std::int64_t now_s) {
    constexpr std::int64_t kMaxSeconds = 3600;
    if (const auto seconds = parse_integer(text)) return std::clamp<std::int64_t>(*seconds, 0, kMaxSeconds);
    std::tm time{};
    if (::strptime(text.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &time) == nullptr) return 0;
    // timegm() takes a lock, which a forked child would inherit.
    const std::chrono::sys_days day{std::chrono::year{time.tm_year + 1900} / (time.tm_mon + 1) / time.tm_mday};
    const std::int64_t hours = std::int64_t{day.time_since_epoch().count()} * 24 + time.tm_hour;
    return std::clamp<std::int64_t>((hours * 60 + time.tm_min) * 60 + time.tm_sec - now_s, 0, kMaxSeconds);
}

Outcome outcome_of_success(json::Node body, std::uint64_t sent_spans) {
    const json::Node partial = member_of(body, "partialSuccess");
    const std::uint64_t rejected = std::min(count_of(member_of(partial, "rejectedSpans")), sent_spans);
    const std::string explanation = explanation_of(member_of(partial, "errorMessage"));
    if (rejected == 0 && explanation.empty()) return {};
    return {.rejected_spans = rejected,
            .message = fmt::format("the collector rejected {} of {} spans{}", rejected, sent_spans, explanation)};
}

}  // namespace

Outcome outcome_of(const Result<Response>& response, std::uint64_t sent_spans, std::int64_t now_s) {
    if (!response) return {.is_retryable = true, .message = std::string{response.error().text()}};
    const Result<json::Value> parsed = json::parse(response->body);
    const json::Node body = parsed ? parsed->node() : json::Node{};
    const unsigned status = response->status;
    if (status / 100 == 2) return outcome_of_success(body, sent_spans);

    Outcome outcome{.is_retryable = status == 429 || status == 502 || status == 503 || status == 504,
                    .message = fmt::format("HTTP status {}{}", status, explanation_of(member_of(body, "message")))};
    if (outcome.is_retryable)
        outcome.retry_after_s = parse_retry_after(response->retry_after, now_s);
    else
        outcome.rejected_spans = sent_spans;
    return outcome;
}

}  // namespace keel::otlp
