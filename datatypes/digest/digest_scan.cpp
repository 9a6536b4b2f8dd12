// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/digest/digest_scan.h"

#include "datatypes/keyspace/keyspace.h"

namespace keel {

namespace {

// One visit reads this much of values outside their entries, and pins the rest.
constexpr std::size_t kMaxVisitBytes = std::size_t{32} * 1024;
constexpr std::size_t kMaxMeasuredAllocations = 256;
constexpr std::size_t kPrefetchedKeys = 64;
constexpr std::size_t kPrefetchedBytes = std::size_t{1} << 20;

// Subtracts the size of the value from the budget, if it fits.
bool fits_budget(const ValueRef& value, std::size_t& budget_bytes) {
    if (value.payload == nullptr) return true;
    const TypeOps& ops = type_ops(value.type);
    if (budget_bytes == 0 || ops.free_effort(value) > kMaxMeasuredAllocations) return false;
    const std::size_t bytes = ops.memory(value);
    const bool fits = bytes <= budget_bytes;
    budget_bytes = fits ? budget_bytes - bytes : 0;
    return fits;
}

// Large values are loaded one at a time.
std::size_t prefetch_cost(cold::View value) { return value.is_large() ? kPrefetchedBytes : value.stored_bytes(); }

}  // namespace

DigestScan::DatabaseScan::DatabaseScan(DigestScan& parent, Database& db)
    : owner(parent), index(db.index()), scan(db, *this) {}

DigestScan::PinnedKey::PinnedKey(const Source& from, const Entry& entry, std::uint64_t name_hash, HashChain chain)
    : owner_(from.owner), db_(from.index), name_(entry.key()), name_hash_(name_hash), chain_(chain) {
    pin(from.views, entry.value());
}

void DigestScan::PinnedKey::step() {
    if (!steps().step()) finish();
}

// Packed values are read as soon as their steps are created.
Steps& DigestScan::PinnedKey::steps() {
    if (!steps_) steps_ = digest_value(pinned_value(), chain_);
    return *steps_;
}

void DigestScan::PinnedKey::hurry() {
    owner_.pinned_.splice(owner_.pinned_.begin(), owner_.pinned_, position);
    step();  // enough for a small value, whose writer then need not wait
}

void DigestScan::PinnedKey::finish() {
    steps().finish();
    owner_.sink_.add({db_, name_, name_hash_, chain_.value()});
    owner_.pinned_.erase(position);
}

DigestScan::DigestScan(Keyspace& keyspace, std::uint64_t salt, KeyDigestSink& sink, Scope scope)
    : keyspace_(keyspace), salt_(salt), sink_(sink), scope_(scope) {
    for (int db = 0; db < (scope == Scope::all ? keyspace.count() : 1); ++db) {
        if (keyspace.db(db).size() != 0) scans_.emplace_back(*this, keyspace.db(db));
    }
}

DigestScan::DigestScan(Keyspace& keyspace, std::uint64_t salt, KeyDigestSink& sink, int db,
                       std::span<const Entry* const> entries)
    : keyspace_(keyspace), salt_(salt), sink_(sink) {
    visit({*this, db, keyspace.db(db).read_views()}, entries);
}

bool DigestScan::step() {
    awaits_disk_ = false;
    if (!pinned_.empty())
        pinned_.front().step();
    else if (cold_.size() >= kPrefetchedKeys || (!cold_.empty() && scans_.empty()))
        step_cold();
    else if (!scans_.empty() && !scans_.front().scan.step())
        scans_.pop_front();
    return !pinned_.empty() || !scans_.empty() || !cold_.empty();
}

void DigestScan::step_cold() {
    cold::Store& store = *keyspace_.cold_store;
    while (prefetched_ < std::min(cold_.size(), kPrefetchedKeys) && prefetched_bytes_ < kPrefetchedBytes) {
        ColdKey& next = cold_[prefetched_++];
        prefetched_bytes_ += prefetch_cost(next.value);
        if (next.value.needs_prefetch()) next.load = store.prefetch(next.value, next.name);
    }
    ColdKey& first = cold_.front();
    awaits_disk_ = first.load && !first.load->is_done;
    if (awaits_disk_) return;
    if (!first.loaded) {
        if (Result<cold::LoadedValue> value = store.load(first.value, first.name))
            first.steps = digest_value(first.loaded.emplace(*std::move(value)).get(), first.chain);
        else
            first.chain.add(hash_key(first.name));  // differs on each server, so the key is reported
    }
    if (first.steps.step()) return;
    sink_.add({first.db, first.name, first.name_hash, first.chain.value(), !first.loaded});
    --prefetched_;
    prefetched_bytes_ -= prefetch_cost(first.value);
    cold_.pop_front();
}

void DigestScan::visit(const Source& from, std::span<const Entry* const> entries) {
    std::size_t budget_bytes = kMaxVisitBytes;
    for (const Entry* const entry : entries) {
        if (scope_ == Scope::shared && !keyspace_.shared.has_prefix(entry->key())) continue;
        const std::uint64_t name_hash = salted_name_hash(salt_, from.index, entry->key());
        if (!sink_.selects(name_hash)) continue;
        HashChain chain{name_hash};
        chain.add(entry->deadline());
        if (entry->is_cold()) {
            cold_.push_back(
                {from.index, std::string{entry->key()}, name_hash, chain, cold::Ref{cold::View{entry->payload()}}});
        } else if (const ValueRef value = entry->value(); fits_budget(value, budget_bytes)) {
            digest_value(value, chain).finish();
            sink_.add({from.index, entry->key(), name_hash, chain.value()});
        } else {
            const auto added = pinned_.emplace(pinned_.end(), from, *entry, name_hash, chain);
            added->position = added;
        }
    }
}

}  // namespace keel
