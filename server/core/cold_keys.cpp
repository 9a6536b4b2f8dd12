// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/cold_keys.h"

#include <array>

namespace keel {

void ColdKeys::each_of(Database& db, const Call& call, std::span<const KeyPosition> keys,
                       absl::FunctionRef<void(const Key&, Entry&, Use)> visit) {
    constexpr std::size_t kGroup = 16;  // keys whose cache misses overlap
    if (!call.command->may_need_values()) return;
    const KeyTable& table = db.table();
    std::array<std::uint64_t, kGroup> hashes{};
    for (std::span<const KeyPosition> rest = keys; !rest.empty();) {
        const std::size_t count = std::min(kGroup, rest.size());
        for (std::size_t i = 0; i < count; ++i) table.prefetch_line(hashes[i] = hash_key(call.words[rest[i].index]));
        for (std::size_t i = 0; i < count && count > 1; ++i) table.prefetch_item(hashes[i]);
        for (std::size_t i = 0; i < count; ++i) {
            const Key key{call.words[rest[i].index], hashes[i]};
            Entry* const entry = needs_value(rest[i].use) ? table.find(key.text, key.hash) : nullptr;
            if (entry != nullptr && entry->is_cold()) visit(key, *entry, rest[i].use);
        }
        rest = rest.subspan(count);
    }
}

}  // namespace keel
