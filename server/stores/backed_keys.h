// SPDX-License-Identifier: BSD-3-Clause
//
// Which keys of a command belong to a backing store, and what the command may do with them.
#pragma once

#include "server/core/footprint.h"
#include "server/stores/store.h"

namespace keel::stores {

// Two databases cannot commit together.
inline constexpr ErrorText kTwoWriteThroughStores{"ERR a request may write to only one write-through store"};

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
    // Fails, before any visit, if the command would change a backed key in a way that its store does not allow,
    // or read one without naming it.
    Status each(int db, const Call& call, absl::FunctionRef<void(Store&, Bytes key, Access)> visit);
    // The same if its keys are known.
    Status each(const Footprint::Step& step, absl::FunctionRef<void(Store&, Bytes key, Access)> visit);
    // Fails if the command would take a field for missing although its column was not loaded.
    [[nodiscard]] Status check_fields(int db, const Call& call) const;

  private:
    struct KeyUse {
        Store* store;
        Bytes key;
        Access access;
    };
    Status add_use(int db, const Call& call, const KeyPosition& position);
    [[nodiscard]] Store* store_of_marker(int db, Bytes name) const;
    [[nodiscard]] const Store* reached_indirectly(int db, const Call& call) const;

    StoreList& stores_;
    KeyList keys_;
    std::vector<KeyUse> uses_;
    const Store* through_ = nullptr;  // the write-through store that the command writes to
};

}  // namespace keel::stores
