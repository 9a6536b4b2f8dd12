// SPDX-License-Identifier: BSD-3-Clause
//
// KEYRANGE: the names of an ordered namespace's keys between two bounds.
//
// Invariant: a reply with fewer keys than its limit has all keys of the range, however many expired or hidden ones lie between
// them. A request that meets many of those, or very long names, runs in slices.
#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "datatypes/command/context.h"
#include "datatypes/command/fanout.h"
#include "datatypes/command/slicer.h"
#include "datatypes/generic/families.h"
#include "datatypes/keyspace/namespaces.h"
#include "datatypes/keyspace/point_in_time_range.h"
#include "protocol/base/words.h"

namespace keel::generic {

namespace {

constexpr std::int64_t kMaxKeyRangeLimit = 10'000;

struct KeyRangeRequest {
    Bytes name;
    KeyInterval interval{};
    KeyOrder order = KeyOrder::ascending;
    std::size_t limit = 100;
    SelectedKeys selected{};
};

// ---- Arguments

bool is_key_bound(Bytes word) { return word == "-" || word == "+" || word.starts_with('[') || word.starts_with('('); }

Result<KeyInterval> parse_key_interval(Bytes min, Bytes max) {
    if (!is_key_bound(min) || !is_key_bound(max)) return errors::kMinMaxNotLex;
    if (min == "+" || max == "-") return KeyInterval{.from = "", .to = ""};
    KeyInterval interval;
    if (min != "-") interval.from = min[0] == '[' ? std::string{min.substr(1)} : KeyInterval::successor(min.substr(1));
    if (max != "+") interval.to = max[0] == '(' ? std::string{max.substr(1)} : KeyInterval::successor(max.substr(1));
    return interval;
}

Result<KeyRangeRequest> parse_key_range(Args& args) {
    KeyRangeRequest request{.name = args.next<Bytes>()};
    const auto min = args.next<Bytes>();
    const auto max = args.next<Bytes>();
    KEEL_TRY(request.interval, parse_key_interval(min, max));
    while (args.more()) {
        if (args.accept("REV")) {
            request.order = KeyOrder::descending;
        } else if (args.accept_with_value("LIMIT")) {
            const auto limit = args.next<std::int64_t>();
            KEEL_TRY(args.checked());
            if (limit < 1 || limit > kMaxKeyRangeLimit)
                return Error{fmt::format("ERR LIMIT must be between 1 and {}", kMaxKeyRangeLimit)};
            request.limit = static_cast<std::size_t>(limit);
        } else {
            return errors::kSyntax;
        }
    }
    return request;
}

Result<const Namespace*> find_ordered_namespace(const Context& cx, Bytes name) {
    constexpr std::size_t kMaxQuotedBytes = 128;
    const Namespace* const space = cx.keyspace.namespaces() == nullptr ? nullptr : cx.keyspace.namespaces()->find(name);
    if (space == nullptr && name == kDefaultNamespace) return Error{"ERR the namespace 'default' cannot be ordered"};
    if (space == nullptr)
        return Error{fmt::format("ERR there is no namespace {}", quoted(name.substr(0, kMaxQuotedBytes)))};
    if (space->settings().db != cx.db().index())
        return Error{fmt::format("ERR namespace '{}' is in database {}. SELECT it first", name, space->settings().db)};
    if (space->order() == nullptr)
        return Error{fmt::format("ERR namespace '{}' is not ordered. It needs `ordered yes`", name)};
    // Cluster clients repeat a request after TRYAGAIN, but a script or transaction may already have written.
    if (space->is_pending(Namespace::kOrder)) {
        return Error{fmt::format("{} the index of namespace '{}' is still being built",
                                 cx.caller->deny_blocking ? "ERR" : "TRYAGAIN", name)};
    }
    return space;
}

// ---- At once

// For the target of a migration. A walk of the index would pass all other keys of the range.
std::vector<Bytes> read_range_in_slots(const Database& db, std::span<const std::uint16_t> slots,
                                       const KeyRangeRequest& request) {
    std::vector<Bytes> keys;
    const auto add = [&](const Entry& entry) {
        if (request.interval.contains(entry.key()) && request.selected->has(entry.key())) keys.push_back(entry.key());
    };
    for (const std::uint16_t slot : slots) {
        for (auto cursor = db.scan_slot(KeyScope::visible, slot, 0, add); cursor != 0;)
            cursor = db.scan_slot(KeyScope::visible, slot, cursor, add);
    }
    const auto end = keys.begin() + static_cast<std::ptrdiff_t>(std::min(request.limit, keys.size()));
    std::ranges::partial_sort(keys, end,
                              [&](Bytes a, Bytes b) { return request.order == KeyOrder::ascending ? a < b : b < a; });
    keys.erase(end, keys.end());
    return keys;
}

// Returns nothing if the command should run in slices.
std::optional<std::vector<Bytes>> read_key_range(const Context& cx, const OrderedKeys& index,
                                                 const KeyRangeRequest& request) {
    constexpr std::size_t kMaxBytesAtOnce = std::size_t{1} << 20;
    if (const auto slots = request.selected ? request.selected->few_slots(cx.db()) : std::nullopt)
        return read_range_in_slots(cx.db(), *slots, request);
    OrderedWalk walk{index, request.interval, request.order};
    std::vector<Bytes> keys;
    std::vector<const Entry*> entries;
    std::size_t skipped = 0;
    std::size_t bytes = 0;
    while (keys.size() < request.limit && !walk.has_ended()) {
        entries.clear();
        walk.collect(index, std::max(request.limit - keys.size(), std::min(skipped, kLongReplyElements)), entries);
        for (const Entry* const entry : entries) {
            if (keys.size() == request.limit) break;
            if (cx.db().is_in(KeyScope::visible, *entry) && is_selected(request.selected, entry->key()))
                bytes += keys.emplace_back(entry->key()).size();
            else
                ++skipped;
        }
        if ((skipped >= kLongReplyElements || bytes > kMaxBytesAtOnce) && may_slice(cx)) return std::nullopt;
    }
    return keys;
}

// ---- In slices

// Keeps the first `limit` keys in the request's order.
class FirstKeys final : public PointInTimeScan::Visitor {
  public:
    explicit FirstKeys(const KeyRangeRequest& request)
        : keys_(InOrder{request.order}), limit_(request.limit), selected_(request.selected) {}

