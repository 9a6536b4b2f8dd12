// SPDX-License-Identifier: BSD-3-Clause
//
// XNACK: releases pending entries without acknowledging them, so that any consumer can claim them at once.
//
// The mode sets the delivery count: SILENT subtracts one, FAIL keeps it, FATAL sets the maximum. RETRYCOUNT overrides it.
//
// The command is propagated as a script, because a server without XNACK would discard the enclosing transaction. There
// the script assigns the entries to kPlaceholderConsumer with delivery time 0, which also makes them claimable at once.
#include <algorithm>
#include <limits>

#include "datatypes/command/propagated_scripts.h"
#include "datatypes/stream/families.h"
#include "datatypes/stream/lookup.h"
#include "protocol/base/number.h"

namespace keel::stream {

namespace {

constexpr ErrorText kNackMode{"ERR mode must be SILENT, FAIL, or FATAL"};
constexpr ErrorText kNackBadCount{"ERR numids must be a positive integer"};
constexpr ErrorText kNackTooFewIds{"ERR number of IDs doesn't match numids"};
constexpr ErrorText kNackNoIds{"ERR syntax error, expected IDS keyword"};
constexpr ErrorText kNackRetryCount{"ERR Invalid RETRYCOUNT value, must be >= 0"};

struct NackOptions {
    bool silent = false;
    bool force = false;
    std::optional<std::int64_t> deliveries{};
    std::span<const Bytes> ids{};
};

Result<std::span<const Bytes>> read_nack_ids(Args& args) {
    const auto count = parse_integer(args.next<Bytes>());
    if (!count || *count < 1 || *count > std::numeric_limits<std::int32_t>::max()) return kNackBadCount;
    if (static_cast<std::size_t>(*count) > args.left()) return kNackTooFewIds;
    const auto ids = args.words().subspan(args.position(), static_cast<std::size_t>(*count));
    args.skip(ids.size());
    return ids;
}

Result<NackOptions> read_nack_options(Args& args) {
    NackOptions out;
    if (args.accept("SILENT")) {
        out.silent = true;
    } else if (args.accept("FATAL")) {
        out.deliveries = Nack::kMaxDeliveries;
    } else if (!args.accept("FAIL")) {
        return kNackMode;
    }
    while (args.more()) {
        if (args.accept_with_value("IDS")) {
            KEEL_TRY(out.ids, read_nack_ids(args));
        } else if (args.accept_with_value("RETRYCOUNT")) {
            out.deliveries = args.next<std::int64_t>();
            KEEL_TRY(args.checked());
            if (*out.deliveries < 0) return kNackRetryCount;
        } else if (args.accept("FORCE")) {
            out.force = true;
        } else {
            constexpr std::size_t kMaxQuotedBytes = 128;
            const Bytes option = args.peek().substr(0, std::min(args.peek().find('\0'), kMaxQuotedBytes));
            return Error{"ERR Unrecognized XNACK option '" + std::string{option} + "'"};
        }
    }
    if (out.ids.empty()) return kNackNoIds;
    return out;
}

void replicate_released(Context& cx, Bytes key, Bytes name, Group& group, std::span<const StreamId> ids) {
    if (!cx.effects.heard()) return;
    std::vector<std::string> command{"EVAL", Blob{kNackScript}, "1", Blob{key}, Blob{name}};
    for (const StreamId id : ids) {
        command.push_back(IdText{id}.str());
        command.push_back(integer_text(group.pending_at(id)->times));
    }
    cx.effects.replicate_as(cx.db().index(), std::move(command));
}

// XNACK key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE]
Status xnack(Context& cx) {
    const Key key = cx.next_key();
    const auto name = cx.args.next<Bytes>();
    KEEL_TRY(Stream* const stream, write_stream(cx, key));
    Group* group = stream != nullptr ? stream->group(name) : nullptr;
    if (group == nullptr) return no_key_or_group(key.text, name);
    KEEL_TRY(const NackOptions options, read_nack_options(cx.args));
    KEEL_TRY(std::vector<StreamId> ids, read_ids(options.ids));

    std::erase_if(
        ids, [&](StreamId id) { return group->pending_at(id) == nullptr && !(options.force && stream->contains(id)); });
    for (const StreamId id : ids) {
        Nack& nack = group->release(id);
        if (options.silent && nack.times > 0) --nack.times;
        nack.times = options.deliveries.value_or(nack.times);
    }
    if (!ids.empty()) {
        cx.changed(key.text, events::kNone);  // wakes clients blocked in XREADGROUP CLAIM
        cx.effects.count(ids.size() - 1);
        replicate_released(cx, key.text, name, *group, ids);
    }
    cx.reply().integer(static_cast<std::int64_t>(ids.size()));
    return {};
}

constexpr CommandSpec kNackSpecs[] = {
    {.name = "xnack",
     .run = xnack,
     .arity = at_least(7),
     .flags = Flag::write | Flag::fast,
     .categories = Category::stream,
     .keys = one_key(Use::rw | Use::update),
     .group = keel::Group::stream,
     .since = "8.8.0",
     .complexity = "O(log N) for each ID, where N is the number of pending entries in the group",
     .summary = "Releases pending entries without acknowledging them, so that any consumer can claim them at once.",
     .syntax =
         "key group mode=(SILENT|FAIL|FATAL) ids=(IDS numids:integer id [id ...]) [RETRYCOUNT count:integer] [FORCE]"},
};

}  // namespace

const std::span<const CommandSpec> kNackCommands{kNackSpecs};

}  // namespace keel::stream
