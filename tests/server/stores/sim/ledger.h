// SPDX-License-Identifier: BSD-3-Clause
//
// All writes of a run, and what clients were told about them. A value is the number of the write that made it, so a
// higher value is a later one. A deleted row keeps the number of its delete.
#pragma once

#include <algorithm>
#include <array>
#include <vector>

#include "tests/server/stores/sim/columns.h"

namespace keel::stores::model {

using Version = std::size_t;  // 0: none
using Versions = std::vector<Version>;

class Ledger {
  public:
    struct Write {
        KeyId key = 0;
        bool is_delete = false;
        bool is_invalid = false;  // violates a constraint of the table
        Version partner = 0;      // of the same write-through request
        bool was_committed = false;
        bool was_refused = false;
        bool has_reached_column = false;
        std::size_t column = 0;
        Version needs = 0;  // a constraint holds only after that write
    };

    explicit Ledger(Run& run) : run_(run) {}

    Version add(const Write& write) {
        writes_.push_back(write);
        return writes_.size() - 1;
    }
    Write& operator[](Version version) { return writes_[version]; }

    void on_commit(const Versions& batch) {
        for (const Version version : batch) {
            Write& write = writes_[version];
            write.was_committed = true;
            run_.check(version >= promised_[write.key], kUndoneWrite, promised_[write.key], "by", version);
            if (version <= waived_[write.key]) continue;
            run_.check(!write.was_refused, kRefusedWriteSaved, version);
            run_.check(write.partner == 0 || std::ranges::count(batch, write.partner) == 1, kPartialCommit, version);
        }
    }
    void on_refusal(Version version) {
        Write& write = writes_[version];
        write.was_refused = true;
        run_.check(!write.was_committed, kRefusedWriteSaved, version);
        run_.check(write.is_invalid || writes_[write.partner].is_invalid, kWrongRejection, version);
    }
    // By write-through's OK, or by SYNC.
    void promise(Version version, bool is_saved) {
        const KeyId key = writes_[version].key;
        if (version <= waived_[key]) return;
        run_.check(is_saved, kFalsePromise, version);
        promised_[key] = std::max(promised_[key], version);
    }
    // An acknowledged write that is no longer pending.
    void check_saved(Version version, Version row) {
        const Write& write = writes_[version];
        if (version <= waived_[write.key] || version <= row) return;
        const bool has_returned = write.is_delete && !writes_[row].is_delete;
        run_.check(false, has_returned ? kDeletedRowReturned : kLostWrite, version, "row", row);
    }

    // Only the operator may give up writes: unsaved ones by DISCARD or TAKEOVER, and saved ones by TAKEOVER KEEP.
    void waive_until(KeyId key, Version version) { waived_[key] = std::max(waived_[key], version); }
    void on_takeover(bool keeps_pending) {
        waived_.fill(writes_.size() - 1);
        if (keeps_pending) promised_ = {};
    }

  private:
    Run& run_;
    std::vector<Write> writes_{Write{}};
    std::array<Version, kKeys> promised_{};
    std::array<Version, kKeys> waived_{};
};

}  // namespace keel::stores::model
