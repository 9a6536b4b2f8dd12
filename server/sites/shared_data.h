// SPDX-License-Identifier: BSD-3-Clause
//
// Makes the changes of a merge by running the handlers of ordinary commands, and propagates those commands. So replicas,
// the AOF, backups, indexes, feeds, notifications and tracking treat a merge like any other write.
//
// Consecutive puts, or removals, of the fields or members of one key form a batch, which runs as one command. Otherwise
// a feed would get a copy of the hash for each field of an HSET, in states that the writer never created.
#pragma once

#include <array>
#include <span>
#include <string>
#include <vector>

#include "datatypes/command/context.h"
#include "replication/sites/data.h"
#include "server/session/session.h"
#include "server/sites/dependencies.h"

namespace keel::sites {

// The entry of a shared key, also if it has expired.
[[nodiscard]] inline const Entry* stored_entry(const Keyspace& keyspace, Bytes key) {
    return keyspace.db(0).table().find(key, hash_key(key));
}

class SharedData final : public Data {
  public:
    explicit SharedData(const Dependencies& deps);

    // Before merges of these keys.
    void prefetch(std::span<const Bytes> keys) const;
    // False if a write to the key must wait for a snapshot or a sliced command.
    [[nodiscard]] bool prepare(Bytes key);
    // Unknown for a cold value.
    [[nodiscard]] std::optional<std::size_t> member_count(Bytes key) const;
    // Runs and propagates a command in database 0. Its name is in upper case, and ignores rename-command.
    Status run(std::span<const Bytes> arguments);
    // Runs the batch, if there is one. Call it after each record.
    void flush();

    [[nodiscard]] UnixMs expiry_of(Bytes key) const override;
    void put(const CellRef& cell, Bytes value, std::optional<UnixMs> expiry_ms) override;
    void remove(const CellRef& cell) override;
    void add(const CellRef& cell, std::int64_t delta, UnixMs expiry_ms) override;
    void erase(Bytes key, bool has_expired) override;
    void set_expiry(Bytes key, UnixMs expiry_ms) override;
    void retain(Bytes key, CellType type, absl::FunctionRef<bool(Bytes name)> keeps) override;

  private:
    struct Batch {
        Bytes command;  // empty if there is no batch
        std::string key;
        std::string arguments;            // after the key, concatenated
        std::vector<std::size_t> sizes;   // of each of them
        std::optional<UnixMs> expiry_ms;  // of the key afterwards
    };

    void add_to_batch(Bytes command, const CellRef& cell, std::initializer_list<Bytes> arguments);
    void write_expiry(Bytes key, UnixMs expiry_ms);
    void must_run(std::initializer_list<Bytes> arguments);
    [[nodiscard]] Command* find_command(Bytes name) const;
    const Entry* entry_of_type(const CellRef& cell);
    [[nodiscard]] std::int64_t read_integer(const CellRef& cell) const;

    const Dependencies& deps_;
    Session session_{0};
    Context cx_;
    Batch batch_;
    Command* last_command_ = nullptr;
};

}  // namespace keel::sites
