// SPDX-License-Identifier: BSD-3-Clause
//
// What a request will use, as far as that is known before it runs: its commands, their databases, keys and flags. All
// admission checks share one Footprint, and each part of it is computed when the first check asks for it.
//
//     request                        steps
//     GET k                          GET k, in the selected database
//     GET k, after MULTI, SELECT 1   GET k, in database 1; it is only queued
//     EXEC                           each queued command, in the database that is selected by then
//
// Invariants:
//   1. The request's command is known, and has a valid number of arguments.
//   2. All views end with the next describe(). Those of linked keys also end with the next write.
#pragma once

#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

class Footprint {
  public:
    // The flags of a command that runs a script, with those that the script declares.
    using ScriptFlags = std::function<Flag(const Call&)>;

    struct Step {
        const Call* call;
        int db;
        Flag flags;
        bool has_valid_keys;  // false: a syntax error, before which the handler may still look at `keys`
        std::span<const KeyPosition> keys;
        int target_db = db;  // where MOVE and COPY write their last key, if that database exists

        // The database that an element of `keys` is written to.
        [[nodiscard]] int written_db(const KeyPosition& key) const { return &key == &keys.back() ? target_db : db; }
    };
    struct WrittenKey {
        int db;
        Bytes name;
        bool is_linked;  // reached through the value of another key (TypeOps::add_linked_keys)
    };

    Footprint(const Keyspace& keyspace, ScriptFlags script_flags)
        : keyspace_(keyspace), script_flags_(std::move(script_flags)) {}

    // `db` is the client's selected database; `transaction` is its transaction, which may be null or not open. O(1).
    void describe(const Call& call, int db, Transaction* transaction) {
        call_ = &call;
        transaction_ = transaction;
        db_ = db;
        has_steps_ = has_written_keys_ = false;
    }

    [[nodiscard]] const Call& call() const { return *call_; }
    [[nodiscard]] bool is_queued() const { return in_transaction() && !call_->command->is(Flag::unqueued); }
    // False if it is only queued, or is an EXEC that is bound to fail.
    [[nodiscard]] bool runs() const;

    // The flags that the request or any of its steps has.
    [[nodiscard]] Flag flags() const;
    [[nodiscard]] bool all_have(Flag flag) const;

    [[nodiscard]] std::span<const Step> steps();
    // All keys of the steps that may write, including those that they only read, and the keys of WATCH.
    [[nodiscard]] std::span<const WrittenKey> written_keys();
    // Whether it may also change keys that are not among those: a script, or FLUSHALL.
    [[nodiscard]] bool writes_undeclared_keys();

  private:
    [[nodiscard]] bool in_transaction() const { return transaction_ != nullptr && transaction_->open; }
    [[nodiscard]] bool runs_queue() const { return in_transaction() && call_->command->is(Flag::runs_queue); }
    [[nodiscard]] Flag flags_of(const Call& call) const {
        return call.command->is(Flag::runs_script) ? script_flags_(call) : call.command->flags();
    }
    void add_step(const Call& call, int db);
    void add_written_keys(const Step& step);

    const Keyspace& keyspace_;
    const ScriptFlags script_flags_;
    const Call* call_ = nullptr;
    Transaction* transaction_ = nullptr;
    int db_ = 0;
    bool has_steps_ = false;
    bool has_written_keys_ = false;

    KeyList found_;
    std::vector<KeyPosition> positions_;  // of all steps
    std::vector<Step> steps_;
    std::vector<WrittenKey> written_keys_;
};

// The database that is selected after `call` has run in `db`.
[[nodiscard]] int database_after(const Call& call, int db, int database_count);

}  // namespace keel
