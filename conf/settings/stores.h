// SPDX-License-Identifier: BSD-3-Clause
//
// The key prefixes whose values come from a database.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace keel {

enum class StoreMode : std::uint8_t { read_through, write_through, write_behind };

struct StoreSettings {
    std::string name;
    std::string prefix;
    StoreMode mode = StoreMode::read_through;
    bool holds_hashes = false;
    std::int32_t db = 0;
    std::int32_t fresh_s = 300;
    std::int32_t stale_s = 0;
    std::int32_t absent_s = 5;
    std::int32_t timeout_ms = 1000;
    std::int32_t delay_ms = 100;
    std::int32_t max_pending = 100'000;

    [[nodiscard]] const char* type_name() const { return holds_hashes ? "hash" : "string"; }
    [[nodiscard]] bool is_writable() const { return mode != StoreMode::read_through; }
    [[nodiscard]] const char* mode_name() const {
        if (!is_writable()) return "read-through";
        return mode == StoreMode::write_through ? "write-through" : "write-behind";
    }
};

struct BackingStoreSettings {
    std::vector<StoreSettings> all;
};

}  // namespace keel
