// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/zset/collector.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace keel::zset {

namespace {

// The score is copied so that sorting reads a member only to break a tie.
struct SortKey {
    double score;
    Member* member;

    explicit SortKey(Member* of) : score(of->score()), member(of) {}
    bool operator<(const SortKey& other) const {
        return score < other.score || (score == other.score && member->text() < other.member->text());
    }
};

bool sorts_before(Member* a, Member* b) { return SortKey{a} < SortKey{b}; }

}  // namespace

Collector::~Collector() {
    for (Member* member : members_) Member::release(member);
}

Member* Collector::find_or_add(Bytes text, std::uint64_t hash, double score) {
    if (Member* present = table_.find(text, hash)) return present;
    add(text, score);
    table_.insert(members_.back(), hash);
    return nullptr;
}

std::span<Member* const> Collector::sorted() {
    if (std::is_sorted(members_.begin(), members_.end(), sorts_before)) return members_;
    if (std::is_sorted(members_.rbegin(), members_.rend(), sorts_before)) {
        std::reverse(members_.begin(), members_.end());
        return members_;
    }
    std::vector<SortKey> keys(members_.begin(), members_.end());
    std::sort(keys.begin(), keys.end());
    std::transform(keys.begin(), keys.end(), members_.begin(), [](const SortKey& key) { return key.member; });
    return members_;
}

ZSet Collector::finish(Limits limits) && {
    if (members_.size() <= limits.members && longest_ <= limits.member_bytes) {
        ZSet small{limits};
        for (const Member* member : sorted()) small.append(member->text(), member->score());
        return small;
    }
    auto big = std::make_unique<Big>();
    if (table_.empty())
        big->index(members_);  // before sorting, while their order is that of memory
    else
        big->table = std::move(table_);
    big->order.build(sorted());
    big->member_bytes = member_bytes_;
    members_.clear();
    return ZSet{{.type = Type::zset, .form = static_cast<std::uint8_t>(Form::skiplist), .payload = big.release()},
                limits};
}

}  // namespace keel::zset
