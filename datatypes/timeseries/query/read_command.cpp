// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/read_command.h"

#include "datatypes/extension/extension.h"
#include "datatypes/timeseries/access.h"
#include "datatypes/timeseries/query/commands.h"
#include "datatypes/timeseries/query/range_scan.h"

namespace keel::timeseries {

namespace {

constexpr ErrorText kBadReadCursor{"ERR TSDB: invalid timestamp"};
constexpr ErrorText kBadReadCount{"ERR TSDB: min_count and max_count must be positive integers"};
constexpr ErrorText kReadCountsConflict{"ERR TSDB: min_count must not be greater than max_count"};
constexpr ErrorText kReadCannotBlock{"ERR TSDB: BLOCK is not allowed inside MULTI or a script"};
constexpr std::size_t kReadKeyWord = 1;
constexpr std::size_t kReadCursorWord = 2;

struct ReadRequest {
    std::uint64_t cursor = 0;  // may be one past the largest timestamp
    std::int64_t timeout_ms = 0;
    std::uint64_t min_count = 0;  // 0: without BLOCK
    std::uint64_t max_count = std::numeric_limits<std::uint64_t>::max();

    [[nodiscard]] Timestamp from() const { return static_cast<Timestamp>(cursor); }
    [[nodiscard]] bool finds_samples(const Series* series) const {
        return series != nullptr && series->last() != nullptr &&
               static_cast<std::uint64_t>(series->last()->time) >= cursor;
    }
};

Result<std::uint64_t> resolve_cursor(Bytes word, const Series* series) {
    if (const auto literal = parse_unsigned(word)) return *literal;
    if (word != "-" && word != "+" && word != "$") return kBadReadCursor;
    if (series == nullptr || series->last() == nullptr) return 0;
    const Timestamp time = word == "-" ? earliest_time(*series).value_or(0) : series->last()->time;
    return static_cast<std::uint64_t>(time) + (word == "$" ? 1 : 0);
}

Result<std::uint64_t> parse_read_count(Bytes word) {
    const std::uint64_t count = parse_unsigned(word).value_or(0);
    if (count == 0) return kBadReadCount;
    return count;
}

// Reads the arguments after the key.
Result<ReadRequest> parse_read(Args& args, const Series* series) {
    ReadRequest request;
    KEEL_TRY(request.cursor, resolve_cursor(args.next<Bytes>(), series));
    while (args.more()) {
        if (args.left() > 2 && args.accept("BLOCK")) {
            KEEL_TRY(request.timeout_ms, parse_timeout_ms(args.next<Bytes>()));
            KEEL_TRY(request.min_count, parse_read_count(args.next<Bytes>()));
        } else if (args.accept_with_value("MAX_COUNT")) {
            KEEL_TRY(request.max_count, parse_read_count(args.next<Bytes>()));
        } else {
            return errors::wrong_arity("ts.read");
        }
    }
    if (request.min_count > request.max_count) return kReadCountsConflict;
    return request;
}

// Runs after every write to the key of a blocked client, so it decodes at most one chunk.
bool has_min_count(const Series& series, const ReadRequest& request) {
    const Timestamp from = std::max(request.from(), series.retained_from());
    const Samples::Chunks& chunks = series.samples.chunks();
    std::uint64_t count = 0;
    auto chunk = std::prev(chunks.end());
    for (; chunk != chunks.begin() && chunk->first >= from; --chunk) {
        count += chunk->second.size();
        if (count >= request.min_count) return true;
    }
    if (count + chunk->second.size() < request.min_count) return false;
    for (Samples::Cursor cursor = series.range(from, chunk->second.last().time); cursor.next() != nullptr;) ++count;
    return count >= request.min_count;
}

Status wait_for_samples(Context& cx, const ReadRequest& request) {
    std::vector<std::string> words{cx.args.words().begin(), cx.args.words().end()};
    words[kReadCursorWord] = std::to_string(request.cursor);
    return cx.wait({.keys = cx.args.words().subspan(kReadKeyWord, 1),
                    .type = Series::kType,
                    .timeout_ms = request.timeout_ms,
                    .also_when_gone = true,
                    .instead = std::move(words)});
}

Status ts_read(Context& cx) {
    KEEL_TRY(const Series* const series, extension::read<Series>(cx, cx.next_key()));
    KEEL_TRY(const ReadRequest request, parse_read(cx.args, series));
    if (request.min_count != 0) {
        if (cx.caller->deny_blocking) return kReadCannotBlock;
        if (!request.finds_samples(series) || !has_min_count(*series, request)) return wait_for_samples(cx, request);
    }
    if (!request.finds_samples(series)) {
        cx.reply().empty_array();
        return {};
    }
    QueryOptions options;
    options.named = {series};
    options.from = request.from();
    options.count = request.max_count;
    return Query::run(cx, std::move(options), ReplyKind::array, write_named_range);
}

constexpr Bytes kNotCacheable[] = {"dont_cache"};

constexpr CommandSpec kReadCommand[] = {
    {.name = "ts.read",
     .run = ts_read,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::timeseries,
     .keys = one_key(Use::read),
     .group = Group::timeseries,
     .since = "8.10.0",
     .complexity = "O(log N + M) where N is the number of chunks and M that of samples returned",
     .summary = "Returns the samples from a timestamp on, and optionally blocks until there are enough.",
     .syntax = "key timestamp [BLOCK milliseconds:integer min-count:integer] [MAX_COUNT max-count:integer]",
     .tips = kNotCacheable},
};

}  // namespace

void write_available_samples(const Database& db, std::span<const Bytes> words, Reply& out) {
    const Series* const series = peek_series(db, words[kReadKeyWord]);
    Args args{words, kReadCursorWord};
    const Result<ReadRequest> request = parse_read(args, series);
    if (!request || !request->finds_samples(series)) return out.empty_array();

    DeferredLength length = out.deferred_array();
    Samples::Cursor cursor = series->range(request->from(), kMaxTimestamp);
    std::uint64_t count = 0;
    for (const Sample* next = cursor.next(); next != nullptr && count < request->max_count; next = cursor.next()) {
        write_sample(out, next);
        ++count;
    }
    length.end(count);
}

void add_read_command(Registry& registry) { registry.add(kReadCommand); }

}  // namespace keel::timeseries
