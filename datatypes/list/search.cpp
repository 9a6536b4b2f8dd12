// SPDX-License-Identifier: BSD-3-Clause
//
// LPOS: where in a list an element stands.
#include "datatypes/list/search.h"

#include "datatypes/list/families.h"
#include "datatypes/list/handler.h"
#include "protocol/base/number.h"

namespace keel::list {

namespace {

constexpr std::uint64_t kComparedNs = 4;

// A number from 0 on, where 0 means no limit.
Result<std::size_t> read_limit(Bytes word, const ErrorText& otherwise) {
    const auto number = parse_integer(word);
    if (!number || *number < 0) return otherwise;
    return *number == 0 ? Search::kAll : static_cast<std::size_t>(*number);
}

Result<Search> read_search(Args& args) {
    Search out;
    while (args.more()) {
        if (args.accept_with_value("RANK")) {
            const auto rank = parse_integer(args.next<Bytes>());
            if (!rank) return errors::kNotInteger;
            if (*rank == std::numeric_limits<std::int64_t>::min()) return errors::kOutOfLongRange;
            if (*rank == 0) return errors::kRankZero;
            out.from_tail = *rank < 0;
            out.skip = static_cast<std::size_t>(out.from_tail ? -*rank : *rank) - 1;
        } else if (args.accept_with_value("COUNT")) {
            KEEL_TRY(out.most, read_limit(args.next<Bytes>(), errors::kCountNegative));
            out.counted = true;
        } else if (args.accept_with_value("MAXLEN")) {
            KEEL_TRY(out.looked_at, read_limit(args.next<Bytes>(), errors::kMaxlenNegative));
        } else {
            return errors::kSyntax;
        }
    }
    return out;
}

// A visitor of a list that calls found(index) for each match that is to be reported. `value` must outlive it.
template <typename F>
auto matcher(std::size_t length, Bytes value, Search search, F found) {
    return [=, wanted = Wanted{value}, looked_at = std::size_t{0}](const ListpackItem& item) mutable {
        const std::size_t index = search.from_tail ? length - 1 - looked_at : looked_at;
        ++looked_at;
        if (wanted.matches(item)) {
            if (search.skip > 0) {
                --search.skip;
            } else {
                found(index);
                if (--search.most == 0) return false;
            }
        }
        return looked_at < search.looked_at;
    };
}

// found(index) for each match that is to be reported, in the order of the search.
template <typename F>
void search(const List& list, Bytes value, Search search, F&& found) {
    auto visit = matcher(list.count(), value, search, found);
    if (search.from_tail)
        list.visit_back(list.count() - 1, visit);
    else
        list.visit(0, visit);
}

std::unique_ptr<Precomputation> plan_lpos(Context& cx, PrecomputationInputs& inputs) {
    const Entry* const entry = inputs.read(cx.next_key());
    const Bytes value = cx.args.next<Bytes>();
    const Result<Search> wanted = read_search(cx.args);
    return wanted ? LongSearch::plan(cx, entry, value, *wanted) : nullptr;
}

// LPOS key element [RANK rank] [COUNT num-matches] [MAXLEN len]
Status lpos(Context& cx) {
    const Key key = cx.next_key();
    const Bytes value = cx.args.next<Bytes>();
    KEEL_TRY(const Search wanted, read_search(cx.args));
    const Entry* entry = cx.read(key);
    KEEL_TRY(expect_type(entry, Type::list));
    Reply& reply = cx.reply();
    const auto searched = take_precomputed<LongSearch>(cx);
    if (wanted.counted && searched) {
        reply.array(searched->matches);
        searched->reply.send(reply);
        return {};
    }
    if (wanted.counted) {
        DeferredLength indices = reply.deferred_array();
        std::size_t matches = 0;
        if (entry != nullptr) {
            search(list_of(cx, entry), value, wanted, [&](std::size_t index) {
                reply.integer(static_cast<std::int64_t>(index));
                ++matches;
            });
        }
        indices.end(matches);
        return {};
    }
    std::optional<std::size_t> first;
    if (searched && searched->matches != 0) first = searched->indexes.front();
    if (!searched && entry != nullptr)
        search(list_of(cx, entry), value, wanted, [&](std::size_t index) { first = index; });
    if (first)
        reply.integer(static_cast<std::int64_t>(*first));
    else
        reply.null();
    return {};
}

constexpr CommandSpec kSearchRows[] = {
    {.name = "lpos",
     .run = lpos,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::list,
     .keys = one_key(Use::read),
     .precompute = plan_lpos,
     .group = Group::list,
     .since = "6.0.6",
     .complexity = "O(N) where N is the number of elements looked at: all, or up to MAXLEN",
     .summary = "Returns the indexes of matching elements in a list.",
     .syntax = "key element [RANK rank:integer] [COUNT num-matches:integer] [MAXLEN len:integer]"},
};

}  // namespace

std::unique_ptr<Precomputation> LongSearch::plan(const Context& cx, const Entry* entry, Bytes value,
                                                 const Search& search) {
    if (entry == nullptr || entry->type() != Type::list) return nullptr;
    const List list = list_of(cx, entry);
    if (kComparedNs * std::min(list.count(), search.looked_at) < kMinPrecomputedNs) return nullptr;
    return unless_it_ends_early([&] { return std::make_unique<LongSearch>(cx, list, value, search); });
}

std::uint64_t LongSearch::estimated_ns() const { return kComparedNs * std::min(list_.count(), search_.looked_at); }

Steps LongSearch::compute() {
    const auto found = [this](std::size_t index) {
        ++matches;
        if (search_.counted)
            reply.reply().integer(static_cast<std::int64_t>(index));
        else
            indexes.push_back(index);
    };
    return List::visit_end_in_steps(list_, search_.from_tail ? End::tail : End::head,
                                    matcher(list_.count(), value_, search_, found));
}

const std::span<const CommandSpec> kSearchCommands{kSearchRows};

}  // namespace keel::list
