// SPDX-License-Identifier: BSD-3-Clause
//
// Where in the command stream each key was last changed, so that a STRONG read or a lease read waits only for writes that it
// may have seen. Keys share 16,384 cells by their hash, whatever their database.
//
// Invariant: the position reported for a command is never before the last change of anything that it can read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "datatypes/keyspace/key_observer.h"
#include "server/session/call.h"

namespace keel {

class CommandStream;
class Keyspace;

class RecentWrites final : private KeyObserver {
  public:
    // Any key may have changed until now. Only between commands.
    RecentWrites(Keyspace& keyspace, const CommandStream& stream);
    ~RecentWrites();
    RecentWrites(const RecentWrites&) = delete;
    RecentWrites& operator=(const RecentWrites&) = delete;

    // As a CommandStream::position(). Null: a command that is not known.
    [[nodiscard]] std::uint64_t last_change(const Call* call);

  private:
    static constexpr unsigned kCellBits = 14;
    [[nodiscard]] static std::size_t cell_of(std::uint64_t hash) {
        return (hash * 0x9e3779b97f4a7c15) >> (64 - kCellBits);
    }

    void after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) override;
    void on_reset(const Database& /*db*/) override { is_floor_outdated_ = true; }
    void on_renumber(const Database& /*db*/) override { is_floor_outdated_ = true; }

    Keyspace& keyspace_;
    const CommandStream& stream_;
    std::vector<std::uint64_t> cells_;
    std::uint64_t floor_;             // the last change that may concern any key
    bool is_floor_outdated_ = false;  // a flush is reported before it has a position
};

}  // namespace keel
