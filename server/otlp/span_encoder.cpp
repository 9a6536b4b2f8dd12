// SPDX-License-Identifier: BSD-3-Clause
//
// This runs in the event loop for each traced request, so it copies literals and parses no format strings.
#include "server/otlp/span_encoder.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "protocol/base/check.h"
#include "protocol/base/host.h"
#include "protocol/base/number.h"
#include "protocol/base/utf8.h"
#include "server/process/version.h"

namespace keel::otlp {

namespace {

using JsonBuffer = fmt::memory_buffer;
struct HexId {
    std::uint64_t value;
};
struct QuotedText {
    Bytes text;
};

constexpr std::size_t max_size_of(Bytes text) { return text.size(); }
constexpr std::size_t max_size_of(std::uint64_t /*number*/) { return kIntegerChars; }
constexpr std::size_t max_size_of(HexId /*id*/) { return 16; }
constexpr std::size_t max_size_of(QuotedText part) { return 2 + part.text.size() * Bytes{R"(\\xNN)"}.size(); }

// Each returns the end of what it has written.
[[gnu::always_inline]] inline char* write_part(char* at, Bytes text) {
    std::memcpy(at, text.data(), text.size());
    return at + text.size();
}

char* write_part(char* at, std::uint64_t number) { return at + write_unsigned(at, number); }

char* write_part(char* at, HexId id) {
    static constexpr auto kDigitPairs = [] {
        constexpr Bytes kDigits = "0123456789abcdef";
        std::array<std::array<char, 2>, 256> pairs{};
        for (std::size_t i = 0; i < pairs.size(); ++i) pairs[i] = {kDigits[i / 16], kDigits[i % 16]};
        return pairs;
    }();
    for (std::size_t i = 0; i < 8; ++i) store(at + 2 * i, kDigitPairs[(id.value >> (56 - 8 * i)) & 255U]);
    return at + 16;
}

[[gnu::noinline]] char* write_escaped(char* at, Bytes text) {
    std::string escaped;
    append_quoted_utf8(escaped, text);
    KEEL_CHECK(escaped.size() <= max_size_of(QuotedText{text}));
    return write_part(at, escaped);
}

char* write_part(char* const begin, QuotedText part) {
    char* at = begin;
    *at++ = '"';
    for (const char c : part.text) {
        if (c < ' ' || c > '~' || c == '"' || c == '\\') return write_escaped(begin, part.text);
        *at++ = c;
    }
    *at++ = '"';
    return at;
}

[[gnu::always_inline]] inline void put(JsonBuffer& out, const auto&... parts) {
    out.reserve((out.size() + ... + max_size_of(parts)));
    char* at = out.data() + out.size();
    ((at = write_part(at, parts)), ...);
    out.resize(static_cast<std::size_t>(at - out.data()));
}

// Each element of a list is followed by a comma, until this removes the last.
void end_list(JsonBuffer& out) {
    if (out[out.size() - 1] == ',') out.resize(out.size() - 1);
    out.push_back(']');
}

[[gnu::always_inline]] inline void put_attribute(JsonBuffer& out, Bytes key, Bytes value) {
    if (!value.empty()) put(out, R"({"key":")", key, R"(","value":{"stringValue":)", QuotedText{value}, "}},");
}

void put_attribute(JsonBuffer& out, Bytes key, std::uint64_t value) {
    put(out, R"({"key":")", key, R"(","value":{"intValue":")", value, R"("}},)");
}

void put_attribute(JsonBuffer& out, Bytes key, const std::vector<std::string>& values) {
    if (values.empty()) return;
    put(out, R"({"key":")", key, R"(","value":{"arrayValue":{"values":[)");
    for (const std::string& value : values) put(out, R"({"stringValue":)", QuotedText{value}, "},");
    end_list(out);
    put(out, "}}},");
}

std::uint64_t ns_of(std::int64_t us) { return static_cast<std::uint64_t>(us) * 1000; }

}  // namespace

TraceContext SpanEncoder::child_of(const TraceContext& parent) {
    return {parent.trace_id, std::max<std::uint64_t>(random_.next(), 1), parent.is_sampled};
}

void SpanEncoder::begin_span(const Span& span) {
    const TraceContext& context = span.context;
    put(out_, R"({"traceId":")", HexId{context.trace_id[0]}, HexId{context.trace_id[1]}, R"(","spanId":")",
        HexId{context.span_id});
    if (span.parent_span_id != 0) put(out_, R"(","parentSpanId":")", HexId{span.parent_span_id});
    put(out_, R"(","name":)", QuotedText{span.name}, R"(,"kind":)", static_cast<std::uint64_t>(span.kind),
        R"(,"startTimeUnixNano":")", span.start_ns, R"(","endTimeUnixNano":")", span.start_ns + span.duration_ns,
        R"(","attributes":[)");
}

