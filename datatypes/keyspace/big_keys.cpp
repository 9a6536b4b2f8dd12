// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/big_keys.h"

#include <algorithm>
#include <utility>

#include "datatypes/keyspace/key_memory.h"

namespace keel {

void BigKeys::offer(const Database& db, const Entry& entry, std::uint64_t size) {
    const std::uint64_t bytes = key_memory_bytes(db, entry);
    if (keys_.size() == kMaxKeys && bytes <= keys_.back().bytes) [[likely]]
        return;
    if (!db.is_in(KeyScope::visible, entry)) return;

    BigKey key{.db = db.index(),
               .name = std::string{entry.key().substr(0, kMaxNameBytes)},
               .is_truncated = entry.key().size() > kMaxNameBytes,
               .type = entry.type(),
               .size = size,
               .bytes = bytes};
    const auto address = reinterpret_cast<std::uintptr_t>(&entry);
    for (std::size_t i = 0; i < keys_.size(); ++i) {
        const BigKey& listed = keys_[i];
        const bool same_name =
            listed.db == key.db && listed.name == key.name && listed.is_truncated == key.is_truncated;
        if (same_name && (!key.is_truncated || addresses_[i] == address)) return;
    }

    const auto position = std::ranges::find_if(keys_, [bytes](const BigKey& listed) { return listed.bytes < bytes; });
    addresses_.insert(addresses_.begin() + (position - keys_.begin()), address);
    keys_.insert(position, std::move(key));
    if (keys_.size() > kMaxKeys) {
        keys_.pop_back();
        addresses_.pop_back();
    }
}

}  // namespace keel
