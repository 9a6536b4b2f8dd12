// SPDX-License-Identifier: BSD-3-Clause
//
// Where in the command stream each key was last changed, so that a STRONG read or a lease read waits only for writes that it
// may have seen. Keys share 16,384 cells by their hash, whatever their database.
//
// The keys of STRONG namespaces have an object of their own, which exists before their first read. Their reads therefore do not
// wait for the fsync of other keys, which never comes once those have filled the disk.
//
// Invariant: the position reported for a command is never before the last change of anything that it can read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "datatypes/keyspace/key_observer.h"
#include "server/session/call.h"

namespace keel {

class CommandStream;
class Keyspace;

class RecentWrites final : private KeyObserver {
  public:
    struct Prefix {
        int db;
        std::string text;
        bool operator==(const Prefix&) const = default;
    };

    // Any key may have changed until now. Only between commands. Without `prefixes`, it follows all keys.
    RecentWrites(Keyspace& keyspace, const CommandStream& stream, std::vector<Prefix> prefixes = {});
    ~RecentWrites();
    RecentWrites(const RecentWrites&) = delete;
    RecentWrites& operator=(const RecentWrites&) = delete;

    [[nodiscard]] const std::vector<Prefix>& prefixes() const { return prefixes_; }
    // Whether the command reads only keys with those prefixes, if it runs in this database.
    [[nodiscard]] bool covers(const Call& call, int db) const;
    // As a CommandStream::position(). Null: a command that is not known. With prefixes, they must cover the command.
    [[nodiscard]] std::uint64_t last_change(const Call* call);
    // After the commands of an event-loop iteration. Otherwise a flush would seem as recent as the first read after it.
    void settle() {
        if (is_floor_outdated_) update_floor();
    }

  private:
    static constexpr unsigned kCellBits = 14;
    [[nodiscard]] static std::size_t cell_of(std::uint64_t hash) {
        return (hash * 0x9e3779b97f4a7c15) >> (64 - kCellBits);
    }

    void after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) override;
    void on_reset(const Database& db) override;
    void on_renumber(const Database& db) override { on_reset(db); }
    void update_floor();

    Keyspace& keyspace_;
    const CommandStream& stream_;
    const std::vector<Prefix> prefixes_;
    std::vector<std::uint64_t> cells_;
    std::uint64_t floor_;             // the last change that may concern any key
    bool is_floor_outdated_ = false;  // a flush is reported before it has a position
};

}  // namespace keel
