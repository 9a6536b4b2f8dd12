// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/slot_deletion.h"

#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/number.h"

namespace keel {

namespace {

bool add_slot_range(DeletedSlots& slots, Bytes first_text, Bytes last_text) {
    const std::int64_t first = parse_integer(first_text).value_or(-1);
    const std::int64_t last = parse_integer(last_text).value_or(-1);
    if (first < 0 || last < first || last >= std::int64_t{kSlotCount}) return false;
    for (std::int64_t slot = first; slot <= last; ++slot) slots.set(static_cast<std::size_t>(slot));
    return true;
}

}  // namespace

std::optional<DeletedSlots> parse_slot_deletion(std::span<const Bytes> words) {
    if (words.size() < 3) return std::nullopt;
    DeletedSlots slots;
    if (equal_nocase(words[0], "cluster") && equal_nocase(words[1], "flushslot"))
        return add_slot_range(slots, words[2], words[2]) ? std::optional{slots} : std::nullopt;
    if (!equal_nocase(words[0], "trimslots") || !equal_nocase(words[1], "ranges")) return std::nullopt;
    const auto bounds = words.subspan(3);
    if (bounds.size() % 2 != 0 || parse_integer(words[2]) != std::ssize(bounds) / 2) return std::nullopt;
    for (std::size_t i = 0; i < bounds.size(); i += 2) {
        if (!add_slot_range(slots, bounds[i], bounds[i + 1])) return std::nullopt;
    }
    return slots;
}

std::vector<std::string> keys_in_slots(Database& db, const DeletedSlots& slots, bool cluster_mode) {
    std::vector<std::string> keys;
    if (db.size() == 0) return keys;
    const auto collect = [&](const Entry& entry) {
        if (slots[slot_of(entry.key())]) keys.emplace_back(entry.key());
    };
    if (!cluster_mode) {
        db.each(KeyScope::stored, collect);
        return keys;
    }
    for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
        if (!slots[slot]) continue;
        std::uint64_t cursor = 0;
        do {
            cursor = db.scan_slot(KeyScope::stored, static_cast<std::uint16_t>(slot), cursor, collect);
        } while (cursor != 0);
    }
    return keys;
}

}  // namespace keel
