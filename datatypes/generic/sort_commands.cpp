// SPDX-License-Identifier: BSD-3-Clause
//
// SORT and SORT_RO: the elements of a list, set or sorted set in order, or what they stand for.
//
// BY and GET read keys that the request does not name: the row says so with a key spec of which nothing is known.
#include <clocale>
#include <string>

#include "conf/settings/encodings.h"
#include "datatypes/command/precomputation.h"
#include "datatypes/command/request_budget.h"
#include "datatypes/core/owned_value.h"
#include "datatypes/generic/families.h"
#include "datatypes/generic/sort.h"
#include "datatypes/keyspace/slot.h"

namespace keel::generic {

namespace {

enum class Dialect : std::uint8_t { may_store, read_only };

// ---- Reading the request ----

// Where the key of STORE stands, of several the last; 0: there is none. Both access control and the command itself ask
// here.
std::size_t destination_at(std::span<const Bytes> words) {
    std::size_t found = 0;
    for (std::size_t at = 2; at + 1 < words.size(); ++at) {
        if (equal_nocase(words[at], "STORE"))
            found = ++at;
        else if (equal_nocase(words[at], "LIMIT"))
            at += 2;
        else if (equal_nocase(words[at], "BY") || equal_nocase(words[at], "GET"))
            ++at;
    }
    return found;
}

// Whether every key that the pattern can form is in the slot of the sorted key.
bool stays_in_slot(const Context& cx, Bytes pattern) { return slot_of_pattern(pattern) == slot_of(cx.args.words()[1]); }

// In cluster mode the keys of a pattern may lie on other nodes. Nor are they among the keys that access rules check.
Status read_by(Context& cx, const KeyAccess& access, SortRequest& out) {
    const Bytes pattern = cx.args.next<Bytes>();
    out.by.emplace(pattern);
    if (!out.by->varies())
        out.unordered = true;  // for good, whatever BY comes behind it
    else if (cx.settings.cluster_enabled && !stays_in_slot(cx, pattern))
        return errors::kSortByInCluster;
    else
        return access.require_prefix("", Use::read, errors::kSortByDenied);
    return {};
}

Status read_get(Context& cx, const KeyAccess& access, SortRequest& out) {
    const Bytes pattern = cx.args.next<Bytes>();
    const Pattern& get = out.gets.emplace_back(pattern);
    if (cx.settings.cluster_enabled && !get.is_element() && !stays_in_slot(cx, pattern))
        return errors::kSortGetInCluster;
    return access.require_prefix("", Use::read, errors::kSortGetDenied);
}

Status read_limit(Args& args, SortRequest& out) {
    out.offset = args.next<std::int64_t>();
    out.count = args.next<std::int64_t>();
    return args.checked();
}

Result<SortRequest> read_request(Context& cx, Dialect dialect, const KeyAccess& access) {
    SortRequest out;
    Args& args = cx.args;
    while (args.more()) {
        if (args.accept("ASC")) {
            out.descending = false;
        } else if (args.accept("DESC")) {
            out.descending = true;
        } else if (args.accept("ALPHA")) {
            out.alpha = true;
        } else if (args.left() >= 3 && args.accept("LIMIT")) {
            KEEL_TRY(read_limit(args, out));
        } else if (dialect == Dialect::may_store && args.accept_with_value("STORE")) {
            args.skip(1);  // its key is read below
        } else if (args.accept_with_value("BY")) {
            KEEL_TRY(read_by(cx, access, out));
        } else if (args.accept_with_value("GET")) {
            KEEL_TRY(read_get(cx, access, out));
        } else {
            return errors::kSyntax;
        }
    }
    if (dialect == Dialect::may_store) {
        if (const std::size_t at = destination_at(args.words()); at != 0) out.destination = args.words()[at];
    }
    return out;
}

// ---- Answering ----

std::size_t element_bytes(std::span<const Item> items) {
    std::size_t bytes = 0;
    for (const Item& item : items) bytes += item.element->bytes().size();
    return bytes;
}

// Whether there is room for so many more copies of the elements.
Status check_copies(TextPool& texts, std::span<const Bytes> elements, std::size_t copies) {
    constexpr std::size_t kHeaderBytes = 2;  // the least that a list adds to an element
    KEEL_TRY(texts.meter().status());
    if (!texts.is_large()) return {};
    std::size_t bytes = 0;
    for (const Bytes element : elements) bytes += kHeaderBytes + element.size();
    return texts.meter().require(copies * bytes);
}

// What GET finds may be the same large value for each element: the reply, or the list that is stored, is bounded.
Status show(Context& cx, const SortRequest& request, std::span<Item> items, TextPool& texts) {
    if (request.gets.empty()) {
        if (texts.is_large()) {
            KEEL_TRY(texts.meter().require(element_bytes(items)));
        }
        cx.reply().array(items.size());
        for (const Item& item : items) cx.reply().bulk(item.element->bytes());
        return {};
    }
    const std::size_t count = items.size() * request.gets.size();
    BoundedReply bounded{cx, RequestBudget::at_ceiling(cx)};
    constexpr std::size_t kShortestElementBytes = 3;  // a null in RESP3
    KEEL_TRY(bounded.budget().check_reply(count * kShortestElementBytes));
    Reply& reply = bounded.reply();
    reply.array(count);
    KEEL_TRY(look_up(cx, request.gets, items, [&](Item&, std::optional<Bytes> found) {
        if (!bounded.fits()) return;
        if (found)
            reply.bulk(*found);
        else
            reply.null();
    }));
    return bounded.send();
}

// What is to be stored: elements, or what they stand for; nothing becomes an empty text.
Result<std::vector<Bytes>> results(Context& cx, const SortRequest& request, std::span<Item> items, TextPool& texts) {
    KEEL_TRY(texts.meter().require(items.size() * sizeof(Bytes)));
    std::vector<Bytes> out;
    if (request.gets.empty()) {
        out.reserve(items.size());
        for (const Item& item : items) out.push_back(item.element->bytes());
        return out;
    }
    const std::size_t count = items.size() * request.gets.size();
    const RequestBudget budget = RequestBudget::at_ceiling(cx);
    // One view per element is in proportion to the data. Further GETs multiply them.
    std::uint64_t bytes = (count - items.size()) * sizeof(Bytes);
    KEEL_TRY(budget.check_scratch(bytes));
    out.reserve(count);
    Status fits;
    KEEL_TRY(look_up(cx, request.gets, items, [&](Item&, std::optional<Bytes> found) {
        if (!fits) return;
        bytes += found.value_or(Bytes{}).size();
        fits = budget.check_scratch(bytes);
        if (fits) out.push_back(texts.add(found.value_or(Bytes{}))->bytes());
    }));
    KEEL_TRY(fits);
    return out;
}

// Takes over `list`, unless `count` is 0.
void store(Context& cx, const Key& destination, const ValueRef& list, std::size_t count) {
    Entry* existing = cx.write(destination);
    if (count != 0) {
        cx.overwrites(destination, existing, Type::list);
        cx.db().put(destination, existing, list, kNoDeadline);
        if (existing == nullptr) cx.appeared(destination.text);
        cx.changed(destination.text, events::kSortStore);
        cx.effects.count(count - 1);
    } else if (existing != nullptr) {
        cx.db().erase(destination, existing, cx.keyspace.lazy_overwrite);
        cx.changed(destination.text, events::kDel);
    }
    cx.reply().integer(static_cast<std::int64_t>(count));
}

// Propagates the stored list instead of the command.
void replicate_sorted(Context& cx, Bytes destination, std::span<const Bytes> elements) {
    constexpr std::size_t kElementsPerCommand = 1024;
    cx.effects.replicate_as(cx.db().index(), {"DEL", destination});
    for (std::size_t at = 0; at < elements.size(); at += kElementsPerCommand) {
        std::vector<std::string> words{"RPUSH", std::string{destination}};
        for (const Bytes element : elements.subspan(at, std::min(kElementsPerCommand, elements.size() - at)))
            words.emplace_back(element);
        cx.effects.replicate_as(cx.db().index(), std::move(words));
    }
}

// Through its patterns. A replay would find the expired ones, which SORT has missed.
bool may_read_shared_keys(Context& cx, const SortRequest& request) {
    const auto matches = [&request](Bytes prefix) {
        const auto may_name = [prefix](const Pattern& pattern) { return pattern.may_name_key_with(prefix); };
        return (request.by && may_name(*request.by)) || std::ranges::any_of(request.gets, may_name);
    };
    return cx.db().index() == 0 && std::ranges::any_of(cx.keyspace.shared.prefixes, matches);
}

// A SORT without BY and GET, which reads no other key.
class PlainSort final : public Precomputation {
  public:
    PlainSort(const Context& cx, SortRequest request, const ValueRef& value)
        : request_(std::move(request)),
          value_(value),
          encodings_(cx.settings.encodings),
          is_logged_(cx.args.logged()),
          sorting_(ResultMeter{cx, ResultMeter::Pace::sliced}),
          reply_(cx) {
        if (request_.destination) request_.destination = Bytes{};  // the arguments end before the steps
    }

