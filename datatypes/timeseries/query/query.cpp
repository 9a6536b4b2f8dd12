// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/query.h"

#include <charconv>
#include <cmath>

#include "datatypes/timeseries/rules/link_access.h"

namespace keel::timeseries {

namespace {

// A query that ends within these steps does not queue behind the sliced commands of other clients.
constexpr int kImmediateSteps = 8;

// As Redis prints 0.74: 7.4E-1.
Bytes scientific_text(double value, std::span<char> buffer) {
    char* const begin = buffer.data();
    char* const end = std::to_chars(begin, begin + buffer.size(), value, std::chars_format::scientific).ptr;
    char* to = std::find(begin, end, 'e');
    const char* digits = to + 2;
    *to++ = 'E';
    if (*to == '-') ++to;
    if (*digits == '0') ++digits;
    while (digits != end) *to++ = *digits++;
    return {begin, to};
}

}  // namespace

Query::Query(Context& cx, QueryOptions parsed)
    : options(std::move(parsed)),
      access(cx.key_access()),
      view(cx.keyspace, cx.db(), options),
      reply(buffer_, cx.reply().protocol()),
      nested(nested_buffer_, cx.reply().protocol()),
      budget_(RequestBudget::at_ceiling(cx)) {}

Status Query::run(Context& cx, QueryOptions options, ReplyKind kind, Body body) {
    auto query = std::make_unique<Query>(cx, std::move(options));
    for (const Series* const series : query->options.named) KEEL_TRY(query->require_sources_of(*series));
    query->steps_ = body(*query);
    for (std::int64_t steps = 1; query->step(nullptr); ++steps) {
        if (steps != kImmediateSteps || !may_slice(cx)) continue;
        query->access.detach();
        const auto start = [&query](SlicedOutput& out) { return continue_in_slices(std::move(query), out); };
        KEEL_TRY(cx.slicer->reply(cx, kind, nullptr, start));
        // If the command was queued instead, it will look its keys up again.
        if (query != nullptr) cx.keyspace.counters.hits -= query->options.named.size();
        return {};
    }
    return query->send(cx.reply(), kind);
}

Steps Query::continue_in_slices(std::unique_ptr<Query> query, SlicedOutput& out) {
    while (query->step(&out.reply)) co_await kEndOfStep;
    out.length = query->length;
    if (!query->status_) {
        out.reply.output().clear();
        out.reply.error(query->status_.error());
    }
    co_await kEndOfStep;
    for (Steps release = query->view.release(); release.step();) co_await kEndOfStep;
}

// The reply is measured as the output limit measures it, so that the client gets an error and is not closed.
bool Query::step(Reply* sliced) {
    spent_ = 0;
    const bool has_more = memory_.measure([&] {
        const bool is_suspended = steps_.step();
        if (sliced != nullptr && sliced->muted()) buffer_.clear();
        if (sliced != nullptr && !buffer_.empty()) sliced->output().append(std::move(buffer_));
        return is_suspended;
    });
    const std::size_t reply_bytes = buffer_.memory_bytes() + nested_buffer_.memory_bytes() +
                                    (sliced == nullptr ? 0 : sliced->output().memory_bytes());
    if (status_) status_ = budget_.check(reply_bytes, memory_.bytes());
    return has_more && status_.has_value();
}

Status Query::send(Reply& out, ReplyKind kind) {
    if (!status_ || out.muted()) return status_;
    if (kind == ReplyKind::map)
        out.map(length);
    else if (kind == ReplyKind::set)
        out.set(length);
    else
        out.array(length);
    out.output().append(std::move(buffer_));
    return {};
}

void Query::fail(Error error) {
    status_ = std::move(error);
    spent_ = kStepCost;
}

Status Query::require_sources_of(const Series& series) const {
    if (!options.latest) return {};
    return require_sources(access, series, [this](Bytes key) { return view.find(key); });
}

void Query::end_nested(std::size_t count) {
    reply.array(count);
    buffer_.append(std::move(nested_buffer_));
}

void write_value(Reply& out, double value) {
    if (out.protocol() == 3) return out.number(value);
    if (std::isnan(value)) return out.simple("NaN");
    if (std::isinf(value)) return out.simple(value < 0 ? "-Infinity" : "Infinity");
    constexpr double kMaxPlainValue = 1e17;
    char text[kDoubleChars];
    if (value != 0 && (std::abs(value) < 1 || std::abs(value) >= kMaxPlainValue))
        return out.simple(scientific_text(value, text));
    out.simple({text, std::to_chars(text, std::end(text), value, std::chars_format::fixed).ptr});
}

void write_row(Reply& out, Timestamp time, std::span<const double> values) {
    out.array(1 + values.size());
    out.integer(time);
    for (const double value : values) write_value(out, value);
}

void write_sample(Reply& out, const Sample* sample) {
    if (sample == nullptr) return out.empty_array();
    write_row(out, sample->time, {&sample->value, 1});
}

}  // namespace keel::timeseries
