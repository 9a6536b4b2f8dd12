// SPDX-License-Identifier: BSD-3-Clause
//
// Streams: messages that must not come twice (XADD IDMP).
//
//     XCFGSET XIDMPRECORD
//
// Log and replicas get an XADD with the id that the entry was given, and these two. A server that does not know them has
// the same entries, but would take a message twice.
#include <algorithm>

#include "datatypes/stream/families.h"
#include "datatypes/stream/lookup.h"
#include "datatypes/stream/replicate.h"

namespace keel::stream {

namespace {

// ---- XCFGSET ----

constexpr ErrorText kNothingSet{"ERR At least one parameter must be specified"};

struct LimitOption {
    Bytes name;
    std::uint32_t Producers::Limits::*field;
    ErrorText twice;
    ErrorText out_of_range;
};
constexpr LimitOption kLimitOptions[] = {
    {"IDMP-DURATION",
     &Producers::Limits::seconds,
     {"ERR IDMP-DURATION specified multiple times"},
     {"ERR IDMP-DURATION must be between 1 and 86400 seconds"}},
    {"IDMP-MAXSIZE",
     &Producers::Limits::most,
     {"ERR IDMP-MAXSIZE specified multiple times"},
     {"ERR IDMP-MAXSIZE must be between 1 and 10000 entries"}},
};

// Fields that are not given stay 0.
Result<Producers::Limits> read_limits(Args& args) {
    Producers::Limits out{.seconds = 0, .most = 0};
    while (args.more()) {
        const auto* const option = std::ranges::find_if(
            kLimitOptions, [&](const LimitOption& one) { return args.accept_with_value(one.name); });
        if (option == std::ranges::end(kLimitOptions)) return errors::kSyntax;
        if (out.*option->field != 0) return option->twice;
        const auto value = args.next<std::int64_t>();
        KEEL_TRY(args.checked());
        const auto largest = static_cast<std::int64_t>(Producers::kLargest.*option->field);
        if (value < 1 || value > largest) return option->out_of_range;
        out.*option->field = static_cast<std::uint32_t>(value);
    }
    if (out.seconds == 0 && out.most == 0) return kNothingSet;
    return out;
}

// XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE entries]
Status xcfgset(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(Stream * stream, write_stream(cx, key));
    if (stream == nullptr) return errors::kNoSuchKey;
    KEEL_TRY(Producers::Limits limits, read_limits(cx.args));
    const Producers::Limits before = stream->idmp_limits();
    if (limits.seconds == 0) limits.seconds = before.seconds;
    if (limits.most == 0) limits.most = before.most;
    // On replay the limits are stored even if they equal the local defaults, which may change before the next start.
    if (limits != before || cx.args.logged()) {
        stream->ensure_producers().limit(limits);
        cx.changed(key.text, events::kNone);
        replicate_idmp_limits(cx, key.text, limits);
    }
    cx.reply().ok();
    return {};
}

// ---- XIDMPRECORD ----

constexpr ErrorText kEmptyProducer{"ERR producer ID must be non-empty"};
constexpr ErrorText kEmptyMessage{"ERR idempotent ID must be non-empty"};
constexpr ErrorText kNoMessageThere{"ERR No such message in stream"};
constexpr ErrorText kOtherEntry{"ERR IID already exists for this producer with a different stream ID"};

// XIDMPRECORD key producer message id
Status xidmprecord(Context& cx) {
    const Key key = cx.next_key();
    const auto producer = cx.args.next<Bytes>();
    const auto message = cx.args.next<Bytes>();
    KEEL_TRY(const StreamId id, read_id(cx.args.next<Bytes>()));
    if (producer.empty()) return kEmptyProducer;
    if (message.empty()) return kEmptyMessage;
    KEEL_TRY(Stream * stream, write_stream(cx, key));
    if (stream == nullptr) return errors::kNoSuchKey;
    if (!stream->contains(id)) return kNoMessageThere;
    const auto before =
        stream->producers == nullptr ? std::nullopt : stream->producers->find(producer, message, cx.now());
    if (before && *before != id && !cx.args.logged()) return kOtherEntry;
    if (before != id) {
        cx.changed(key.text, events::kNone);
        record_message(cx, key.text, *stream, producer, message, id);
    }
    cx.reply().ok();
    return {};
}

// ---- Rows ----

constexpr CommandSpec kProducerRows[] = {
    {.name = "xcfgset",
     .run = xcfgset,
     .arity = at_least(2),
     .flags = Flag::write | Flag::fast,
     .categories = Category::stream,
     .keys = one_key(Use::rw | Use::update),
     .group = keel::Group::stream,
     .since = "8.6.0",
     .complexity = "O(1); if a limit changes, O(N) where N is the number of idempotent IDs removed",
     .summary = "Sets how long, and how many, idempotent IDs a stream keeps for XADD IDMP.",
     .syntax = "key [IDMP-DURATION duration:integer] [IDMP-MAXSIZE maxsize:integer]"},
    {.name = "xidmprecord",
     .run = xidmprecord,
     .arity = exactly(5),
     .flags = Flag::write | Flag::denyoom | Flag::fast,
     .categories = Category::stream,
     .keys = one_key(Use::rw | Use::update),
     .group = keel::Group::stream,
     .since = "8.6.2",
     .complexity = "O(log N) where N is the number of idempotent IDs kept",
     .summary = "Records the entry ID of an idempotent message. Used by replication and the AOF.",
     .syntax = "key producer-id idempotent-id stream-id"},
};

}  // namespace

const std::span<const CommandSpec> kProducerCommands{kProducerRows};

}  // namespace keel::stream
