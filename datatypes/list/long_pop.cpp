// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/list/long_pop.h"

#include <algorithm>

namespace keel::list {

std::unique_ptr<Precomputation> LongPop::plan(const Context& cx, const Entry* entry, End end, std::int64_t count) {
    if (entry == nullptr || entry->type() != Type::list || count < kMinLongCount) return nullptr;
    const List list = list_of(cx, entry);
    return std::make_unique<LongPop>(cx, list, end, std::min(static_cast<std::size_t>(count), list.count()));
}

std::uint64_t LongPop::estimated_ns() const {
    constexpr std::uint64_t kPoppedNs = 16;
    return kPoppedNs * count_;
}

Steps LongPop::compute() {
    if (reply_.reply().muted()) return {};
    return List::visit_end_in_steps(list_, end_, [this, left = count_](const ListpackItem& item) mutable {
        if (!meter_.add(item.text.size())) return false;
        item.reply_to(reply_.reply());
        return --left != 0;
    });
}

void LongPop::apply(Context& cx, const Key& key, Entry* entry) {
    cx.reply().array(count_);
    reply_.send(cx.reply());
    List list = list_of(cx, entry);
    if (count_ == list.count()) return erase_popped(cx, key, entry, end_, count_, true);
    list.erase(end_ == End::head ? 0 : list.count() - count_, count_);
    after_taking(cx, key, entry, list, pop_event(end_), count_);
}

}  // namespace keel::list
