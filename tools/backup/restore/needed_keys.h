// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the keys whose writes must be replayed to restore those that match a pattern. With the pattern `c`:
//
//     1 SADD a x | 2 SUNIONSTORE b a | 3 SADD a y | 4 RENAME b c | 5 SADD b z       needs `a` until 2, and `b` until 4
//
// The commands that couple keys go to a file. One pass backwards over it finds all dependencies. Databases are ignored,
// which covers MOVE and SWAPDB. Names are stored as hashes, so a collision only makes another key needed.
//
// Invariant: if a command writes a key that is needed at that point, all its keys are needed from the start until there.
#pragma once

#include <optional>
#include <unordered_map>

#include "persistence/temp_file.h"
#include "tools/backup/restore/command_keys.h"

namespace keel::backup {

class NeededKeys {
  public:
    NeededKeys(Bytes pattern, TempFile file) : pattern_(pattern), file_(std::move(file)) {}

    // For all commands, in their order. They are numbered from 1.
    [[nodiscard]] Status add(std::uint64_t number, const KeyedCommand& command);
    // After the last one.
    [[nodiscard]] Status resolve();

    // If set, the needed keys cannot be determined for this reason, and all must be loaded.
    [[nodiscard]] const std::optional<std::string>& doubt() const { return doubt_; }
    // Number 0 is the snapshot.
    [[nodiscard]] bool is_needed(Bytes key, std::uint64_t number) const;

  private:
    struct KeyUse {
        std::uint64_t command;
        std::uint64_t hash;
        std::uint64_t flags;
    };
    static constexpr std::uint64_t kWritten = 1;
    static constexpr std::uint64_t kSelected = 2;
    static constexpr std::uint64_t kReachesUnnamedKeys = 4;

    [[nodiscard]] Status flush();
    void resolve_command(std::span<const KeyUse> uses);

    Bytes pattern_;
    TempFile file_;
    std::vector<KeyUse> buffer_;
    std::unordered_map<std::uint64_t, std::uint64_t> needed_until_;  // by hash; without the selected keys
    std::optional<std::string> doubt_;
};

}  // namespace keel::backup