    [[nodiscard]] std::uint64_t estimated_ns() const override {
        constexpr std::uint64_t kItemNs = 150;
        return kItemNs * type_ops(value_.type).count(value_);
    }

    Steps compute() override {
        constexpr std::size_t kItemsPerStep = 256;
        locale_ = std::setlocale(LC_COLLATE, nullptr);
        KEEL_AWAIT(sorting_.sort_by_elements(request_, value_, is_logged_));
        const std::span<Item> items = sorting_.sorted().value_or(std::span<Item>{});
        KEEL_AWAIT(for_parts(items.size(), kItemsPerStep, [this, items](std::size_t from, std::size_t to) {
            put_out(items.subspan(from, to - from));
        }));
    }

    // False after CONFIG SET locale-collate.
    [[nodiscard]] bool has_current_locale() const { return locale_ == std::setlocale(LC_COLLATE, nullptr); }

    Status answer(Context& cx, std::optional<Bytes> destination) {
        KEEL_TRY(const std::span<Item> items, sorting_.sorted());
        if (destination) {
            store(cx, Key{*destination}, list_.release(), items.size());
        } else {
            cx.reply().array(items.size());
            reply_.send(cx.reply());
        }
        return {};
    }

  private:
    void put_out(std::span<const Item> items) {
        for (const Item& item : items) prefetch(item.element);
        if (!sorting_.texts().meter().add(element_bytes(items))) return;
        if (!request_.destination) {
            for (const Item& item : items) reply_.reply().bulk(item.element->bytes());
            return;
        }
        if (items.empty()) return;
        elements_.clear();
        for (const Item& item : items) elements_.push_back(item.element->bytes());
        const TypeOps& ops = type_ops(Type::list);
        const bool is_first = list_.get().payload == nullptr;
        list_.adopt(is_first ? ops.make(elements_, encodings_) : ops.append(list_.get(), elements_, encodings_));
    }

