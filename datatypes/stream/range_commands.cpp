// SPDX-License-Identifier: BSD-3-Clause
//
// Streams: entries of a range of ids.
//
//     XRANGE XREVRANGE
#include <algorithm>
#include <limits>

#include "datatypes/command/slicer.h"
#include "datatypes/stream/families.h"
#include "datatypes/stream/lookup.h"

namespace keel::stream {

namespace {

struct Range {
    StreamId from{};
    StreamId to{};
    std::optional<std::int64_t> count;
};

Result<Range> read_range(Args& args, Stream::Walk::Way way) {
    Bytes from = args.next<Bytes>();
    Bytes to = args.next<Bytes>();
    if (way == Stream::Walk::Way::down) std::swap(from, to);
    Range out;
    KEEL_TRY(out.from, read_start(from));
    KEEL_TRY(out.to, read_end(to));
    while (args.more()) {
        if (!args.accept_with_value("COUNT")) return errors::kSyntax;
        out.count = args.next<std::int64_t>();
        KEEL_TRY(args.checked());
    }
    return out;
}

// Estimated from the blocks that the range covers.
bool is_long(const Stream& stream, const Range& range) {
    const auto most = static_cast<std::uint64_t>(range.count.value_or(std::numeric_limits<std::int64_t>::max()));
    if (std::min(most, stream.length()) < kLongReplyElements) return false;
    return stream.estimate_entries(range.from, range.to, kLongReplyElements) >= kLongReplyElements;
}

Steps range_in_steps(const Stream& stream, Range range, Stream::Walk::Way way, SlicedOutput& out) {
    StepMeter meter;
    for (Stream::Walk walk{stream, range.from, range.to, way}; walk.next();) {
        const std::size_t before = out.reply.output().bytes();
        reply_entry(out.reply, walk);
        if (++out.length == static_cast<std::uint64_t>(range.count.value_or(0))) break;
        if (meter.add(out.reply.output().bytes() - before)) co_await kEndOfStep;
    }
}

Status range(Context& cx, Stream::Walk::Way way) {
    const Key key = cx.next_key();
    KEEL_TRY(const Range range, read_range(cx.args, way));
    const Entry* entry = cx.read(key);
    KEEL_TRY(expect_type(entry, Type::stream));
    const Stream* stream = stream_of(entry);
    if (stream == nullptr) {
        cx.reply().empty_array();
        return {};
    }
    if (range.count && *range.count <= 0) {
        cx.reply().null_array();
        return {};
    }
    if (is_long(*stream, range) && may_slice(cx)) {
        return cx.slicer->reply(cx, ReplyKind::array, entry,
                                [&](SlicedOutput& out) { return range_in_steps(*stream, range, way, out); });
    }
    DeferredLength entries = cx.reply().deferred_array();
    std::size_t shown = 0;
    for (Stream::Walk walk{*stream, range.from, range.to, way}; walk.next();) {
        reply_entry(cx.reply(), walk);
        if (++shown == static_cast<std::uint64_t>(range.count.value_or(0))) break;
    }
    entries.end(shown);
    return {};
}

// XRANGE key start end [COUNT count]
Status xrange(Context& cx) { return range(cx, Stream::Walk::Way::up); }

// XREVRANGE key end start [COUNT count]
Status xrevrange(Context& cx) { return range(cx, Stream::Walk::Way::down); }

// ---- Rows ----

constexpr CommandSpec ranges(Bytes name, Handler run, Bytes summary, Bytes syntax) {
    return {.name = name,
            .run = run,
            .arity = at_least(4),
            .flags = Flag::readonly,
            .categories = Category::stream,
            .keys = one_key(Use::read),
            .group = keel::Group::stream,
            .since = "5.0.0",
            .complexity = "O(N) where N is the number of entries returned",
            .summary = summary,
            .syntax = syntax};
}

constexpr CommandSpec kRangeRows[] = {
    ranges("xrange", xrange, "Returns the entries of a stream in a range of IDs.",
           "key start end [COUNT count:integer]"),
    ranges("xrevrange", xrevrange, "Returns the entries of a stream in a range of IDs, newest first.",
           "key end start [COUNT count:integer]"),
};

}  // namespace

const std::span<const CommandSpec> kRangeCommands{kRangeRows};

}  // namespace keel::stream
