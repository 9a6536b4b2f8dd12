// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/fanout.h"

#include <fmt/core.h>

#include "conf/settings/cluster.h"
#include "protocol/base/number.h"

namespace keel {

std::size_t KeySelection::count(const Database& db) const {
    std::size_t keys = 0;
    for (std::uint16_t slot = 0; slot < kSlotCount; ++slot) keys += slots[slot] ? db.slot_size(slot) : 0;
    for (const std::string& key : excluded_keys) {
        if (slots[slot_of(key)] && db.table().find(key, hash_key(key)) != nullptr) --keys;
    }
    return keys;
}

std::optional<std::vector<std::uint16_t>> KeySelection::few_slots(const Database& db) const {
    constexpr std::size_t kMaxSlots = 256;
    constexpr std::size_t kMaxKeys = 8192;
    if (slots.count() > kMaxSlots) return std::nullopt;
    std::vector<std::uint16_t> found;
    std::size_t keys = 0;
    for (std::uint16_t slot = 0; slot < kSlotCount; ++slot) {
        if (slots[slot]) keys += db.slot_size(found.emplace_back(slot));
    }
    if (keys > kMaxKeys) return std::nullopt;
    return found;
}

Status require_success(const ShardReplies& replies) {
    constexpr std::size_t kMaxErrorBytes = 300;
    const auto failed = std::ranges::count_if(replies, [](const ShardReply& one) { return !one.error.empty(); });
    if (failed == 0) return {};
    if (std::ranges::count(replies, replies.front().error, &ShardReply::error) == std::ssize(replies))
        return Error{replies.front().error};
    std::string text = fmt::format("ERR The command failed on {} of {} nodes", failed, replies.size());
    for (const ShardReply& one : replies) {
        if (!one.error.empty()) text += fmt::format("; {}: {}", one.address, one.error.substr(0, kMaxErrorBytes));
    }
    return Error{std::move(text)};
}

Steps Coordinator::forward(Bytes encoded) {
    constexpr std::size_t kStepBytes = std::size_t{64} * 1024;
    return for_parts(encoded.size(), kStepBytes, [this, encoded](std::size_t from, std::size_t to) {
        if (from != to) reply().raw(encoded.substr(from, to - from));
    });
}

bool must_fan_out(const Context& cx) {
    if (cx.shards == nullptr || cx.args.logged() || shard_request(cx) != nullptr) return false;
    return !cx.caller->deny_blocking || !cx.shards->serves_all_slots();
}

bool fans_out_queries(const Context& cx) { return cx.shards != nullptr && cx.settings.cluster.fanout_queries; }

Result<SelectedKeys> select_keys(const Context& cx) {
    const std::shared_ptr<ShardRequest> request = shard_request(cx);
    if (request == nullptr) return SelectedKeys{};
    return request->select_keys();
}

Steps concatenate(Coordinator& coordinator, const ShardReplies& replies) {
    std::vector<Bytes> elements;
    std::size_t count = 0;
    for (const ShardReply& one : replies) {
        ReplyCursor in{one.bytes};
        count += in.aggregate();
        if (in.has_failed()) co_await coordinator.fail(kInvalidShardReply);
        elements.push_back(in.rest());
    }
    coordinator.reply().array(count);
    for (const Bytes encoded : elements) {
        KEEL_AWAIT(coordinator.forward(encoded));
        co_await kEndOfStep;
    }
}

Status combine_integers(const ShardReplies& replies, std::int64_t (*combine)(std::int64_t, std::int64_t), Reply& out) {
    std::vector<std::int64_t> values;
    const bool is_array = replies.empty() || replies.front().bytes.starts_with('*');
    for (const ShardReply& one : replies) {
        ReplyCursor in{one.bytes};
        const std::size_t count = is_array ? in.aggregate() : 1;
        const bool is_first = &one == &replies.front();
        if (is_first) values.resize(count);
        for (std::int64_t& value : values) value = is_first ? in.integer() : combine(value, in.integer());
        if (in.has_failed() || count != values.size()) return kInvalidShardReply;
    }
    if (is_array) out.array(values.size());
    for (const std::int64_t value : values) out.integer(value);
    return {};
}

Status add_integers(const ShardReplies& replies, Reply& out) {
    return combine_integers(
        replies, [](std::int64_t a, std::int64_t b) { return add_checked(a, b).value_or(INT64_MAX); }, out);
}

SortedMerge::SortedMerge(const ShardReplies& replies, bool is_descending) : is_later_{is_descending} {
    for (const ShardReply& one : replies) {
        ReplyCursor in{one.bytes};
        const std::size_t count = in.aggregate() / (one.bytes.starts_with('%') ? 2 : 1);
        size_ += count;
        push({in, count});
    }
}

void SortedMerge::push(Run run) {
    ReplyCursor ahead = run.in;
    if (run.left != 0) {
        if (ahead.type() == '*') ahead.aggregate();
        run.name = ahead.text();
        heap_.push_back(run);
        std::ranges::push_heap(heap_, is_later_);
    }
    has_failed_ = has_failed_ || ahead.has_failed();
}

ReplyCursor* SortedMerge::next() {
    if (current_) push(*current_);
    current_.reset();
    if (heap_.empty() || has_failed_) return nullptr;
    std::ranges::pop_heap(heap_, is_later_);
    Run& run = current_.emplace(heap_.back());
    heap_.pop_back();
    --run.left;
    return &run.in;
}

}  // namespace keel
