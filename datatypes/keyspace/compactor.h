// SPDX-License-Identifier: BSD-3-Clause
//
// Compactor: gives memory back that keys have left behind. What goes leaves holes among what stays, in pages that the
// process keeps; a pass over all keys moves those in thinly used pages together, so that such pages become empty.
//
//     start() -> step(): db 0, segment 0 .. n, its indexes -> db 1 -> ... -> the pass is over
//                          `- a value with many members: part after part, then on with the next segment
//
// Always true:
//   1. Nothing moves but in step(), which runs between commands: pointers to entries do not outlive a command.
//   2. A key that is there throughout a pass is visited, unless its segment was split or merged meanwhile.
//   3. While the background thread frees, or a forked child shares the memory, nothing moves.
//
// Not here: what is thinly used (SmallHeap::copy_if_sparse), how a value moves (TypeOps::compact), and when a pass pays
// (server/memory/compaction.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "datatypes/core/steps.h"
#include "datatypes/keyspace/keyspace.h"

namespace keel {

class Compactor {
  public:
    Compactor(Keyspace& keyspace, const Clock& clock) : keyspace_(keyspace), clock_(clock) {}

    void start() { running_ = true, db_ = 0, segment_ = 0, indexes_.reset(); }
    [[nodiscard]] bool running() const { return running_; }
    // See truth 3.
    [[nodiscard]] bool may_move() const;
    // Goes on for about `budget_us`. False: it could not, or the pass has ended.
    bool step(std::int64_t budget_us);
    [[nodiscard]] std::uint64_t passes() const { return passes_; }

  private:
    // A value of which a part is done.
    struct Rest {
        std::string key;
        std::uint64_t cursor;
    };
    void next_part();
    Steps compact_indexes();

    Keyspace& keyspace_;
    const Clock& clock_;
    bool running_ = false;
    int db_ = 0;
    std::uint64_t segment_ = 0;
    std::vector<Rest> rests_;       // of the database that the pass is at
    std::optional<Steps> indexes_;  // of that database, after its keys
    std::uint64_t passes_ = 0;
};

class Background;

// A whole pass, between two commands of a load or a transaction, where the alternative is to exceed `memory-limit`.
// `background` frees values. Returns true if the process has shrunk noticeably.
bool compact_at_once(Keyspace& keyspace, const Clock& clock, Background& background);

}  // namespace keel
