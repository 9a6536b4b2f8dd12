// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/zset/collector.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "datatypes/core/sort_in_steps.h"
#include "datatypes/encodings/bulk_insert.h"

namespace keel::zset {

namespace {
constexpr std::size_t kMembersPerStep = 512;
}  // namespace

Collector::~Collector() {
    if (keys_.size() == members_.size()) {  // members_ may be half rewritten by an unfinished sort
        for (const SortKey& key : keys_) Member::release(key.member);
        return;
    }
    for (Member* member : members_) Member::release(member);
}

Member* Collector::find_or_add(Bytes text, std::uint64_t hash, double score) {
    if (Member* present = table_.find(text, hash)) return present;
    add(text, score);
    if (!meter_.has_refused()) table_.insert(members_.back(), hash);
    return nullptr;
}

Steps Collector::sort() {
    if (members_.size() > kSortedAtOnce) return sort_many();
    const auto is_before = [](Member* a, Member* b) { return SortKey{a} < SortKey{b}; };
    if (std::is_sorted(members_.rbegin(), members_.rend(), is_before))
        std::reverse(members_.begin(), members_.end());
    else if (!std::is_sorted(members_.begin(), members_.end(), is_before))
        std::sort(members_.begin(), members_.end(), is_before);
    return {};
}

Steps Collector::sort_many() {
    bool rises = true;
    bool falls = true;
    const auto compare_neighbors = [&](std::size_t from, std::size_t to) {
        for (std::size_t i = from; i < to && (rises || falls); ++i)
            (SortKey{members_[i]} < SortKey{members_[i + 1]} ? falls : rises) = false;
    };
    KEEL_AWAIT(for_parts(members_.size() - 1, kMembersPerStep, compare_neighbors));
    if (rises) co_return;
    const auto swap_ends = [this](std::size_t from, std::size_t to) {
        for (std::size_t i = from; i < to; ++i) std::swap(members_[i], members_[members_.size() - 1 - i]);
    };
    Steps rest = falls ? for_parts(members_.size() / 2, kMembersPerStep, swap_ends) : sort_unordered();
    KEEL_AWAIT(std::move(rest));
}

Steps Collector::sort_unordered() {
    keys_.clear();
    keys_.reserve(members_.size());
    KEEL_AWAIT(for_parts(members_.size(), kMembersPerStep, [this](std::size_t from, std::size_t to) {
        for (std::size_t i = from; i < to; ++i) keys_.emplace_back(members_[i]);
    }));
    KEEL_AWAIT(sort_in_steps(std::span{keys_}, 0, keys_.size(), std::less<>{}));
    KEEL_AWAIT(for_parts(members_.size(), kMembersPerStep, [this](std::size_t from, std::size_t to) {
        for (std::size_t i = from; i < to; ++i) members_[i] = keys_[i].member;
    }));
}

Steps Collector::index() {
    BulkInsert<MemberTraits> bulk{table_};
    bulk.reserve(members_.size());
    const auto flush_step = [&bulk] { return bulk.flush_step(); };
    for (std::size_t from = 0; from < members_.size(); from += kMembersPerStep) {
        for (Member* member : members().subspan(from, std::min(kMembersPerStep, members_.size() - from)))
            bulk.add(member, hash_bytes(member->text()));
        if (bulk.is_nearly_full()) KEEL_AWAIT(repeat_in_steps(flush_step));
        co_await kEndOfStep;
    }
    KEEL_AWAIT(repeat_in_steps(flush_step));
}

Steps Collector::build_big() {
    if (table_.empty()) KEEL_AWAIT(index());  // before sorting, while their order is that of memory
    KEEL_AWAIT(sort());
    KEEL_AWAIT(SkipList::Loader::build(order_, members_));
}

Steps Collector::build(Limits limits) { return is_small(limits) || !order_.empty() ? Steps{} : build_big(); }

ZSet Collector::finish(Limits limits) && {
    if (is_small(limits)) {
        sort().finish();
        ZSet small{limits};
        for (const Member* member : members_) small.append(member->text(), member->score());
        return small;
    }
    build(limits).finish();
    return ZSet{std::move(*this).finish_big(), limits};
}

ValueRef Collector::finish_big() && {
    auto big = std::make_unique<Big>();
    big->table = std::move(table_);
    big->order = std::move(order_);
    big->member_bytes = member_bytes_;
    members_.clear();
    keys_.clear();
    return {.type = Type::zset, .form = static_cast<std::uint8_t>(Form::skiplist), .payload = big.release()};
}

}  // namespace keel::zset
