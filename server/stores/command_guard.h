// SPDX-License-Identifier: BSD-3-Clause
//
// Surrounds each handler on a server with backing stores. Before it: the checks for commands that cannot wait in the
// StoreGate, such as those of a script. After it: changed keys become pending, and a write-through reply is held.
//
// Invariant: each change that a client makes to a key of a writable store reaches its StoreWriter.
#pragma once

#include "server/stores/store_gate.h"

namespace keel::stores {

class CommandGuard {
  public:
    CommandGuard(const Dependencies& deps, StoreList& stores, StoreGate& gate)
        : deps_(deps), stores_(stores), gate_(gate), keys_(stores) {}

    // `is_admitted`: the call has just passed StoreGate::admit(), unlike one in a transaction or a script.
    Status run(Session& session, const Call& call, bool is_admitted, absl::FunctionRef<Status()> handler);
    // For the audit log: the write-through commit that the last command, or one inside it, depends on. Null if none.
    [[nodiscard]] std::shared_ptr<const KeyLoad> take_commit() { return std::move(command_commit_); }

  private:
    Status run_command(int db, const Call& call, bool is_admitted, absl::FunctionRef<Status()> handler);
    Status check_administration(int db, const Call& call);
    Status check_nested(Store& store, Bytes key, Access access);
    Status check_nested_write(Store& store, KeyState state);
    Status check_nested_fields(int db, const Call& call);
    void drop_migrating_keys(int db, const Call& call);
    void record_writes(int db, const Call& call, std::span<const Change> changes, std::uint64_t dirty);
    [[nodiscard]] std::span<const Bytes> fields_of(const Change& change) const;
    void record_write(Store& store, Bytes key, std::span<const Bytes> fields, bool deletes_fields);

    const Dependencies& deps_;
    StoreList& stores_;
    StoreGate& gate_;
    BackedKeys keys_;
    std::uint64_t through_writes_ = 0;
    std::shared_ptr<const KeyLoad> command_commit_;
    // Of the running request.
    const Session* client_ = nullptr;
    bool is_tracked_ = false;  // its client has a cache of its own
    Writes* through_ = nullptr;
    std::shared_ptr<const KeyLoad> commit_;
    Status rejection_;  // of a write-through command. Like one by the database, it applies to the whole request
};

}  // namespace keel::stores
