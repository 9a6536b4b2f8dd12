// SPDX-License-Identifier: BSD-3-Clause
//
// The keyspace of one server, with its replication stream and AOF. The history changes as in replication/node.cpp.
#pragma once

#include "replication/history.h"
#include "server/stores/access_rule.h"
#include "tests/server/stores/sim/ledger.h"

namespace keel::stores::model {

struct Cell {
    KeyState state = KeyState::missing;  // a pending version that is a delete stands for the marker key
    Version value = 0;
    Version last_write = 0;  // for the checks: the last one in the stream that led to this data
    Columns columns{};
    std::uint32_t marker = 0;  // the change marker, in Run::marker_texts
    std::uint32_t stale_ms = 0;
    std::uint32_t loaded_ms = 0;  // for the checks: 0 if a client has created the key
    bool was_deleted = false;     // for the checks: since it was clean
};

class Dataset {
  public:
    explicit Dataset(std::string id) : history_(std::move(id)) {}

    Cell& operator[](KeyId key) { return cells_[key]; }
    [[nodiscard]] const repl::History& history() const { return history_; }

    // Appends the changes so far to the stream, as one transaction.
    void propagate() { append({cells_}); }
    void branch(std::string id) { history_.branch(std::move(id), history_.epoch() + 1); }
    void write_epoch_record() { append({cells_, {history_.id(), history_.first(), history_.epoch()}}); }

    void fsync() { durable_ = history_; }
    void lose_tail(Run& run) {
        const std::size_t synced = durable_.offset() / kUnitBytes;
        const std::size_t kept = durable_.id() == history_.id() ? run.random.below(stream_.size() - synced + 1) : 0;
        if (synced + kept < stream_.size()) run.count("AOF tail lost");
        stream_.resize(synced + kept);
        cells_ = stream_.empty() ? Cells{} : stream_.back().cells;
        history_ = durable_;
        history_.advance(kept * kUnitBytes);
    }

    // One step of a replica: a resynchronization, or a few units.
    void replicate(const Dataset& primary, Run& run) {
        if (history_.id() == primary.history_.id()) {
            for (int i = 0; i < 2 && stream_.size() < primary.stream_.size(); ++i)
                apply(primary.stream_[stream_.size()]);
        } else if (primary.history_.contains(history_.position())) {
            history_.branch(primary.history_.id(), history_.epoch());
            run.count("partial resync", history_.id(), history_.offset());
        } else {
            *this = primary;
            run.count("full resync", history_.id(), history_.offset());
        }
    }

  private:
    static constexpr std::uint64_t kUnitBytes = 16;
    using Cells = std::array<Cell, kKeys>;
    struct Unit {
        Cells cells{};  // afterwards
        repl::History::Part epoch_record{};
    };

    void append(const Unit& unit) {
        stream_.push_back(unit);
        history_.advance(kUnitBytes);
    }
    void apply(const Unit& unit) {
        const repl::History::Part& part = unit.epoch_record;
        if (!part.id.empty()) history_.note_part(part.id, part.epoch, part.first);
        cells_ = unit.cells;
        append(unit);
    }

    Cells cells_{};
    std::vector<Unit> stream_;
    repl::History history_;
    repl::History durable_ = history_;
};

}  // namespace keel::stores::model