    void visit(std::span<const Entry* const> entries) override {
        for (const Entry* const entry : entries) {
            if (!is_selected(selected_, entry->key())) continue;
            if (keys_.size() == limit_) {
                if (!keys_.key_comp()(entry->key(), *keys_.rbegin())) continue;
                keys_.erase(std::prev(keys_.end()));
            }
            keys_.emplace_hint(keys_.end(), entry->key());
        }
    }

    // Whether no key of `rest` can be among the first.
    [[nodiscard]] bool is_complete(const KeyInterval& rest) const {
        if (keys_.size() < limit_) return false;
        const std::string& last = *keys_.rbegin();
        return keys_.key_comp().order == KeyOrder::ascending ? last < rest.from : rest.to && last >= *rest.to;
    }
    [[nodiscard]] bool is_empty() const { return keys_.empty(); }
    [[nodiscard]] std::string take_first() { return std::move(keys_.extract(keys_.begin()).value()); }

  private:
    struct InOrder {
        KeyOrder order;
        bool operator()(Bytes a, Bytes b) const { return order == KeyOrder::ascending ? a < b : b < a; }
    };

    std::set<std::string, InOrder> keys_;
    std::size_t limit_;
    SelectedKeys selected_;
};

// Only the first step uses `cx`, `space` and `request`.
Steps key_range_in_steps(const Context& cx, const Namespace& space, const KeyRangeRequest& request, SlicedOutput& out) {
    FirstKeys first{request};
    {
        PointInTimeRange range{cx.keyspace, cx.db(), space.settings().prefix,
                               OrderedWalk{*space.order(), request.interval, request.order}, first};
        while (range.step() && !first.is_complete(range.rest())) co_await kEndOfStep;
    }
    StepMeter meter;
    while (!first.is_empty()) {
        const std::string key = first.take_first();
        out.reply.bulk(Bytes{key});
        ++out.length;
        if (meter.add(key.size())) co_await kEndOfStep;
    }
}

// KEYRANGE namespace min max [REV] [LIMIT count]
Status keyrange(Context& cx) {
    KEEL_TRY(KeyRangeRequest request, parse_key_range(cx.args));
    KEEL_TRY(const Namespace* const space, find_ordered_namespace(cx, request.name));
    KEEL_TRY(request.selected, select_keys(cx));
    KeyInterval whole = KeyInterval::with_prefix(space->settings().prefix);
    request.interval.raise_from(std::move(whole.from));
    if (whole.to) request.interval.lower_to(std::move(*whole.to));

    const std::optional<std::vector<Bytes>> keys = read_key_range(cx, *space->order(), request);
    if (!keys) {
        return cx.slicer->reply(cx, ReplyKind::array, nullptr,
                                [&](SlicedOutput& out) { return key_range_in_steps(cx, *space, request, out); });
    }
    cx.reply().array(keys->size());
    for (const Bytes key : *keys) cx.reply().bulk(key);
    return {};
}

// ---- Over all shards

Steps merge_key_ranges(Coordinator& coordinator, KeyOrder order, std::size_t limit) {
    ShardReplies replies;
    KEEL_AWAIT(coordinator.ask({}, replies));
    SortedMerge merge{replies, order == KeyOrder::descending};
    coordinator.reply().array(std::min(limit, merge.size()));
    StepMeter meter;
    for (ReplyCursor* in = merge.next(); in != nullptr && limit != 0; in = merge.next(), --limit) {
        const Bytes key = in->text();
        coordinator.reply().bulk(key);
        if (meter.add(key.size())) co_await kEndOfStep;
    }
    if (!merge.status()) coordinator.fail(merge.status().error());
}

Status keyrange_of_cluster(Context& cx) {
    KEEL_TRY(const KeyRangeRequest request, parse_key_range(cx.args));
    return cx.shards->coordinate(cx, [order = request.order, limit = request.limit](Coordinator& coordinator) {
        return merge_key_ranges(coordinator, order, limit);
    });
}

constexpr Bytes kKeyRangeTips[] = {"request_policy:all_shards", "response_policy:special"};

constexpr CommandSpec kKeyRangeRows[] = {
    {.name = "keyrange",
     .run = keyrange,
     .arity = at_least(4),
     .flags = Flag::readonly | Flag::reads_namespace,
     .categories = Category::keyspace,
     .fan_out = keyrange_of_cluster,
     .since = "0.2.0",
     .complexity = "O(log(N)+M) where N is the number of keys in the namespace, and M the number of keys returned",
     .summary = "Returns the names of the keys of an ordered namespace within a range, in byte order.",
     .syntax = "namespace min max [REV] [LIMIT count:integer]",
     .tips = kKeyRangeTips},
};

}  // namespace

const std::span<const CommandSpec> kKeyRangeCommands{kKeyRangeRows};

}  // namespace keel::generic
