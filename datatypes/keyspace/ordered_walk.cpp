// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/ordered_walk.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "datatypes/keyspace/database.h"
#include "datatypes/keyspace/database_namespaces.h"
#include "protocol/base/check.h"

namespace keel {

namespace {

// The shortest text that is greater than `lower`, and not greater than `upper`.
std::string key_separator(Bytes lower, Bytes upper) {
    const auto differs = std::mismatch(lower.begin(), lower.end(), upper.begin(), upper.end());
    return {upper.begin(), differs.second + 1};
}

}  // namespace

const OrderedKeys* find_ordered_keys(const Database& db, Bytes prefix) {
    const Namespace* const space = db.namespaces() == nullptr ? nullptr : db.namespaces()->containing(prefix);
    return space == nullptr || space->is_pending(Namespace::kOrder) ? nullptr : space->order();
}

KeyInterval KeyInterval::with_prefix(Bytes prefix) {
    KeyInterval interval{.from = std::string{prefix}};
    if (const std::size_t last = prefix.find_last_not_of('\xff'); last != Bytes::npos)
        interval.to = std::string{prefix.substr(0, last)} + static_cast<char>(prefix[last] + 1);
    return interval;
}

void KeyInterval::raise_from(std::string bound) {
    if (bound > from) from = std::move(bound);
}

void KeyInterval::lower_to(std::string bound) {
    if (!to || bound < *to) to = std::move(bound);
}

OrderedWalk::OrderedWalk(const OrderedKeys& index, KeyInterval interval, KeyOrder order)
    : rest_(std::move(interval)), budget_(2 * index.size() + 1), order_(order) {}

void OrderedWalk::collect(const OrderedKeys& index, std::size_t count, std::vector<const Entry*>& entries) {
    KEEL_CHECK(count != 0);
    if (has_ended()) return;
    const bool is_ascending = order_ == KeyOrder::ascending;
    auto begin = index.lower_bound(rest_.from);
    auto end = rest_.to ? index.lower_bound(*rest_.to) : index.end();
    std::size_t taken = 0;
    for (; taken < count && begin != end; ++taken) {
        entries.push_back((is_ascending ? begin++ : --end)->entry);
        EntryTraits::prefetch(entries.back());
    }
    budget_ -= std::min(budget_, taken);
    if (begin == end) {
        rest_ = {.from = "", .to = ""};
        return;
    }
    // The far end moves in too, so that appended keys stay outside. A long key is not worth its copies.
    constexpr std::size_t kMaxCopiedBytes = 1024;
    const Bytes first = begin->entry->key();
    const Bytes last = std::prev(end)->entry->key();
    if (is_ascending) {
        rest_.from = key_separator(entries.back()->key(), first);
        if (last.size() <= kMaxCopiedBytes) rest_.to = KeyInterval::successor(last);
    } else {
        rest_.to = key_separator(last, entries.back()->key());
        if (first.size() <= kMaxCopiedBytes) rest_.from = first;
    }
}

}  // namespace keel