    SortRequest request_;
    const ValueRef value_;
    const Encodings encodings_;
    const bool is_logged_;
    std::string locale_;
    Sorting sorting_;
    std::vector<Bytes> elements_;
    PrecomputedReply reply_;
    OwnedValue list_;
};

template <Dialect kDialect>
std::unique_ptr<Precomputation> plan_sort(Context& cx, PrecomputationInputs& inputs) {
    const Entry* const entry = inputs.read(cx.next_key());
    Result<SortRequest> request = read_request(cx, kDialect, KeyAccess{nullptr});  // the handler reports denials
    if (entry == nullptr || !request || request->by || !request->gets.empty()) return nullptr;
    if (type_ops(entry->type()).each_in_steps == nullptr) return nullptr;
    return std::make_unique<PlainSort>(cx, std::move(*request), entry->value());
}

Status answer(Context& cx, Dialect dialect) {
    const Key key = cx.next_key();
    KEEL_TRY(const SortRequest request, read_request(cx, dialect, cx.key_access()));

    const Entry* entry = cx.read(key);
    if (entry != nullptr && type_ops(entry->type()).each == nullptr) return errors::kWrongType;
    if (const auto precomputed = take_precomputed<PlainSort>(cx); precomputed && precomputed->has_current_locale())
        return precomputed->answer(cx, request.destination);
    Sorting sorting{ResultMeter{cx}};
    std::span<Item> items;
    if (entry != nullptr) {
        KEEL_TRY(items, sorting.run(cx, request, entry->value()));
    }

    if (!request.destination) return show(cx, request, items, sorting.texts());
    KEEL_TRY(const std::vector<Bytes> elements, results(cx, request, items, sorting.texts()));
    // In Redis and Valkey, the order of elements with equal text weights is unspecified.
    const bool has_unspecified_order = request.alpha && request.by && !request.unordered && !elements.empty();
    const bool propagates_result = (has_unspecified_order || may_read_shared_keys(cx, request)) && cx.effects.heard();
    KEEL_TRY(check_copies(sorting.texts(), elements, propagates_result ? 1 + kPropagatedCopies : 1));
    const ValueRef list = elements.empty() ? ValueRef{} : type_ops(Type::list).make(elements, cx.settings.encodings);
    store(cx, Key{*request.destination}, list, elements.size());
    if (propagates_result) replicate_sorted(cx, *request.destination, elements);
    return {};
}

// SORT key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination]
Status sort(Context& cx) { return answer(cx, Dialect::may_store); }

// SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA]
Status sort_ro(Context& cx) { return answer(cx, Dialect::read_only); }

// ---- Rows ----

Status keys_of_sort(std::span<const Bytes> words, KeyList& out) {
    out.add(1, Use::read);
    if (const std::size_t at = destination_at(words); at != 0) out.add(at, Use::ow | Use::update);
    return {};
}

Status keys_of_sort_ro(std::span<const Bytes>, KeyList& out) {
    out.add(1, Use::read);
    return {};
}

constexpr KeySpecs kRead =
    one_key(Use::read) +
    one_key(Use::read, 0).noted("BY and GET read keys whose names are made from the elements: no request tells them");
constexpr Category kSorted = Category::set | Category::sortedset | Category::list | Category::dangerous;
constexpr Bytes kComplexity =
    "O(N+M*log(M)) where N is the number of elements and M the number of those shown; O(M) when they are not sorted";

constexpr CommandSpec kSortRows[] = {
    {.name = "sort",
     .run = sort,
     .arity = at_least(2),
     .flags = Flag::write | Flag::denyoom,
     .categories = kSorted,
     .keys = kRead +
             one_key(Use::ow | Use::update, 0).noted("the key of STORE, which may stand anywhere among the options"),
     .find_keys = keys_of_sort,
     .precompute = plan_sort<Dialect::may_store>,
     .since = "1.0.0",
     .complexity = kComplexity,
     .summary = "Sorts the elements of a list, set or sorted set, and returns or stores them.",
     .syntax = "key [BY pattern:pattern] [LIMIT offset:integer count:integer] "
               "[GET pattern:pattern [GET pattern:pattern ...]] order=[ASC|DESC] sorting=[ALPHA] "
               "[STORE destination:key]"},
    {.name = "sort_ro",
     .run = sort_ro,
     .arity = at_least(2),
     .flags = Flag::readonly,
     .categories = kSorted,
     .keys = kRead,
     .find_keys = keys_of_sort_ro,
     .precompute = plan_sort<Dialect::read_only>,
     .since = "7.0.0",
     .complexity = kComplexity,
     .summary = "Sorts and returns the elements of a list, set or sorted set. Read-only variant of SORT.",
     .syntax = "key [BY pattern:pattern] [LIMIT offset:integer count:integer] "
               "[GET pattern:pattern [GET pattern:pattern ...]] order=[ASC|DESC] sorting=[ALPHA]"},
};

}  // namespace

const std::span<const CommandSpec> kSortCommands{kSortRows};

}  // namespace keel::generic
