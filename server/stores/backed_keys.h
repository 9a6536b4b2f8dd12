// SPDX-License-Identifier: BSD-3-Clause
//
// Which keys of a command belong to a backing store, and what the command may do with them.
#pragma once

#include "server/stores/store.h"

namespace keel::stores {

enum class Access : std::uint8_t { read, invalidate };

class BackedKeys {
  public:
    explicit BackedKeys(StoreList& stores) : stores_(stores) {}

    // Linear: a server has few stores.
    [[nodiscard]] Store* store_of(int db, Bytes key) const {
        for (Store& store : stores_) {
            if (store.settings.db == db && key.starts_with(store.settings.prefix)) return &store;
        }
        return nullptr;
    }
    // Fails, before any visit, if the command would change a backed key or read one without naming it.
    Status each(int db, const Call& call, absl::FunctionRef<void(Store&, Bytes key, Access)> visit);

  private:
    [[nodiscard]] const Store* reached_indirectly(int db, const Call& call) const;

    StoreList& stores_;
    KeyList keys_;
};

}  // namespace keel::stores
