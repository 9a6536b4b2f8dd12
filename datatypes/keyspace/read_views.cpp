// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/read_views.h"

#include <algorithm>
#include <utility>

#include "datatypes/keyspace/lazy_free.h"
#include "datatypes/keyspace/point_in_time_scan.h"
#include "protocol/base/check.h"

namespace keel {

ReadViews::ReadViews(WriteHooks& owner, const KeyTable& table, ReadViewState& state, LazyFree& lazy_free)
    : owner_(&owner), table_(&table), state_(state), lazy_free_(lazy_free) {
    owner.set(this, owner.changes());
    ++state_.databases;
}

ReadViews::~ReadViews() {
    KEEL_CHECK(scans_.empty() && pins_.empty());
    if (owner_ != nullptr) owner_->set(nullptr, owner_->changes());
    --state_.databases;
    state_.retained_bytes -= detached_bytes_;
    state_.release();
    if (free_table_) free_table_();
}

void ReadViews::before_change(std::uint64_t hash) {
    for (PointInTimeScan* const scan : scans_) scan->visit_early(hash);
}

void ReadViews::before_modify(const Entry& entry, std::uint64_t hash) {
    before_change(hash);
    if (pins_.empty()) return;
    const void* const payload = entry.value().payload;
    const auto self = shared_from_this();  // the pin may be the last reader
    for (auto found = pins_.find(payload); found != pins_.end(); found = pins_.find(payload)) {
        ++state_.forced_reads;
        found->second.holders.back()->finish();
    }
}

bool ReadViews::needs_full_buffer(std::uint64_t hash) const {
    const auto needs_buffer = [hash](const PointInTimeScan* scan) { return scan->needs_buffer_for(hash); };
    return state_.is_buffer_full && std::any_of(scans_.begin(), scans_.end(), needs_buffer);
}

bool ReadViews::prepare_expiry(const Entry& entry, std::uint64_t hash) {
    if (needs_full_buffer(hash)) return false;
    before_change(hash);
    return !is_pinned(entry.payload());
}

bool ReadViews::prepare_write(Bytes key, std::uint64_t hash) {
    const auto wait = [this] { return !(state_.has_waiting_writer = true); };
    if (needs_full_buffer(hash)) return wait();
    before_change(hash);
    const Entry* const entry = pins_.empty() ? nullptr : table_->find(key, hash);
    const auto found = entry == nullptr ? pins_.end() : pins_.find(entry->value().payload);
    if (found == pins_.end()) return true;
    const auto self = shared_from_this();
    for (ValuePin* const holder : std::vector{found->second.holders}) holder->hurry();
    const auto left = pins_.find(entry->value().payload);
    return left == pins_.end() || std::ranges::none_of(left->second.holders, &ValuePin::delays_writers) || wait();
}

bool ReadViews::adopt(const ValueRef& value) {
    const auto found = pins_.find(value.payload);
    if (found == pins_.end()) return false;
    found->second.is_adopted = true;
    found->second.bytes = estimated_bytes(value);
    state_.retained_bytes += found->second.bytes;
    state_.release();
    return true;
}

void ReadViews::detach(const KeyTable& table, std::uint64_t bytes, std::function<void()> free_table) {
    owner_->set(nullptr, owner_->changes());
    owner_ = nullptr;
    table_ = &table;
    detached_bytes_ = bytes;
    state_.retained_bytes += bytes;
    state_.release();
    free_table_ = std::move(free_table);
}

void ReadViews::remove_pin(ValuePin& pin) {
    const auto found = pins_.find(pin.value_.payload);
    std::erase(found->second.holders, &pin);
    if (std::ranges::none_of(found->second.holders, &ValuePin::delays_writers)) state_.release();
    if (!found->second.holders.empty()) return;
    if (found->second.is_adopted) lazy_free_.retire(pin.value_);
    state_.retained_bytes -= found->second.bytes;
    pins_.erase(found);
}

void ValuePin::pin(std::shared_ptr<ReadViews> views, const ValueRef& value) {
    KEEL_CHECK(!is_pinned() && value.payload != nullptr);
    views_ = std::move(views);
    value_ = value;
    views_->pins_[value.payload].holders.push_back(this);
}

void ValuePin::unpin() {
    if (is_pinned()) std::exchange(views_, nullptr)->remove_pin(*this);
}

}  // namespace keel
