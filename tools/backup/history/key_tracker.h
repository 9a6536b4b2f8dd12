// SPDX-License-Identifier: BSD-3-Clause
//
// Follows one key name through a replication stream, in all databases, without executing the commands.
//
// Invariants:
//   1. The key can exist only in the databases of `expiry_ms_`. It may be gone there too, since HDEL or LPOP can have
//      removed its last element.
//   2. An expiry time is kept only while it certainly applies, so a DEL after that time is the key's expiry.
#pragma once

#include <map>
#include <set>

#include "protocol/base/clock.h"
#include "tools/backup/restore/command_keys.h"

namespace keel::backup {

struct KeyEffect {
    enum class Kind : std::uint8_t { changed, deleted, expired, named };  // named: by an unknown command
    Kind kind;
    std::int64_t database;  // -1: any

    bool operator==(const KeyEffect&) const = default;
};

class KeyTracker {
  public:
    explicit KeyTracker(std::string key) : key_(std::move(key)) {}

    // What the snapshot has. -1: no expiry time.
    void set_present(std::int64_t database, UnixMs expiry_ms) { expiry_ms_[database] = expiry_ms; }
    // Without a snapshot, the key may be in any database.
    void set_unknown() { is_unknown_ = true; }
    [[nodiscard]] bool may_exist() const { return !expiry_ms_.empty(); }

    // Valid until the next call.
    [[nodiscard]] std::span<const KeyEffect> apply(const KeyedCommand& command, std::int64_t database, UnixMs time);

  private:
    void apply_to_key(const KeyedCommand& command, const KeyPosition& key, std::int64_t database, UnixMs time);
    void apply_keyless(std::span<const Bytes> arguments, std::int64_t database);
    void swap_databases(std::int64_t first, std::int64_t second);
    [[nodiscard]] std::optional<UnixMs> find(std::int64_t database);
    void change(std::int64_t database, UnixMs expiry_ms, KeyEffect::Kind kind = KeyEffect::Kind::changed);
    void remove(std::int64_t database, KeyEffect::Kind kind = KeyEffect::Kind::deleted);

    std::string key_;
    std::map<std::int64_t, UnixMs> expiry_ms_;  // by database; -1: none, or not known
    bool is_unknown_ = false;
    std::set<std::int64_t> seen_databases_;  // while is_unknown_: those that `expiry_ms_` covers
    std::vector<KeyEffect> effects_;
};

}  // namespace keel::backup
