// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/ordered_keys.h"

#include "datatypes/encodings/relocate.h"
#include "protocol/base/check.h"

namespace keel {

bool OrderedKeys::contains(const Entry& entry) const {
    const auto found = entries_.find(entry.key());
    return found != entries_.end() && found->entry == &entry;
}

void OrderedKeys::insert(const Entry& entry) {
    const bool is_new = entries_.insert(Slot{&entry}).second;
    KEEL_CHECK(is_new);
}

void OrderedKeys::erase(const Entry& entry) {
    const auto found = entries_.find(entry.key());
    KEEL_CHECK(found != entries_.end() && found->entry == &entry);
    entries_.erase(found);
}

void OrderedKeys::replace(const Entry& old, const Entry& fresh) {
    const auto found = entries_.find(fresh.key());
    KEEL_CHECK(found != entries_.end() && found->entry == &old);
    found->entry = &fresh;
}

bool OrderedKeys::compact(std::string& from) {
    const auto next = reinsert_run(entries_, entries_.lower_bound(Bytes{from}));
    if (next == entries_.end()) return false;
    from = next->entry->key();
    return true;
}

}  // namespace keel
