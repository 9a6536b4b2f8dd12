// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/open_charges.h"

#include <algorithm>
#include <utility>

#include "datatypes/keyspace/key_changes.h"
#include "datatypes/keyspace/namespace.h"

namespace keel {

namespace {

constexpr std::size_t kUnindexedCharges = 32;

}  // namespace

OpenCharges::OpenCharges(KeyChanges& changes) : changes_(changes) { changes_.set_charges(this); }

OpenCharges::~OpenCharges() { changes_.set_charges(nullptr); }

OpenCharges::Record* OpenCharges::find(const Entry& entry) {
    for (std::size_t i = 0; i < std::min(records_.size(), kUnindexedCharges); ++i) {
        if (records_[i].entry == &entry) return &records_[i];
    }
    if (index_.empty()) return nullptr;
    const auto found = index_.find(&entry);
    return found == index_.end() ? nullptr : &records_[found->second];
}

void OpenCharges::append(const Record& record) {
    if (records_.size() >= kUnindexedCharges) index_.emplace(record.entry, records_.size());
    records_.push_back(record);
    changes_.request_report();
}

void OpenCharges::open(Namespace& space, const Entry& entry) {
    if (!records_.empty() || records_.capacity() == 0) return open_another(space, entry);
    records_.push_back({&entry, &space, charge_of(entry)});
    changes_.request_report();
}

[[gnu::noinline]] void OpenCharges::open_another(Namespace& space, const Entry& entry) {
    if (find(entry) == nullptr) append({&entry, &space, charge_of(entry)});
}

void OpenCharges::move(const Entry& from, const Entry& to) {
    Record* const record = find(from);
    KEEL_CHECK(record != nullptr);
    record->entry = &to;
    if (!index_.empty() && index_.erase(&from) != 0)
        index_.emplace(&to, static_cast<std::size_t>(record - records_.data()));
}

std::uint64_t OpenCharges::close(const Entry& entry) {
    Record* const record = find(entry);
    if (record == nullptr) return charge_of(entry);
    record->entry = nullptr;
    if (!index_.empty()) index_.erase(&entry);
    return record->charged;
}

[[gnu::noinline]] void OpenCharges::release_records() {
    records_ = decltype(records_){};
    index_ = decltype(index_){};
}

[[gnu::flatten]] void OpenCharges::settle() {
    for (const Record& record : records_) {
        const std::uint64_t charge = record.entry == nullptr ? record.charged : charge_of(*record.entry);
        if (charge != record.charged) record.space->recharge(record.charged, charge);
    }
    if (records_.size() > kUnindexedCharges) [[unlikely]]
        release_records();
    records_.clear();
}

}  // namespace keel
