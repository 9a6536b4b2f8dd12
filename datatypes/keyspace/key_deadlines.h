// SPDX-License-Identifier: BSD-3-Clause
//
// The expiry index of a database. A hidden key (Keyspace::hide_slots) must not expire, so when it reaches the front it is
// held aside, and the keys behind it can be removed.
#pragma once

#include <memory>
#include <unordered_set>

#include "datatypes/keyspace/deadlines.h"

namespace keel {

template <typename Traits>
class KeyDeadlines : private DeadlineIndex<Traits> {
    using Index = DeadlineIndex<Traits>;
    using Item = typename Traits::Item;

  public:
    using Index::earliest;
    using Index::front;
    using Index::insert;
    using Index::memory_bytes;
    using Index::prefetch_leaf;
    using Index::verify;

    void erase(const Item* item, UnixMs deadline) {
        if (held_ == nullptr || held_->erase(const_cast<Item*>(item)) == 0) Index::erase(item, deadline);
    }
    void erase(const Item* item) { erase(item, Traits::deadline(item)); }
    void replace(const Item* old, Item* fresh) {
        if (held_ == nullptr || held_->erase(const_cast<Item*>(old)) == 0) return Index::replace(old, fresh);
        held_->insert(fresh);
    }
    void clear() noexcept {
        held_.reset();
        Index::clear();
    }
    // Including the held ones.
    [[nodiscard]] std::size_t size() const noexcept { return Index::size() + (held_ != nullptr ? held_->size() : 0); }
    [[nodiscard]] bool empty() const noexcept { return size() == 0; }  // NOLINT(*-size-empty): this is empty()

    // The index must not be empty.
    [[nodiscard]] Item* any() { return Index::empty() ? *held_->begin() : Index::front(); }

    void hold(Item* item) {
        Index::erase(item);
        if (held_ == nullptr) held_ = std::make_unique<std::unordered_set<Item*>>();
        held_->insert(item);
    }
    void release_held() {
        if (held_ == nullptr) return;
        for (Item* const item : *held_) Index::insert(item);
        held_.reset();
    }

  private:
    std::unique_ptr<std::unordered_set<Item*>> held_;
};

}  // namespace keel
