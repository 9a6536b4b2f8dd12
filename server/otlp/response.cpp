// SPDX-License-Identifier: BSD-3-Clause
#include "server/otlp/response.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <ctime>

#include "conf/redaction.h"
#include "datatypes/json/parser.h"
#include "protocol/base/number.h"
#include "protocol/base/single_line.h"

namespace keel::otlp {

namespace {

json::Node member_of(json::Node object, Bytes name) {
    const std::optional<json::Child> found = object.find(name);
    return found ? found->value : json::Node{};
}

using Secrets = std::span<const std::string>;

Bytes string_of(json::Node node) { return node.kind() == json::Kind::string ? node.string() : Bytes{}; }

Bytes trimmed_body(Bytes body) {
    constexpr Bytes kBlanks = " \t\r\n";
    body.remove_prefix(std::min(body.find_first_not_of(kBlanks), body.size()));
    return body.substr(0, body.find_last_not_of(kBlanks) + 1);
}

// ": " and the start of the text, or nothing.
std::string explanation_of(Bytes text, Secrets secrets) {
    constexpr std::size_t kMaxBytes = 256;
    std::string shown;
    std::size_t secret_end = 0;
    for (std::size_t at = 0; at < std::min(text.size(), kMaxBytes); ++at) {
        const bool continues_secret = at < secret_end;
        for (const std::string& secret : secrets) {
            if (text.substr(at).starts_with(secret)) secret_end = std::max(secret_end, at + secret.size());
        }
        if (at >= secret_end)
            shown += text[at];
        else if (!continues_secret)
            shown += kRedactedText;
    }
    return shown.empty() ? shown : ": " + single_line(shown);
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

// Web servers accept any request. A collector replies with the request's content type, but some accept the spans and
// reply with a word of text, which therefore is only a warning.
Outcome outcome_of_other_content(const Response& response, std::uint64_t sent_spans, Secrets secrets) {
    constexpr Bytes kAdvice = "otlp-endpoint must name the port for OTLP/HTTP, usually 4318";
    const std::string type = lower(response.content_type);
    const Bytes text = trimmed_body(response.body);
    if (type.find("html") != std::string::npos || text.starts_with('<'))
        return {.rejected_spans = sent_spans, .message = fmt::format("the response is a web page; {}", kAdvice)};
    if (text.empty() || type.find("json") != std::string::npos || type.find("protobuf") != std::string::npos) return {};
    return {.message = fmt::format("the response is not OTLP{}; {}", explanation_of(text, secrets), kAdvice)};
}

Outcome outcome_of_success(json::Node body, std::uint64_t sent_spans, Secrets secrets) {
    const json::Node partial = member_of(body, "partialSuccess");
    const std::uint64_t rejected = std::min(count_of(member_of(partial, "rejectedSpans")), sent_spans);
    const std::string explanation = explanation_of(string_of(member_of(partial, "errorMessage")), secrets);
    if (rejected == 0 && explanation.empty()) return {};
    return {.rejected_spans = rejected,
            .message = fmt::format("the collector rejected {} of {} spans{}", rejected, sent_spans, explanation)};
}

}  // namespace

Outcome outcome_of(const Result<Response>& response, std::uint64_t sent_spans, std::int64_t now_s, Secrets secrets) {
    if (!response) return {.is_retryable = true, .message = std::string{response.error().text()}};
    const Result<json::Value> parsed = json::parse(response->body);
    const json::Node body = parsed ? parsed->node() : json::Node{};
    const unsigned status = response->status;
    if (status / 100 == 2)
        return parsed ? outcome_of_success(body, sent_spans, secrets)
                      : outcome_of_other_content(*response, sent_spans, secrets);

    Bytes text = string_of(member_of(body, "message"));
    if (text.empty() && response->body != "{}") text = trimmed_body(response->body);
    Outcome outcome{.is_retryable = status == 429 || status == 502 || status == 503 || status == 504,
                    .message = fmt::format("HTTP status {}{}", status, explanation_of(text, secrets))};
    if (outcome.is_retryable)
        outcome.retry_after_s = parse_retry_after(response->retry_after, now_s);
    else
        outcome.rejected_spans = sent_spans;
    return outcome;
}

}  // namespace keel::otlp
