// SPDX-License-Identifier: BSD-3-Clause
//
// VRANGE and VRANDMEMBER, which list the names in a vector set.
#include <algorithm>
#include <boost/unordered/unordered_flat_set.hpp>
#include <optional>

#include "datatypes/command/request_budget.h"
#include "datatypes/vector_set/commands.h"

namespace keel::vector_set {
namespace {

constexpr ErrorText kInvalidRangeCount{"ERR invalid COUNT value"};
constexpr ErrorText kInvalidStart{"ERR invalid start range format"};
constexpr ErrorText kInvalidEnd{"ERR invalid end range format"};
constexpr ErrorText kSwappedInfinity{"ERR '-' can only be used as first argument, '+' only as second"};
constexpr ErrorText kInvalidDrawCount{"ERR COUNT value is not an integer"};

// For a reply with at most `count` names.
Status reply_with_names(Context& cx, const Entry& entry, std::size_t count,
                        absl::FunctionRef<Steps(SlicedOutput&)> start) {
    const auto& set = extension::payload_of<VectorSet>(entry.value());
    if (is_long_reply(cx, entry, count, set.count())) return cx.slicer->reply(cx, ReplyKind::array, &entry, start);
    DeferredLength length = cx.reply().deferred_array();
    SlicedOutput out{cx.reply()};
    start(out).finish();
    length.end(out.length);
    return {};
}

// Returns the size of the name.
std::size_t write_name(const Element& element, SlicedOutput& out) {
    out.reply.bulk(element.name());
    ++out.length;
    return element.name().size();
}

// ---- VRANGE

using NameIterator = Elements::ByName::const_iterator;

bool is_range_bound(Bytes bound) {
    return bound == "-" || bound == "+" || (bound.size() > 1 && (bound.front() == '[' || bound.front() == '('));
}

// `after` is the bracket with which the position lies after an equal name.
NameIterator find_bound(const Elements::ByName& names, Bytes bound, char after) {
    if (bound.size() == 1) return bound == "-" ? names.begin() : names.end();
    return bound.front() == after ? names.upper_bound(bound.substr(1)) : names.lower_bound(bound.substr(1));
}

Steps write_range(NameIterator at, NameIterator end, std::size_t count, SlicedOutput& out) {
    for (StepMeter meter; at != end && out.length < count; ++at) {
        if (meter.add(write_name(**at, out))) co_await kEndOfStep;
    }
}

Status vrange(Context& cx) {
    const Key key = cx.next_key();
    const auto start = cx.args.next<Bytes>();
    const auto stop = cx.args.next<Bytes>();
    if (cx.args.left() > 1) return errors::wrong_arity("vrange");
    const std::optional<std::int64_t> limit = cx.args.more() ? parse_integer(cx.args.next<Bytes>()) : -1;
    if (!limit) return kInvalidRangeCount;
    if (!is_range_bound(start)) return kInvalidStart;
    if (!is_range_bound(stop)) return kInvalidEnd;
    if (start == "+" || stop == "-") return kSwappedInfinity;
    const Entry* const entry = cx.read(key);
    KEEL_TRY(expect_type(entry, Type::vector_set));
    if (entry == nullptr) {
        cx.reply().empty_array();
        return {};
    }
    const Elements::ByName& names = extension::payload_of<VectorSet>(entry->value()).elements().by_name();
    const NameIterator first = find_bound(names, start, '(');
    const NameIterator end = find_bound(names, stop, '[');
    const bool is_empty = first == names.end() || (end != names.end() && (*end)->name() <= (*first)->name());
    const std::size_t count = is_empty ? 0 : std::min<std::size_t>(static_cast<std::size_t>(*limit), names.size());
    return reply_with_names(cx, *entry, count, [&](SlicedOutput& out) { return write_range(first, end, count, out); });
}

// ---- VRANDMEMBER

const Element& draw(const VectorSet& set, Random& random) {
    return set.elements()[static_cast<hnsw::NodeId>(random.below(set.count()))];
}

Steps draw_few(const VectorSet& set, std::size_t count, Random random, SlicedOutput& out) {
    boost::unordered_flat_set<hnsw::NodeId> drawn;
    drawn.reserve(count);
    for (StepMeter meter; out.length < count;) {
        const Element& element = draw(set, random);
        if (drawn.insert(element.node).second && meter.add(write_name(element, out))) co_await kEndOfStep;
    }
}

// Selection sampling, which needs no memory.
Steps draw_many(const VectorSet& set, std::size_t count, Random random, SlicedOutput& out) {
    StepMeter meter;
    for (hnsw::NodeId node = 0; out.length < count; ++node) {
        const bool is_drawn = random.below(set.count() - node) < count - out.length;
        if (is_drawn && meter.add(write_name(set.elements()[node], out))) co_await kEndOfStep;
    }
}

Status draw_with_repetition(Context& cx, const VectorSet& set, std::uint64_t count) {
    BoundedReply bounded{cx, RequestBudget{cx}};
    KEEL_TRY(bounded.expect_bulks(count));
    bounded.reply().array(count);
    for (; count > 0 && bounded.fits(); --count) bounded.reply().bulk(draw(set, cx.random).name());
    return bounded.send();
}

Status vrandmember(Context& cx) {
    const Key key = cx.next_key();
    if (cx.args.left() > 1) return errors::wrong_arity("vrandmember");
    const bool has_count = cx.args.more();
    const std::optional<std::int64_t> wanted = has_count ? parse_integer(cx.args.next<Bytes>()) : 1;
    if (!wanted) return kInvalidDrawCount;
    const Entry* const entry = *wanted == 0 ? nullptr : cx.read(key);
    KEEL_TRY(expect_type(entry, Type::vector_set));
    if (entry == nullptr) {
        has_count ? cx.reply().empty_array() : cx.reply().null();
        return {};
    }
    const auto& set = extension::payload_of<VectorSet>(entry->value());
    if (!has_count) {
        cx.reply().bulk(draw(set, cx.random).name());
        return {};
    }
    if (*wanted < 0) return draw_with_repetition(cx, set, 0 - static_cast<std::uint64_t>(*wanted));
    const std::size_t count = std::min(static_cast<std::size_t>(*wanted), set.count());
    const auto draw_distinct = 2 * count <= set.count() ? draw_few : draw_many;
    return reply_with_names(
        cx, *entry, count, [&](SlicedOutput& out) { return draw_distinct(set, count, Random{cx.random.next()}, out); });
}

constexpr CommandSpec kListingRows[] = {
    {.name = "vrange",
     .run = vrange,
     .arity = at_least(4),
     .flags = Flag::readonly,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.4.0",
     .complexity = "O(log(N)+K) where K is the number of elements returned",
     .summary = "Returns the elements of a vector set within a lexicographical range.",
     .syntax = "key start end [count:integer]"},
    {.name = "vrandmember",
     .run = vrandmember,
     .arity = at_least(2),
     .flags = Flag::readonly,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(K) where K is the number of elements returned",
     .summary = "Returns one or more random elements of a vector set.",
     .syntax = "key [count:integer]",
     .tips = kVarying},
};

}  // namespace

void add_listing_commands(Registry& registry) { registry.add(kListingRows); }

}  // namespace keel::vector_set
