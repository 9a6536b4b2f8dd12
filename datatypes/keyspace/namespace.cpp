// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/namespace.h"

#include <algorithm>
#include <utility>

#include "datatypes/keyspace/key_memory.h"
#include "datatypes/keyspace/lazy_free.h"

namespace keel {

namespace {

// Averages, which keep a key's charge independent of the other keys.
constexpr std::uint64_t kBytesPerIndexedKey = 11;
constexpr std::uint64_t kBytesPerTtl = 11;

// Neither index reads an entry when it is destroyed.
template <typename Index>
void free_namespace_index(LazyFree& lazy_free, Index index) {
    constexpr std::size_t kFewKeys = 4096;
    const std::size_t keys = index.size();
    if (keys <= kFewKeys) return;
    const auto owner = std::make_shared<Index>(std::move(index));
    lazy_free.submit(
        0, [owner] { *owner = Index{}; }, keys * kBytesPerIndexedKey);
}

}  // namespace

std::uint64_t charge_of(const Entry& entry) {
    return memory_of(entry) + kBytesPerIndexedKey + (entry.has_deadline() ? kBytesPerTtl : 0);
}

std::uint64_t charged_table_bytes(const Database& db) {
    return db.size() * kBytesPerIndexedKey + db.deadline_count() * kBytesPerTtl;
}

void Namespace::configure(const NamespaceSettings& settings, const Memory& server, EvictableKeys candidates) {
    unsigned outdated = 0;
    if (candidates != candidate_rule_) outdated |= kCandidates;
    if (settings.is_ordered != settings_.is_ordered) outdated |= kOrder;
    settings_ = settings;
    policy_ = settings.policy_under(server);
    candidate_rule_ = candidates;
    if (!is_default()) ages_.set_policy(policy_, server);
    reset(outdated);
}

std::uint64_t Namespace::bytes() const {
    const std::uint64_t indexed = candidates_.size() + (order_ == nullptr ? 0 : order_->size());
    return charges_ + indexed * kBytesPerIndexedKey + own_ages_.reuse.memory_bytes();
}

void Namespace::update_total() {
    const std::uint64_t now = bytes();
    totals_.bytes += now - std::exchange(bytes_in_total_, now);
}

void Namespace::reset(unsigned parts) {
    pending_ |= parts;
    if ((parts & kCounts) != 0) keys_ = charges_ = 0;
    if ((parts & kCandidates) != 0) {
        const bool is_paused = candidates_.resize_paused();
        free_namespace_index(lazy_free_, std::exchange(candidates_, KeyTable{}));
        candidates_.pause_resize(is_paused);
    }
    if ((parts & kOrder) != 0) {
        if (order_ != nullptr) free_namespace_index(lazy_free_, std::move(*order_));
        order_ = settings_.is_ordered ? std::make_unique<OrderedKeys>() : nullptr;
    }
    if (!has_candidate_index()) pending_ &= ~unsigned{kCandidates};
    if (order_ == nullptr) pending_ &= ~unsigned{kOrder};
    needs_new_scan_ = needs_new_scan_ || (pending_ & parts) != 0;
    update_total();
}

void Namespace::begin_scan() {
    reset(pending_);  // an interrupted scan has filled them in part
    needs_new_scan_ = false;
}

void Namespace::catch_up(Entry& entry) {
    if (is_pending(kCounts)) {
        ++keys_;
        charges_ += charge_of(entry);
    }
    if (is_pending(kCandidates) && is_candidate(entry)) candidates_.insert(&entry, EntryTraits::hash(&entry));
    if (is_pending(kOrder) && is_in_order(entry)) order_->insert(entry);
    update_total();
}

void Namespace::insert(Entry& entry, std::uint64_t hash) {
    ++keys_;
    if (is_candidate(entry)) candidates_.insert(&entry, hash);
    if (is_in_order(entry)) order_->insert(entry);
}

void Namespace::remove(const Entry& entry, std::uint64_t hash, std::uint64_t charge) {
    KEEL_CHECK(keys_ != 0);
    if (is_candidate(entry)) candidates_.erase_item(&entry, hash);
    if (is_in_order(entry)) order_->erase(entry);
    recharge(--keys_ == 0 ? std::max(charge, charges_) : charge, 0);
}

void Namespace::replace(const Entry& old, Entry& fresh, std::uint64_t hash) {
    if (is_candidate(old) && is_candidate(fresh))
        candidates_.replace(&old, &fresh, hash);
    else if (is_candidate(old))
        candidates_.erase_item(&old, hash);
    else if (is_candidate(fresh))
        candidates_.insert(&fresh, hash);
    if (is_in_order(fresh)) order_->replace(old, fresh);
}

// A wrong count is no reason to stop a server, so only debug builds do.
void Namespace::recharge(std::uint64_t before, std::uint64_t after) {
    KEEL_DCHECK(charges_ >= before);
    charges_ = charges_ - std::min(charges_, before) + after;
    totals_.net_change += after - before;
    update_total();
}

bool Namespace::matches(std::span<const Entry* const> entries) const {
    std::uint64_t charges = 0;
    std::size_t candidates = 0;
    std::size_t ordered = 0;
    for (const Entry* const entry : entries) {
        charges += charge_of(*entry);
        if (is_candidate(*entry) && candidates_.find(entry->key(), EntryTraits::hash(entry)) != entry) return false;
        if (is_in_order(*entry) && !order_->contains(*entry)) return false;
        candidates += is_candidate(*entry) ? 1U : 0U;
        ordered += is_in_order(*entry) ? 1U : 0U;
    }
    return entries.size() == keys_ && charges == charges_ && candidates == candidates_.size() &&
           ordered == (order_ == nullptr ? 0 : order_->size());
}

bool Namespace::compact_candidates(std::uint64_t& segment) {
    segment = candidates_.segment_from(segment);
    if (candidates_.empty() || segment == KeyTable::kNoSegment) return false;
    candidates_.compact(segment++, [](Entry* entry) { return entry; });
    return true;
}

}  // namespace keel
