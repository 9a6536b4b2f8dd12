// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/name_table.h"

#include "datatypes/encodings/hash.h"
#include "protocol/base/check.h"

namespace keel::search {

std::uint32_t NameTable::bucket_of(std::uint32_t hash) const {
    const std::uint32_t mask = UINT32_MAX >> std::countl_zero(last_bucket_);
    return hash & mask >> ((hash & mask) > last_bucket_ ? 1 : 0);
}

NameTable::Link NameTable::find(Bytes name, std::uint32_t hash) const {
    Link at = buckets_.get(bucket_of(hash));
    while (at != 0) {
        const Item& item = items_[at - 1];
        if (item.hash == hash && equal_short(item.name.view(), name)) break;
        at = item.next;
    }
    return at;
}

std::optional<NameTable::Id> NameTable::find(Bytes name) const {
    const Link found = find(name, static_cast<std::uint32_t>(hash_bytes(name)));
    return found == 0 ? std::nullopt : std::optional{found - 1};
}

void NameTable::link(Id id) {
    Item& item = items_.edit(id);
    item.next = std::exchange(buckets_.edit(bucket_of(item.hash)), id + 1);
}

void NameTable::add_bucket() {
    ++last_bucket_;
    for (Link at = std::exchange(buckets_.edit(last_bucket_ - std::bit_floor(last_bucket_)), 0); at != 0;)
        link(std::exchange(at, items_[at - 1].next) - 1);
}

NameTable::Id NameTable::find_or_add(Bytes name) {
    constexpr std::size_t kMaxUnusedIds = 256;
    const auto hash = static_cast<std::uint32_t>(hash_bytes(name));
    if (const Link found = find(name, hash)) return found - 1;
    Id id = end_;
    if (free_.size() > kMaxUnusedIds) {
        id = free_.front();
        free_.pop_front();
        KEEL_DCHECK(find(this->name(id)) != id);  // the invariant: only a free id is reused
    } else {
        ++end_;
    }
    Item item{SmallBytes{name}, hash};
    text_bytes_ += item.name.allocated_bytes();
    items_.edit(id) = std::move(item);
    link(id);
    if (size() > last_bucket_) add_bucket();
    return id;
}

void NameTable::remove(Id id) {
    KEEL_DCHECK(find(name(id)) == id);  // the invariant: an id becomes free once
    const Item item = std::move(items_.edit(id));
    Link* at = &buckets_.edit(bucket_of(item.hash));
    while (*at != id + 1) at = &items_.edit(*at - 1).next;
    *at = item.next;
    text_bytes_ -= item.name.allocated_bytes();
    free_.push_back(id);
}

}  // namespace keel::search
