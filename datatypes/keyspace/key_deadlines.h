// SPDX-License-Identifier: BSD-3-Clause
//
// The expiry index of a database. A hidden key (Keyspace::hide_slots) or a shared one must not expire on its own, so when
// it reaches the front it is held in a second index, and the keys behind it can be removed.
#pragma once

#include <memory>

#include "datatypes/keyspace/deadlines.h"

namespace keel {

template <typename Traits>
class KeyDeadlines : private DeadlineIndex<Traits> {
    using Index = DeadlineIndex<Traits>;
    using Item = typename Traits::Item;

  public:
    using Index::compact;
    using Index::earliest;
    using Index::front;
    using Index::insert;
    using Index::prefetch_leaf;
    using Index::verify;

    void erase(const Item* item, UnixMs deadline) { index_of(item, deadline).erase(item, deadline); }
    void erase(const Item* item) { erase(item, Traits::deadline(item)); }
    void replace(const Item* old, Item* fresh) { index_of(old, Traits::deadline(fresh)).replace(old, fresh); }
    void clear() noexcept {
        held_.reset();
        Index::clear();
    }
    // Including the held ones.
    [[nodiscard]] std::size_t size() const noexcept { return Index::size() + (held_ != nullptr ? held_->size() : 0); }
    [[nodiscard]] std::size_t memory_bytes() const noexcept {
        return Index::memory_bytes() + (held_ != nullptr ? held_->memory_bytes() : 0);
    }
    [[nodiscard]] bool empty() const noexcept { return size() == 0; }  // NOLINT(*-size-empty): this is empty()

    // The index must not be empty.
    [[nodiscard]] Item* any() { return Index::empty() ? held_->front() : Index::front(); }
    [[nodiscard]] Item* first_held() { return held_ == nullptr ? nullptr : held_->front(); }

    void hold(Item* item) {
        Index::erase(item);
        insert_held(item);
    }
    [[gnu::noinline]] void insert_held(Item* item) {
        if (held_ == nullptr) held_ = std::make_unique<Index>();
        held_->insert(item);
    }
    void release_held() {
        if (held_ == nullptr) return;
        held_->each([this](Item* item) { Index::insert(item); });
        held_.reset();
    }

  private:
    Index& index_of(const Item* item, UnixMs deadline) {
        if (held_ != nullptr && held_->contains(item, deadline)) [[unlikely]]
            return *held_;
        return *this;
    }

    std::unique_ptr<Index> held_;
};

}  // namespace keel