void SpanEncoder::end_span(Bytes error_code) {
    put_attribute(out_, "error.type", error_code);
    end_list(out_);
    if (!error_code.empty()) put(out_, R"(,"status":{"code":2})");
    put(out_, "},");
}

void SpanEncoder::add_client(const RequestTrace& request) {
    const Bytes address = request.client_address;
    put_attribute(out_, "client.address", host_part(address));
    if (const std::uint64_t port = parse_unsigned(address.substr(address.rfind(':') + 1)).value_or(0); port != 0)
        put_attribute(out_, "client.port", port);
    put_attribute(out_, "user.name", request.user);
    put_attribute(out_, "keel.client.name", request.client_name);
}

EncodedSpans SpanEncoder::encode(const RequestTrace& request) {
    out_.clear();
    std::string name = upper(request.command);
    std::ranges::replace(name, '|', ' ');
    const std::uint64_t start_ns = ns_of(request.start_us);
    begin_span({request.context, request.parent_span_id, name, Kind::server, start_ns, request.duration_ns});
    put(out_, R"({"key":"db.system.name","value":{"stringValue":"redis"}},)",
        R"({"key":"db.namespace","value":{"stringValue":")", static_cast<std::uint64_t>(request.db), R"("}},)");
    put_attribute(out_, "db.operation.name", name);
    if (request.error_code != "DISCONNECTED") put_attribute(out_, "db.response.status_code", request.error_code);
    add_client(request);
    put_attribute(out_, "keel.keys", request.keys);
    end_span(request.error_code);
    if (request.phases.size() == 1 && request.phases[0].phase == RequestPhase::execution)
        return {{out_.data(), out_.size()}, 1};

    for (const PhaseSpan& phase : request.phases) {
        begin_span({child_of(request.context), request.context.span_id, phase_name(phase.phase), Kind::internal,
                    start_ns + phase.offset_ns, phase.duration_ns});
        end_span({});
    }
    return {{out_.data(), out_.size()}, 1 + request.phases.size()};
}

EncodedSpans SpanEncoder::encode(const JobSpan& job) {
    out_.clear();
    const std::string name = fmt::format("{} {}", job.operation, job.store);
    begin_span({job.context, job.parent_span_id, name, Kind::client, ns_of(job.start_us), ns_of(job.duration_us)});
    put_attribute(out_, "keel.store.name", job.store);
    put_attribute(out_, "keel.store.rows", job.rows);
    end_span(job.error_code);
    if (job.database.empty()) return {{out_.data(), out_.size()}, 1};

    // It ends with the job, so the connector's clock need not be synchronized.
    begin_span({child_of(job.context), job.context.span_id, job.database, Kind::client,
                ns_of(job.start_us + job.duration_us - job.database_us), ns_of(job.database_us)});
    put_attribute(out_, "db.system.name", job.database);
    if (job.rows > 1) put_attribute(out_, "db.operation.batch.size", job.rows);
    end_span(job.error_code);
    return {{out_.data(), out_.size()}, 2};
}

std::string encode_request(const Pairs& resource, Bytes spans) {
    JsonBuffer head;
    put(head, R"({"resourceSpans":[{"resource":{"attributes":[)");
    for (const auto& [key, value] : resource)
        put(head, R"({"key":)", QuotedText{key}, R"(,"value":{"stringValue":)", QuotedText{value}, "}},");
    end_list(head);
    put(head, R"(},"scopeSpans":[{"scope":{"name":"keel","version":)", QuotedText{kKeelVersion}, R"(},"spans":[)");
    constexpr Bytes kTail = "]}]}]}";
    std::string body;
    body.reserve(head.size() + spans.size() + kTail.size());
    body.append(head.data(), head.size()).append(spans.substr(0, spans.size() - 1)).append(kTail);
    return body;
}

}  // namespace keel::otlp
