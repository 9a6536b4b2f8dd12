// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the cold values that a command needs, from its key specs.
#pragma once

#include <algorithm>

#include "conf/settings/memory.h"
#include "conf/settings_view.h"
#include "datatypes/cold/store.h"
#include "server/session/call.h"

namespace keel {

inline constexpr ErrorText kTooManyColdValues{
    "OOM the cold values of this request do not fit in 'maxmemory'. Use fewer keys per request"};

inline constexpr ErrorText kNoMemoryForColdValues{
    "OOM the cold values of this request need more memory than is free within 'memory-limit'"};

[[nodiscard]] inline std::uint64_t max_request_load_bytes(const SettingsView& settings) {
    const std::uint64_t limit = settings.memory.max_bytes;
    return limit == 0 ? UINT64_MAX : std::max(limit, std::uint64_t{16} << 20);
}

// How far writes such as HDEL, which Redis never refuses for memory, may exceed maxmemory by making values hot.
[[nodiscard]] inline std::uint64_t max_promotion_excess(const SettingsView& settings) {
    return std::max(settings.memory.max_bytes / 16, std::uint64_t{4} << 20);
}

class ColdKeys {
  public:
    // Calls visit(const Key&, Entry&, Use), also for expired keys. It may replace the entry. The call has a valid arity.
    template <typename F>
    void each(Database& db, const Call& call, F&& visit) {
        const Command& command = *call.command;
        if (!command.may_need_values()) return;
        if (command.first_key() == command.last_key() && !command.is(Flag::movablekeys) && call.first_key_at != 0) {
            db.expected.set(call.entry, call.entry_version);
            const Entry* const entry = db.expected.find(db.table(), call.words[call.first_key_at], call.first_key_hash);
            if (entry == nullptr || !entry->is_cold()) [[likely]]
                return;
        }
        // After a syntax error, the handler may still look at the keys before it.
        static_cast<void>(command.find_keys(call.words, keys_));
        each_of(db, call, keys_.all(), visit);
    }

    // The same if its keys are known.
    static void each_of(Database& db, const Call& call, std::span<const KeyPosition> keys,
                        absl::FunctionRef<void(const Key&, Entry&, Use)> visit);

  private:
    KeyList keys_;
};

}  // namespace keel
