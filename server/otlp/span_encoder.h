// SPDX-License-Identifier: BSD-3-Clause
//
// Spans in OTLP's JSON encoding: ids are hexadecimal, enums are numbers, and 64-bit integers are strings.
//
//     SET                  server span, with the attributes of the database semantic conventions
//      |- execution        a child for each phase, unless the request has only executed
//      |- write_through
//      `- save users       a job of a backing store
//          `- postgresql   the time that the connector reports for the database
#pragma once

#include <fmt/format.h>

#include "protocol/base/random.h"
#include "server/metrics/request_trace.h"
#include "server/otlp/destination.h"

namespace keel::otlp {

struct JobSpan {
    TraceContext context;
    std::uint64_t parent_span_id = 0;
    Bytes operation;  // "load" or "save"
    Bytes store;
    std::size_t rows = 0;
    std::int64_t start_us = 0;  // Unix time
    std::int64_t duration_us = 0;
    Bytes error_code;
    Bytes database;                // a value of db.system.name; empty if the connector has reported none
    std::int64_t database_us = 0;  // at most duration_us
};

struct EncodedSpans {
    Bytes json;  // each span is followed by a comma
    std::uint64_t count;
};

// Each result is valid until the next call.
class SpanEncoder {
  public:
    explicit SpanEncoder(std::uint64_t seed) : random_(seed) {}

    [[nodiscard]] EncodedSpans encode(const RequestTrace& request);
    [[nodiscard]] EncodedSpans encode(const JobSpan& job);

  private:
    enum class Kind : std::uint8_t { internal = 1, server = 2, client = 3 };
    struct Span {
        TraceContext context;
        std::uint64_t parent_span_id;
        Bytes name;
        Kind kind;
        std::uint64_t start_ns;
        std::uint64_t duration_ns;
    };

    [[nodiscard]] TraceContext child_of(const TraceContext& parent);
    void begin_span(const Span& span);
    void end_span(Bytes error_code);
    void add_client(const RequestTrace& request);

    Random random_;
    fmt::memory_buffer out_;
};

// The body of an export request. `spans` are one or more EncodedSpans.
[[nodiscard]] std::string encode_request(const Pairs& resource, Bytes spans);

}  // namespace keel::otlp
