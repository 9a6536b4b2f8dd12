// SPDX-License-Identifier: BSD-3-Clause
//
// Streams: what is new, for one reader or for the consumers of a group.
//
//     XREAD XREADGROUP
//
// A command with BLOCK that finds nothing waits (command/blocking.h), and is run again when one of its streams
// changes: "$" and "+" have then been put into the id they meant, and "COUNT" may be met by more than one entry.
//
// With CLAIM, a group first gives what any consumer has had pending for so long, the longest first, then what is new.
// One that waits is run again when the next of these has been pending long enough.
//
// XREADGROUP ends its reply once that has taken half of the free memory. The consumer gets the rest with its next request.
//
// What a group gives out is replicated as XCLAIMs and the group's new position; an XREADGROUP itself never is.
#include <fmt/core.h>

#include "datatypes/stream/families.h"
#include "datatypes/stream/delivery_room.h"
#include "datatypes/stream/lookup.h"
#include "datatypes/stream/replicate.h"
#include "protocol/base/number.h"

namespace keel::stream {

namespace {

constexpr ErrorText kGroupInXread{"ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead."};
constexpr ErrorText kNoAckInXread{"ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead."};
constexpr ErrorText kClaimInXread{"ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead."};
constexpr ErrorText kIdleNotInteger{"ERR min-idle-time is not an integer or out of range"};
constexpr ErrorText kIdleNegative{"ERR min-idle-time must be a positive integer"};
constexpr ErrorText kMissingGroup{"ERR Missing GROUP option for XREADGROUP"};
constexpr ErrorText kDollarInGroup{
    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "
    "specifying "
    "a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."};
constexpr ErrorText kPlusInGroup{
    "ERR The + ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "
    "specifying "
    "a proper ID, or use the > ID to get new messages. The + ID would just return an empty result set."};
constexpr ErrorText kNewInXread{
    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."};

struct Request {
    bool of_group = false;
    Bytes group{};
    Bytes consumer{};
    bool no_ack = false;
    std::uint64_t count = 0;                 // 0: all
    std::optional<std::int64_t> block_ms{};  // 0: without end
    std::optional<std::int64_t> claim_ms{};  // what is pending for so long is wanted, too
    std::span<const Bytes> keys{};
    std::span<const Bytes> ids{};
    std::size_t ids_at = 0;  // where the ids stand in the request
    mutable DeliveryRoom room{};

    // Whether a group's reply for one stream ends after so many entries, which are at least one.
    [[nodiscard]] bool is_complete(Context& cx, std::size_t shown) const {
        return shown == count || (!cx.args.logged() && room.is_used_up(cx.reply().output().bytes()));
    }
};

// One stream to read from.
struct Source {
    const Stream* stream = nullptr;  // null: no such key
    Group* group = nullptr;
    StreamId after{};       // entries above this one are wanted
    bool fresh = false;     // ">": those that the group has given to no one
    bool resolved = false;  // "$" or "+": stood for `after`
};

Status read_streams(Args& args, Request& out) {
    const std::span<const Bytes> words = args.rest();
    if (words.size() % 2 != 0) {
        return Error{fmt::format("ERR Unbalanced '{}' list of streams: for each stream key an ID{} must be specified.",
                                 out.of_group ? "xreadgroup" : "xread", out.of_group ? " or '>'" : ", '+', or '$'")};
    }
    out.keys = words.first(words.size() / 2);
    out.ids = words.subspan(words.size() / 2);
    out.ids_at = args.words().size() - out.ids.size();
    return {};
}

Status read_claim_time(Args& args, Request& out) {
    if (!out.of_group) return kClaimInXread;
    out.claim_ms = parse_integer(args.next<Bytes>());
    if (!out.claim_ms) return kIdleNotInteger;
    if (*out.claim_ms < 0) return kIdleNegative;
    return {};
}

Result<Request> read_request(Args& args, bool of_group) {
    Request out{.of_group = of_group};
    while (args.more() && out.keys.empty()) {
        if (args.accept_with_value("BLOCK")) {
            KEEL_TRY(out.block_ms, parse_timeout_ms(args.next<Bytes>()));
        } else if (args.accept_with_value("COUNT")) {
            const auto count = args.next<std::int64_t>();
            KEEL_TRY(args.checked());
            out.count = count < 0 ? 0 : static_cast<std::uint64_t>(count);
        } else if (args.accept_with_value("CLAIM")) {
            KEEL_TRY(read_claim_time(args, out));
        } else if (args.accept_with_value("STREAMS")) {
            KEEL_TRY(read_streams(args, out));
        } else if (args.left() >= 3 && args.accept("GROUP")) {
            if (!of_group) return kGroupInXread;
            out.group = args.next<Bytes>();
            out.consumer = args.next<Bytes>();
        } else if (args.accept("NOACK")) {
            if (!of_group) return kNoAckInXread;
            out.no_ack = true;
        } else {
            return errors::kSyntax;
        }
    }
    if (out.keys.empty()) return errors::kSyntax;
    if (of_group && out.group.data() == nullptr) return kMissingGroup;
    return out;
}

Status read_position(Bytes word, bool of_group, Source& out) {
    const StreamId last = out.stream != nullptr ? out.stream->last_id : kMinId;
    if (word == "$") {
        if (of_group) return kDollarInGroup;
        out.after = last;
        out.resolved = true;
    } else if (word == "+") {
        if (of_group) return kPlusInGroup;
        // The last entry that is there, if one is.
        const auto live = out.stream != nullptr ? out.stream->last_live() : std::nullopt;
        out.after = live ? live->prev().value_or(kMinId) : last;
        out.resolved = !live;
    } else if (word == ">") {
        if (!of_group) return kNewInXread;
        out.fresh = true;
    } else {
        KEEL_TRY(out.after, read_id(word));
        out.fresh = of_group && out.after == kMaxId;  // as in Redis, the last id of all says the same as ">"
    }
    return {};
}

Result<std::vector<Source>> find_sources(Context& cx, const Request& request) {
    std::vector<Source> out;
    out.reserve(request.keys.size());
    for (std::size_t i = 0; i < request.keys.size(); ++i) {
        Source source;
        if (!request.of_group) {
            KEEL_TRY(source.stream, read_stream(cx, Key{request.keys[i]}));
        } else {
            KEEL_TRY(Stream* const stream, read_stream_to_modify(cx, Key{request.keys[i]}));
            source.stream = stream;
            source.group = stream != nullptr ? stream->group(request.group) : nullptr;
            if (source.group == nullptr) {
                return no_key_or_group(request.keys[i], request.group, " in XREADGROUP with GROUP option");
            }
        }
        KEEL_TRY(read_position(request.ids[i], request.of_group, source));
        out.push_back(source);
    }
    return out;
}

// visit(id, since when it is pending) for what is pending in the group of a stream, the longest first, until it returns
// false. Entries released by XNACK come first.
template <typename F>
void each_pending(const Source& source, F&& visit) {
    for (const auto& [rank, id] : source.group->released()) {
        if (source.stream->contains(id) && !visit(id, UnixMs{0})) return;
    }
    const Group::ByTime& ids = source.group->by_time();
    for (auto at = ids.begin(); at != ids.end();) {
        if (!source.stream->contains(at->second)) {
            at = source.group->skip_time(at);
            continue;
        }
        if (!visit(at->second, at->first)) return;
        ++at;
    }
}

// Since when the entry is pending that is so for longest.
std::optional<UnixMs> longest_pending(const Source& source) {
    std::optional<UnixMs> out;
    each_pending(source, [&out](StreamId, UnixMs given_at) {
        out = given_at;
        return false;
    });
    return out;
}

// Whether there is something to answer with.
bool is_served(const Context& cx, const Request& request, const Source& source) {
    if (source.stream == nullptr) return false;
    if (source.group != nullptr && !source.fresh) return true;  // history is answered, even an empty one
    const auto last = source.stream->last_live();
    if (last && *last > (source.fresh ? source.group->last_id : source.after)) return true;
    if (!request.claim_ms) return false;
    const auto given_at = longest_pending(source);
    return given_at && *given_at <= cx.now() - *request.claim_ms;
}

// ---- Replying ----

void reply_entries(Context& cx, const Request& request, const Source& source) {
    DeferredLength entries = cx.reply().deferred_array();
    std::size_t shown = 0;
    if (const auto from = source.after.next()) {
        for (Stream::Walk walk{*source.stream, *from, kMaxId}; walk.next();) {
            reply_entry(cx.reply(), walk);
            if (++shown == request.count) break;
        }
    }
    entries.end(shown);
}

// What the consumer was given before and has not acknowledged. Counts as one more delivery.
void reply_history(Context& cx, const Request& request, const Source& source, Consumer& consumer) {
    DeferredLength entries = cx.reply().deferred_array();
    std::size_t shown = 0;
    const auto from = source.after.next();
    auto at = from ? consumer.pending.lower_bound(*from) : consumer.pending.end();
    for (; at != consumer.pending.end() && (shown == 0 || !request.is_complete(cx, shown)); ++at, ++shown) {
        if (reply_entry(cx.reply(), *source.stream, *at)) {
            Nack& nack = *source.group->pending_at(*at);
            source.group->date(*at, nack, cx.now());
            nack.count_delivery();
            continue;
        }
        cx.reply().array(2);
        reply_id(cx.reply(), *at);
        cx.reply().null_array();
    }
    entries.end(shown);
}

// The group's position moves on to this entry.
void move_on(const Stream& stream, Group& group, StreamId id) {
    // Entries that were trimmed meanwhile count as read.
    const bool is_next = group.last_id >= stream.first_id();
    if (group.read != kReadUnknown && is_next && !stream.has_gaps_from(group.last_id))
        ++group.read;
    else if (stream.entries_added != 0)
        group.read = stream.distance_to(id);
    group.last_id = id;
}

// What is pending for long enough becomes this consumer's. Returns how many entries those are.
std::size_t reply_overdue(Context& cx, const Request& request, const Source& source, const Named& named,
                          Consumer& consumer) {
    const UnixMs until = cx.now() - *request.claim_ms;
    std::vector<StreamId> ids;  // first all, as each moves to the end when it is claimed
    each_pending(source, [&](StreamId id, UnixMs given_at) {
        if (given_at > until) return false;
        ids.push_back(id);
        return ids.size() != request.count;
    });
    std::size_t shown = 0;
    for (const StreamId id : ids) {
        Nack& nack = *named.group.pending_at(id);
        Stream::Walk walk{*source.stream, id, id};
        walk.next();
        reply_delivery(cx.reply(), walk, cx.now() - nack.given_at, nack.times);
        nack.count_delivery();
        named.group.date(id, nack, cx.now());
        named.group.hand_over(id, nack, consumer);
        consumer.active_at = cx.now();
        replicate_claim(cx, named, id, nack);
        if (request.is_complete(cx, ++shown)) break;
    }
    if (shown != 0) cx.effects.count(1);
    return shown;
}

// What the group has given to no one. `shown` entries stand in the array already. Returns how many there are then.
std::size_t reply_fresh(Context& cx, const Request& request, const Source& source, const Named& named,
                        Consumer& consumer, std::size_t shown) {
    const std::size_t before = shown;
    const auto from = source.group->last_id.next();
    for (Stream::Walk walk{*source.stream, from.value_or(kMaxId), kMaxId}; from && walk.next();) {
        move_on(*source.stream, *source.group, walk.id());
        if (request.claim_ms)
            reply_delivery(cx.reply(), walk, 0, 0);
        else
            reply_entry(cx.reply(), walk);
        if (!request.no_ack) {
            const Nack& nack = source.group->give(walk.id(), consumer, cx.now());
            consumer.active_at = cx.now();
            replicate_claim(cx, named, walk.id(), nack);
        }
        if (request.is_complete(cx, ++shown)) break;
    }
    if (shown == before) return shown;
    replicate_position(cx, named);
    cx.effects.count(1);
    return shown;
}

void reply_given(Context& cx, const Request& request, const Source& source, const Named& named, Consumer& consumer) {
    DeferredLength entries = cx.reply().deferred_array();
    std::size_t shown = request.claim_ms ? reply_overdue(cx, request, source, named, consumer) : 0;
    if (shown == 0 || !request.is_complete(cx, shown)) shown = reply_fresh(cx, request, source, named, consumer, shown);
    entries.end(shown);
}

// Puts what "$" meant into the words to run again with.
std::vector<std::string> resolved_words(const Context& cx, const Request& request, std::span<const Source> sources) {
    std::vector<std::string> words{cx.args.words().begin(), cx.args.words().end()};
    for (std::size_t i = 0; i < sources.size(); ++i) {
        if (sources[i].resolved) words[request.ids_at + i] = IdText{sources[i].after}.str();
    }
    return words;
}

// After how long something may be pending for long enough. Ids that come to be pending without a change of the stream
// (XCLAIM FORCE) are met at the next look, too.
std::int64_t next_claim_ms(const Context& cx, const Request& request, std::span<const Source> sources) {
    constexpr std::int64_t kLookAtLeastMs = 1000;
    if (!request.claim_ms) return 0;
    std::int64_t wait_ms = std::max(*request.claim_ms, kLookAtLeastMs);
    for (const Source& source : sources) {
        if (const auto given_at = longest_pending(source))
            wait_ms = std::min(wait_ms, *request.claim_ms - (cx.now() - *given_at));
    }
    return std::max<std::int64_t>(wait_ms, 1);
}

Status wait_or_leave(Context& cx, const Request& request, std::span<const Source> sources) {
    if (!request.block_ms) {
        cx.reply().null_array();
        return {};
    }
    return cx.wait({.keys = request.keys,
                    .type = Type::stream,
                    .timeout_ms = *request.block_ms,
                    .also_when_gone = request.of_group,
                    .look_again_ms = next_claim_ms(cx, request, sources),
                    .instead = request.of_group ? std::vector<std::string>{} : resolved_words(cx, request, sources)});
}

void reply_source(Context& cx, const Request& request, std::size_t i, const Source& source, Consumer* consumer) {
    if (cx.reply().protocol() == 2) cx.reply().array(2);
    cx.reply().bulk(request.keys[i]);
    if (source.group == nullptr) return reply_entries(cx, request, source);
    const Named named{request.keys[i], request.group, *source.group};
    if (!source.fresh) return reply_history(cx, request, source, *consumer);
    reply_given(cx, request, source, named, *consumer);
}

Status read(Context& cx, bool of_group) {
    KEEL_TRY(const Request request, read_request(cx.args, of_group));
    KEEL_TRY(const std::vector<Source> sources, find_sources(cx, request));
    std::size_t served = 0;
    std::vector<Consumer*> consumers(sources.size(), nullptr);
    for (std::size_t i = 0; i < sources.size(); ++i) {
        served += is_served(cx, request, sources[i]) ? 1 : 0;
        if (of_group) {
            consumers[i] = &see_consumer(cx, {request.keys[i], request.group, *sources[i].group}, request.consumer);
        }
    }
    if (served == 0) return wait_or_leave(cx, request, sources);
    // The same key may be named twice, and what the first got is not left for the second: so the length comes last.
    DeferredLength streams = cx.reply().protocol() == 2 ? cx.reply().deferred_array() : cx.reply().deferred_map();
    std::size_t shown = 0;
    for (std::size_t i = 0; i < sources.size(); ++i) {
        if (!is_served(cx, request, sources[i])) continue;
        reply_source(cx, request, i, sources[i], consumers[i]);
        ++shown;
    }
    streams.end(shown);
    return {};
}

// XREAD [COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]
Status xread(Context& cx) { return read(cx, false); }

// XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK]
//     STREAMS key [key ...] id [id ...]
Status xreadgroup(Context& cx) { return read(cx, true); }

// ---- Rows ----

// The keys of a request that is refused don't matter: nothing is done with them.
Status keys_of(std::span<const Bytes> words, KeyList& out, bool of_group) {
    Args args{words, 1};
    const Result<Request> request = read_request(args, of_group);
    if (!request) return {};
    const std::size_t first = request->ids_at - request->keys.size();
    for (std::size_t i = 0; i < request->keys.size(); ++i) out.add(first + i, Use::read);
    return {};
}

Status keys_of_xread(std::span<const Bytes> words, KeyList& out) { return keys_of(words, out, false); }
Status keys_of_xreadgroup(std::span<const Bytes> words, KeyList& out) { return keys_of(words, out, true); }

constexpr KeySpecs streams_of(std::int16_t start_from) {
    return {.at = {{.use = Use::read, .keyword = "STREAMS", .start_from = start_from, .last = -1, .limit = 2}},
            .count = 1};
}

constexpr CommandSpec kReadRows[] = {
    {.name = "xread",
     .run = xread,
     .arity = at_least(4),
     .flags = Flag::readonly | Flag::blocking | Flag::movablekeys,
     .categories = Category::stream,
     .keys = streams_of(1),
     .find_keys = keys_of_xread,
     .group = keel::Group::stream,
     .since = "5.0.0",
     .complexity = "O(N) for each stream, where N is the number of entries returned",
     .summary = "Returns the entries of streams after the given IDs. Optionally blocks until there are any.",
     .syntax = "[COUNT count:integer] [BLOCK milliseconds:integer] streams=(STREAMS key [key ...] id [id ...])"},
    {.name = "xreadgroup",
     .run = xreadgroup,
     .arity = at_least(7),
     .flags = Flag::write | Flag::blocking | Flag::movablekeys,
     .categories = Category::stream,
     .keys = streams_of(4),
     .find_keys = keys_of_xreadgroup,
     .group = keel::Group::stream,
     .since = "5.0.0",
     .complexity = "O(N) for each stream, where N is the number of entries returned",
     .summary = "Delivers new entries to a consumer of a group, or returns its pending entries. Optionally blocks.",
     .syntax = "group-block=(GROUP group consumer) [COUNT count:integer] [BLOCK milliseconds:integer] "
               "[CLAIM min-idle-time:integer] [NOACK] "
               "streams=(STREAMS key [key ...] id [id ...])"},
};

}  // namespace

const std::span<const CommandSpec> kReadCommands{kReadRows};

}  // namespace keel::stream
