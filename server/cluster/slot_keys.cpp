// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/slot_keys.h"

#include <string>
#include <utility>
#include <vector>

#include "datatypes/cold/store.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"

namespace keel {

namespace {
// For a cold value, a lower bound that needs no read: of a string, at least half its length.
std::size_t bytes_when_hot(const Entry& entry) {
    if (!entry.is_cold()) return estimated_bytes(entry.value());
    return std::max(cold::View{entry.payload()}.stored_bytes(), cold::kOps.count(entry.value()));
}
}  // namespace

std::size_t count_keys(const Keyspace& keyspace, unsigned slot) {
    std::size_t keys = 0;
    for (int i = 0; i < keyspace.count(); ++i) keys += keyspace.db(i).slot_size(static_cast<std::uint16_t>(slot));
    return keys;
}

std::uint64_t estimate_slot_memory(const Keyspace& keyspace, unsigned slot, std::size_t samples) {
    std::uint64_t total = 0;
    for (int i = 0; i < keyspace.count(); ++i) {
        const Database& db = keyspace.db(i);
        const std::size_t keys = db.slot_size(static_cast<std::uint16_t>(slot));
        if (keys == 0) continue;
        std::uint64_t seen = 0;
        std::uint64_t bytes = 0;
        std::uint64_t cursor = 0;
        do {
            cursor = db.scan_slot(KeyScope::stored, static_cast<std::uint16_t>(slot), cursor, [&](const Entry& entry) {
                if (seen == samples) return;
                ++seen;
                bytes += entry.allocated_bytes() + bytes_when_hot(entry);
            });
        } while (cursor != 0 && seen < samples);
        total += bytes * keys / std::max<std::uint64_t>(seen, 1) + db.table().memory_bytes() * keys / db.size();
    }
    return total;
}

bool delete_some_keys(Keyspace& keyspace, Effects& effects, unsigned slot, std::uint64_t& cursor) {
    constexpr std::size_t kBatchKeys = 128;
    const auto number = static_cast<std::uint16_t>(slot);
    for (int i = 0; i < keyspace.count(); ++i) {
        Database& db = keyspace.db(i);
        if (db.slot_size(number) == 0) continue;
        std::vector<const Entry*> entries;
        do {
            cursor = db.scan_slot(KeyScope::stored, number, cursor, [&entries](const Entry& entry) {
                EntryTraits::prefetch(&entry);
                entries.push_back(&entry);
            });
        } while (cursor != 0 && entries.size() < kBatchKeys);
        std::vector<std::string> command{"UNLINK"};
        for (const Entry* const entry : entries) {
            if (effects.heard()) command.emplace_back(entry->key());
            effects.changed(i, effects.keep(entry->key()), events::kDel);
            db.erase(entry, true);
        }
        if (!entries.empty()) effects.replicate_as(i, std::move(command));
        return true;
    }
    cursor = 0;
    return false;
}

}  // namespace keel
