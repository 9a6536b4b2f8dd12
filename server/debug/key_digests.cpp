// SPDX-License-Identifier: BSD-3-Clause
#include "server/debug/key_digests.h"

#include <fmt/core.h>

#include "datatypes/cold/store.h"
#include "datatypes/digest/value_digest.h"

namespace keel {

KeyDigests::KeyDigests(Keyspace& keyspace) : keyspace_(keyspace) { keyspace_.add_observer(*this); }

KeyDigests::~KeyDigests() { keyspace_.remove_observer(*this); }

std::uint64_t KeyDigests::hash_entry(const Entry& entry) const {
    HashChain chain{0};
    chain.add(std::int64_t{entry.deadline()});
    if (const Result<cold::LoadedValue> value = cold::value_of(keyspace_, entry))
        digest_value(value->get(), chain).finish();
    return chain.value();
}

void KeyDigests::add_fault(Bytes key, Bytes what, Bytes when) {
    constexpr std::size_t kMaxFaults = 20;
    if (faults_.size() < kMaxFaults) faults_.push_back(fmt::format("'{}' {} {}", key, what, when));
}

KeyDigests::Known* KeyDigests::find_unchanged(const Database& db, const Entry& entry, const Entry* address,
                                              Bytes when) {
    Keys& keys = databases_[&db];
    const auto found = keys.find(entry.key());
    if (found == keys.end())
        add_fault(entry.key(), "is unknown", when);
    else if (found->second.address != address)
        add_fault(entry.key(), "has another address", when);
    else if (found->second.digest != hash_entry(entry))
        add_fault(entry.key(), "has another value", when);
    else
        return &found->second;
    return nullptr;
}

void KeyDigests::before_change(const Database& db, const Entry& entry) {
    if (Known* const known = find_unchanged(db, entry, &entry, "before a change")) known->address = nullptr;
}

void KeyDigests::after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) {
    ++changes_[static_cast<std::size_t>(cause)];
    Keys& keys = databases_[&db];
    if (const auto found = keys.find(key.text); found != keys.end()) {
        if (found->second.address != nullptr) add_fault(key.text, "was not announced", "before a change");
        keys.erase(found);
    }
    if (now != nullptr) keys.emplace(key.text, Known{hash_entry(*now), now});
}

void KeyDigests::on_move(const Database& db, const Entry* from, const Entry& to) {
    ++moves_;
    if (Known* const known = find_unchanged(db, to, from, "after a move")) known->address = &to;
}

void KeyDigests::on_reset(const Database& db) {
    ++resets_;
    databases_.erase(&db);
}

void KeyDigests::write_report(Reply& out) {
    for (int i = 0; i < keyspace_.count(); ++i) {
        const Database& db = keyspace_.db(i);
        db.each(KeyScope::stored, [&](const Entry& entry) { find_unchanged(db, entry, &entry, "now"); });
        for (const auto& [key, known] : databases_[&db]) {
            if (db.table().find(key, hash_key(key)) == nullptr) add_fault(key, "is missing", "now");
        }
    }
    const auto write_counter = [&out](Bytes name, std::uint64_t count) {
        out.bulk(name);
        out.integer(static_cast<std::int64_t>(count));
    };
    out.map(3 + changes_.size());
    out.bulk("faults");
    out.array(faults_.size());
    for (const std::string& fault : faults_) out.bulk(fault);
    for (std::size_t i = 0; i < changes_.size(); ++i) write_counter(kCauseNames[i], changes_[i]);
    write_counter("moves", moves_);
    write_counter("resets", resets_);
}

}  // namespace keel
