// SPDX-License-Identifier: BSD-3-Clause
//
// The key prefixes whose values come from a database.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace keel {

struct StoreSettings {
    std::string name;
    std::string prefix;
    bool holds_hashes = false;
    std::int32_t db = 0;
    std::int32_t fresh_s = 300;
    std::int32_t stale_s = 0;
    std::int32_t absent_s = 5;
    std::int32_t timeout_ms = 1000;

    [[nodiscard]] const char* type_name() const { return holds_hashes ? "hash" : "string"; }
};

struct BackingStoreSettings {
    std::vector<StoreSettings> all;
};

}  // namespace keel
