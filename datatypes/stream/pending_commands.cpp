// SPDX-License-Identifier: BSD-3-Clause
//
// Streams: what consumers have pending.
//
//     XACK XACKDEL XPENDING
#include <algorithm>
#include <utility>

#include "datatypes/command/slicer.h"
#include "datatypes/stream/families.h"
#include "datatypes/stream/lookup.h"
#include "datatypes/stream/references.h"
#include "datatypes/stream/replicate.h"

namespace keel::stream {

namespace {

// XACK key group id [id ...]
Status xack(Context& cx) {
    const Key key = cx.next_key();
    const auto name = cx.args.next<Bytes>();
    KEEL_TRY(Stream* const stream, read_stream_to_modify(cx, key));
    Group* group = stream != nullptr ? stream->group(name) : nullptr;
    if (group == nullptr) {
        cx.reply().integer(0);
        return {};
    }
    KEEL_TRY(const std::vector<StreamId> ids, read_ids(cx.args.rest()));
    std::uint64_t acknowledged = 0;
    for (const StreamId id : ids) acknowledged += group->acknowledge(id) ? 1 : 0;
    cx.effects.count(acknowledged);
    cx.reply().integer(static_cast<std::int64_t>(acknowledged));
    return {};
}

// XACKDEL key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]
Status xackdel(Context& cx) {
    const Key key = cx.next_key();
    const auto name = cx.args.next<Bytes>();
    KEEL_TRY(Stream * stream, read_stream_to_modify(cx, key));
    KEEL_TRY(const IdsOption option, read_ids_option(cx.args));
    Group* group = stream != nullptr ? stream->group(name) : nullptr;
    if (group == nullptr) return reply_not_found(cx.reply(), option.ids.size());
    KEEL_TRY(const std::vector<StreamId> ids, read_ids(option.ids));
    std::vector<StreamId> acknowledged;
    std::vector<StreamId> deleted;
    if (option.references == References::erase && cx.effects.heard()) {
        std::vector<StreamId> own = ids;
        std::erase_if(own, [group](StreamId id) { return group->pending_at(id) == nullptr; });
        KEEL_TRY(replicate_references(cx, key.text, *stream, own));
    }
    cx.reply().array(ids.size());
    for (const StreamId id : ids) {
        Fate fate = Fate::none;
        if (group->acknowledge(id)) {
            cx.effects.count(1);
            acknowledged.push_back(id);
            fate = delete_entry(*stream, id, option.references);
            if (fate == Fate::none)
                fate = Fate::deleted;  // acknowledged, and gone before
            else if (fate == Fate::deleted)
                deleted.push_back(id);
        }
        cx.reply().integer(static_cast<std::int64_t>(fate));
    }
    if (acknowledged.empty()) return {};
    if (!deleted.empty()) cx.changed(key.text, events::kXDel);
    if (option.references != References::erase) replicate_acknowledged(cx, {key.text, name, *group}, acknowledged);
    replicate_deleted(cx, key.text, deleted);
    return {};
}

// ---- XPENDING ----

struct Question {
    bool detailed = false;
    std::int64_t min_idle_ms = 0;
    std::int64_t count = 0;
    StreamId from{};
    StreamId to{};
    std::optional<Bytes> consumer{};
};

Result<Question> read_question(Args& args) {
    Question out;
    if (!args.more()) return out;
    if (args.left() < 3 || args.left() > 6) return errors::kSyntax;
    out.detailed = true;
    if (args.accept("IDLE")) {
        out.min_idle_ms = args.next<std::int64_t>();
        KEEL_TRY(args.checked());
        if (args.left() < 3) return errors::kSyntax;
    }
    const auto from = args.next<Bytes>();
    const auto to = args.next<Bytes>();
    out.count = args.next<std::int64_t>();
    KEEL_TRY(args.checked());
    KEEL_TRY(out.from, read_start(from));
    KEEL_TRY(out.to, read_end(to));
    if (args.more()) out.consumer = args.next<Bytes>();
    return out;
}

void reply_summary(Reply& reply, const Group& group) {
    const Group::Pending& pending = group.pending();
    reply.array(4);
    reply.integer(static_cast<std::int64_t>(pending.size()));
    if (pending.empty()) {
        reply.null();
        reply.null();
        return reply.null_array();
    }
    reply_id(reply, pending.begin()->first);
    reply_id(reply, std::prev(pending.end())->first);
    DeferredLength consumers = reply.deferred_array();
    std::size_t shown = 0;
    for (const auto& [name, consumer] : group.consumers()) {
        if (consumer->pending.empty()) continue;
        reply.array(2);
        reply.bulk(Bytes{name});
        reply.bulk(static_cast<std::int64_t>(consumer->pending.size()));
        ++shown;
    }
    consumers.end(shown);
}

void reply_pending(Reply& reply, StreamId id, const Nack& nack, UnixMs now) {
    reply.array(4);
    reply_id(reply, id);
    reply.bulk(nack.owner_name());
    reply.integer(nack.is_released() ? -1 : std::max<std::int64_t>(now - nack.given_at, 0));
    reply.integer(nack.times);
}

// `ids` are those of the group or of one consumer.
template <typename Ids>
Steps reply_details(Reply& reply, const Group& group, const Ids& ids, Question question, UnixMs now, std::size_t& shown) {
    StepMeter meter;
    for (auto at = ids.lower_bound(question.from); at != ids.end() && std::cmp_less(shown, question.count); ++at) {
        StreamId id;
        const Nack* nack = nullptr;
        if constexpr (std::is_same_v<Ids, Group::Pending>) {
            id = at->first;
            nack = &at->second;
        } else {
            id = *at;
            nack = &group.pending().at(id);
        }
        if (id > question.to) break;
        if (nack->is_idle_for(question.min_idle_ms, now)) {
            reply_pending(reply, id, *nack, now);
            ++shown;
        }
        if (meter.add(nack->owner_name().size())) co_await kEndOfStep;
    }
}

// With IDLE, it may look at every pending entry, although that takes little time for each.
bool is_long(const Question& question, std::size_t pending) {
    constexpr std::size_t kSkippedPerShown = 32;
    if (question.min_idle_ms != 0 && pending >= kSkippedPerShown * kLongReplyElements) return true;
    return pending >= kLongReplyElements && std::cmp_greater_equal(question.count, kLongReplyElements);
}

Status show_details(Context& cx, const Entry& entry, const Group& group, const Question& question) {
    const Consumer* consumer = question.consumer ? group.find(*question.consumer) : nullptr;
    if (question.consumer && consumer == nullptr) {
        cx.reply().empty_array();
        return {};
    }
    const auto steps = [&](Reply& reply, std::size_t& shown) {
        return consumer != nullptr ? reply_details(reply, group, consumer->pending, question, cx.now(), shown)
                                   : reply_details(reply, group, group.pending(), question, cx.now(), shown);
    };
    if (is_long(question, consumer != nullptr ? consumer->pending.size() : group.pending().size()) && may_slice(cx))
        return cx.slicer->reply(cx, ReplyKind::array, &entry, [&](SlicedOutput& out) { return steps(out.reply, out.length); });
    DeferredLength entries = cx.reply().deferred_array();
    std::size_t shown = 0;
    steps(cx.reply(), shown).finish();
    entries.end(shown);
    return {};
}

// XPENDING key group [[IDLE min-idle-time] start end count [consumer]]
Status xpending(Context& cx) {
    const Key key = cx.next_key();
    const auto name = cx.args.next<Bytes>();
    KEEL_TRY(const Question question, read_question(cx.args));
    const Entry* entry = cx.read(key);
    KEEL_TRY(expect_type(entry, Type::stream));
    const Stream* stream = stream_of(entry);
    const Group* group = stream != nullptr ? stream->group(name) : nullptr;
    if (group == nullptr) return no_key_or_group(key.text, name);
    if (question.detailed) return show_details(cx, *entry, *group, question);
    reply_summary(cx.reply(), *group);
    return {};
}

// ---- Rows ----

constexpr CommandSpec kPendingRows[] = {
    {.name = "xack",
     .run = xack,
     .arity = at_least(4),
     .flags = Flag::write | Flag::fast,
     .categories = Category::stream,
     .keys = one_key(Use::rw | Use::update),
     .group = keel::Group::stream,
     .since = "5.0.0",
     .complexity = "O(1) for each id",
     .summary = "Acknowledges entries, removing them from the group's pending entries list.",
     .syntax = "key group id [id ...]"},
    {.name = "xackdel",
     .run = xackdel,
     .arity = at_least(6),
     .flags = Flag::write | Flag::fast,
     .categories = Category::stream,
     .keys = one_key(Use::rw | Use::update | Use::erase),
     .group = keel::Group::stream,
     .since = "8.2.0",
     .complexity = "O(1) for each id",
     .summary = "Acknowledges entries and deletes them.",
     .syntax = "key group [KEEPREF|DELREF|ACKED] IDS numids:integer id [id ...]"},
    {.name = "xpending",
     .run = xpending,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::stream,
     .keys = one_key(Use::read),
     .group = keel::Group::stream,
     .since = "5.0.0",
     .complexity = "O(N) where N is the number of entries looked at; O(consumers) without a range",
     .summary = "Returns the pending entries of a consumer group, or a summary of them.",
     .syntax = "key group filters=[[IDLE min-idle-time:integer] start end count:integer [consumer]]",
     .tips = kVarying},
};

}  // namespace

const std::span<const CommandSpec> kPendingCommands{kPendingRows};

}  // namespace keel::stream
