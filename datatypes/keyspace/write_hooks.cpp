// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/write_hooks.h"

#include "datatypes/keyspace/database.h"
#include "datatypes/keyspace/database_namespaces.h"
#include "datatypes/keyspace/key_changes.h"

namespace keel {

// Not inlined, so that the callers stay small.

[[gnu::noinline]] void WriteHooks::before_insert(const Database& db, Entry& entry, std::uint64_t hash) const {
    if (views_ != nullptr) views_->before_change(hash);
    if (changes_ != nullptr) changes_->record_insertion(db, Key{entry.key(), hash});
    if (accounts_ != nullptr) accounts_->insert(entry, hash);
}

[[gnu::noinline]] void WriteHooks::tell_of_modification(const Database& db, const Entry& entry,
                                                        std::uint64_t hash) const {
    if (views_ != nullptr) views_->before_modify(entry, hash);
    if (changes_ != nullptr) changes_->record_change(db, entry, hash);
}

[[gnu::noinline, gnu::flatten]] void WriteHooks::before_modify(const Database& db, const Entry& entry,
                                                               std::uint64_t hash) const {
    if (views_ != nullptr || changes_ != nullptr) tell_of_modification(db, entry, hash);
    if (accounts_ != nullptr && !keeps_its_charge(entry)) accounts_->open(entry, hash);
}

[[gnu::noinline]] void WriteHooks::before_remove(const Database& db, const Entry& entry, std::uint64_t hash) const {
    if (views_ != nullptr) views_->before_change(hash);
    if (changes_ != nullptr) changes_->record_change(db, entry, hash);
    if (accounts_ != nullptr) accounts_->remove(entry, hash);
}

}  // namespace keel
