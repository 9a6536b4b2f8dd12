// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/point_in_time_scan.h"

#include <algorithm>

#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/check.h"

namespace keel {

namespace {

constexpr std::uint32_t kBucketsPerPage = 256;
constexpr unsigned kEmptySlotsPerStep = 1024;

std::uint16_t scan_slot_of(std::uint64_t hash) { return keys_have_slots() ? slot_of_hash(hash) : 0; }

}  // namespace

const PointInTimeScan::Groups* PointInTimeScan::Buckets::groups_of(std::uint32_t bucket) const {
    const std::vector<Groups>& page = pages[bucket / kBucketsPerPage];
    return page.empty() ? nullptr : &page[bucket % kBucketsPerPage];
}

bool PointInTimeScan::Buckets::has_visited(const EntryTable& table, std::uint64_t hash) const {
    const std::uint32_t bucket = table.bucket_of(hash, level);
    if (bucket < next) return true;
    const Groups* const groups = groups_of(bucket);
    return groups != nullptr && (*groups)[table.mark_in_bucket(hash) / kMarksPerGroup];
}

PointInTimeScan::PointInTimeScan(Database& db, Visitor& visitor, const SlotFilter* slots)
    : views_(db.read_views()), visitor_(visitor) {
    KEEL_CHECK(slots == nullptr || keys_have_slots());
    if (!keys_have_slots())
        pending_.set(0);
    else
        pending_ = slots != nullptr ? *slots : SlotFilter{}.set();
    views_->scans_.push_back(this);
}

PointInTimeScan::~PointInTimeScan() { std::erase(views_->scans_, this); }

bool PointInTimeScan::step() {
    const std::size_t slots = keys_have_slots() ? kSlotCount : 1;
    for (unsigned empty_slots = 0; next_slot_ < slots && empty_slots < kEmptySlotsPerStep; ++next_slot_) {
        if (!pending_[next_slot_]) continue;
        if (!keys_have_slots() || views_->table_->slot_size(static_cast<std::uint16_t>(next_slot_)) != 0) break;
        pending_.reset(next_slot_);
        ++empty_slots;
    }
    if (next_slot_ == slots) return false;
    if (!pending_[next_slot_]) return true;
    const auto slot = static_cast<std::uint16_t>(next_slot_);
    const EntryTable* const table = large_table(slot);
    if (table == nullptr) {
        visit_rest(slot);
        return true;
    }
    Buckets& buckets = buckets_of(slot, *table);
    const std::uint32_t bucket = buckets.next++;
    const Groups* const visited = buckets.groups_of(bucket);
    const auto is_new = [visited](unsigned mark) { return visited == nullptr || !(*visited)[mark / kMarksPerGroup]; };
    // A bucket that has grown much since the moment has no unvisited group left.
    if (visited == nullptr || !visited->all())
        table->each_in_bucket(bucket, buckets.level, is_new, [this](const Entry* entry) { collect(entry); });
    if (buckets.next == std::uint64_t{1} << buckets.level) {
        end_slot(slot);
    } else if (buckets.next % kBucketsPerPage == 0) {
        memory_bytes_ -= std::exchange(buckets.pages[bucket / kBucketsPerPage], {}).size() * sizeof(Groups);
    }
    show_collected();
    return true;
}

void PointInTimeScan::visit_early(std::uint64_t hash) {
    const std::uint16_t slot = scan_slot_of(hash);
    if (!pending_[slot]) return;
    const EntryTable* const table = large_table(slot);
    if (table == nullptr) return visit_rest(slot);
    Buckets& buckets = buckets_of(slot, *table);
    if (buckets.has_visited(*table, hash)) return;
    const std::uint32_t bucket = table->bucket_of(hash, buckets.level);
    std::vector<Groups>& page = buckets.pages[bucket / kBucketsPerPage];
    if (page.empty()) {
        page.resize(std::min<std::uint64_t>(kBucketsPerPage, std::uint64_t{1} << buckets.level));
        memory_bytes_ += page.size() * sizeof(Groups);
    }
    const unsigned group = table->mark_in_bucket(hash) / kMarksPerGroup;
    page[bucket % kBucketsPerPage].set(group);
    for (unsigned mark = group * kMarksPerGroup; mark < (group + 1) * kMarksPerGroup; ++mark)
        table->each_with_mark(bucket, buckets.level, mark, [this](const Entry* entry) { collect(entry); });
    show_collected();
}

bool PointInTimeScan::needs_buffer_for(std::uint64_t hash) const { return visitor_.uses_buffer() && will_visit(hash); }

bool PointInTimeScan::will_visit(std::uint64_t hash) const {
    const std::uint16_t slot = scan_slot_of(hash);
    if (!pending_[slot]) return false;
    const auto found = buckets_.find(slot);
    return found == buckets_.end() || !found->second.has_visited(*views_->table_->sole_table(slot), hash);
}

const EntryTable* PointInTimeScan::large_table(std::uint16_t slot) const {
    const EntryTable* const table = views_->table_->sole_table(slot);
    return table != nullptr && table->size() > KeyTable::kKeepsTable ? table : nullptr;
}

PointInTimeScan::Buckets& PointInTimeScan::buckets_of(std::uint16_t slot, const EntryTable& table) {
    const auto [at, is_new] = buckets_.try_emplace(slot, Buckets{.level = table.level()});
    if (is_new) at->second.pages.resize(((std::uint64_t{1} << table.level()) + kBucketsPerPage - 1) / kBucketsPerPage);
    return at->second;
}

void PointInTimeScan::visit_rest(std::uint16_t slot) {
    if (const EntryTable* const table = views_->table_->sole_table(slot)) {
        const auto found = buckets_.find(slot);
        table->each([&](const Entry* entry) {
            if (found == buckets_.end() || !found->second.has_visited(*table, EntryTraits::hash(entry))) collect(entry);
        });
    } else {
        KEEL_CHECK(!buckets_.contains(slot));
        static_cast<void>(views_->table_->scan_slot(slot, [this](const Entry* entry) { collect(entry); }));
    }
    end_slot(slot);
    show_collected();
}

void PointInTimeScan::end_slot(std::uint16_t slot) {
    pending_.reset(slot);
    const auto found = buckets_.find(slot);
    if (found == buckets_.end()) return;
    for (const std::vector<Groups>& page : found->second.pages) memory_bytes_ -= page.size() * sizeof(Groups);
    buckets_.erase(found);
}

void PointInTimeScan::collect(const Entry* entry) {
    EntryTraits::prefetch(entry);
    collected_.push_back(entry);
}

void PointInTimeScan::show_collected() {
    if (!collected_.empty()) visitor_.visit(collected_);
    collected_.clear();
}

}  // namespace keel
