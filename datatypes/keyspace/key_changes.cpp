// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/key_changes.h"

#include <algorithm>
#include <utility>

#include "datatypes/keyspace/database.h"
#include "datatypes/keyspace/open_charges.h"
#include "protocol/base/check.h"

namespace keel {

namespace {

constexpr std::size_t kUnindexedRecords = 8;
constexpr std::size_t kMaxIdleRecordBytes = std::size_t{16} << 10;

bool covers_database(const KeyFilter& filter, const Database& db) { return filter.db == nullptr || filter.db == &db; }

bool covers_key(const KeyFilter& filter, const Database& db, Bytes key) {
    return covers_database(filter, db) && key.starts_with(filter.prefix);
}

bool covers_type(const KeyFilter& filter, std::optional<Type> type) {
    return type && (!filter.type || filter.type == type);
}

}  // namespace

void KeyChanges::add(KeyObserver& observer, KeyFilter filter) {
    KEEL_CHECK(records_.empty());
    has_costly_observer_ = has_costly_observer_ || filter.is_costly;
    observers_.push_back({&observer, std::move(filter)});
}

void KeyChanges::remove(const KeyObserver& observer) {
    std::erase_if(observers_, [&observer](const Registration& one) { return one.observer == &observer; });
    has_costly_observer_ =
        std::ranges::any_of(observers_, [](const Registration& one) { return one.filter.is_costly; });
}

bool KeyChanges::is_observed(const Database& db) const {
    return std::ranges::any_of(observers_, [&db](const Registration& one) { return covers_database(one.filter, db); });
}

std::size_t KeyChanges::memory_bytes() const {
    constexpr std::size_t kIndexBytesPerRecord = 40;
    if (records_.empty()) return 0;
    return records_.capacity() * sizeof(Record) + names_.capacity() + index_.size() * kIndexBytesPerRecord;
}

// ---- Recording

Bytes KeyChanges::name_of(const Record& record) const { return {names_.data() + record.name_at, record.name_bytes}; }

KeyChanges::Record* KeyChanges::find(const Database& db, const Key& key) {
    const auto matches = [&](const Record& record) {
        return record.hash == key.hash && record.db == &db && name_of(record) == key.text;
    };
    for (std::size_t i = 0; i < std::min(records_.size(), kUnindexedRecords); ++i) {
        if (matches(records_[i])) return &records_[i];
    }
    if (index_.empty()) return nullptr;
    for (auto [at, end] = index_.equal_range(key.hash); at != end; ++at) {
        if (matches(records_[at->second])) return &records_[at->second];
    }
    return nullptr;
}

KeyChanges::Record* KeyChanges::append(const Database& db, const Key& key) {
    const auto wants = [&](const Registration& one) { return covers_key(one.filter, db, key.text); };
    if (std::ranges::none_of(observers_, wants)) return nullptr;
    if (records_.size() >= kUnindexedRecords) index_.emplace(key.hash, records_.size());
    records_.push_back({&db, key.hash, names_.size(), key.text.size(), std::nullopt, std::nullopt});
    names_ += key.text;
    needs_report_ = true;
    return &records_.back();
}

void KeyChanges::record_insertion(const Database& db, const Key& key) {
    if (Record* const record = find(db, key))
        record->cause.reset();  // a write has replaced an expired key
    else
        append(db, key);
}

void KeyChanges::record_change(const Database& db, const Entry& entry, std::uint64_t hash,
                               std::optional<ChangeCause> cause) {
    const Key key{entry.key(), hash};
    Record* const record = find(db, key) == nullptr ? append(db, key) : nullptr;
    if (record == nullptr) return;
    record->old_type = entry.logical_type();
    record->cause = cause;
    for (const auto& [observer, filter] : observers_) {
        if (covers_key(filter, db, key.text) && covers_type(filter, record->old_type))
            observer->before_change(db, entry);
    }
}

// ---- Reporting

void KeyChanges::settle_charges() {
    needs_report_ = false;
    if (charges_ != nullptr) charges_->settle();
}

void KeyChanges::report(ChangeCause cause) {
    settle_charges();
    const std::size_t count = records_.size();
    if (count == 0) return;
    for (const Record& record : records_) {
        if (record.db != nullptr) report_record(record, record.cause.value_or(cause));
    }
    KEEL_CHECK(records_.size() == count);  // an observer does not write
    if (memory_bytes() > kMaxIdleRecordBytes) {
        records_ = decltype(records_){};
        std::string{}.swap(names_);
        index_ = decltype(index_){};
    }
    records_.clear();
    names_.clear();
    if (!index_.empty()) index_.clear();
}

void KeyChanges::report_record(const Record& record, ChangeCause cause) const {
    const Database& db = *record.db;
    const Key key{name_of(record), record.hash};
    const Entry* const entry = db.table().find(key.text, key.hash);
    for (const auto& [observer, filter] : observers_) {
        if (!covers_key(filter, db, key.text)) continue;
        const bool is_covered = entry != nullptr && covers_type(filter, entry->logical_type());
        if (is_covered || covers_type(filter, record.old_type))
            observer->after_change(db, key, is_covered ? entry : nullptr, cause);
    }
}

void KeyChanges::report_move(const Database& db, const Entry* from, const Entry& to) {
    if (!records_.empty() && find(db, Key{to.key()}) != nullptr) return;  // after_change() has the address
    for (const auto& [observer, filter] : observers_) {
        if (covers_key(filter, db, to.key()) && covers_type(filter, to.logical_type())) observer->on_move(db, from, to);
    }
}

void KeyChanges::report_restore(const Database& db, const Entry& entry) {
    for (const auto& [observer, filter] : observers_) {
        if (covers_key(filter, db, entry.key()) && covers_type(filter, entry.logical_type()))
            observer->on_restore(db, entry);
    }
}

void KeyChanges::report_reset(const Database& db) {
    for (Record& record : records_) {
        if (record.db == &db) record.db = nullptr;
    }
    for (const auto& [observer, filter] : observers_) {
        if (covers_database(filter, db)) observer->on_reset(db);
    }
}

void KeyChanges::report_renumbering(const Database& db) {
    for (const auto& [observer, filter] : observers_) {
        if (covers_database(filter, db)) observer->on_renumber(db);
    }
}

}  // namespace keel
