// SPDX-License-Identifier: BSD-3-Clause
//
// The unfinished atomic slot migrations of a shard. The ledger is part of the dataset: each change is a record in the AOF and
// the replication stream, and snapshots contain all current records. So a restarted or promoted node knows exactly which of
// its keys are copies, and which slots it must not serve.
//
//     record    <name> <step> <peer's node id> <peer kind> <first>-<last>[,<first>-<last>...]
//
//     target    importing ─> committed ─> finished        the keys of `importing` slots are disposable
//                   `─────────<──'─────────^
//     source    granted ───> released ──> finished        `granted` slots are not served; `released` keys are disposable
//                   `──────────────────────^
//
// The format is frozen (docs/reference/file-formats.md).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "cluster/slot_set.h"
#include "protocol/base/bytes.h"

namespace keel::cluster {

enum class PeerKind : std::uint8_t {
    other,   // cannot be asked for the outcome
    keel,    // can be asked
    voters,  // keel, and one of the shards has voters: only an answer decides, never a timeout
};
[[nodiscard]] Bytes name_of(PeerKind kind);

struct MigrationRecord {
    enum class Step : std::uint8_t { importing, committed, granted, released, finished };

    std::string name;
    Step step = Step::importing;
    std::string peer;  // "-": unknown
    PeerKind kind = PeerKind::other;
    SlotSet slots;

    [[nodiscard]] bool is_import() const { return step == Step::importing || step == Step::committed; }
    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<MigrationRecord> parse(Bytes text);
};

// "0-99 200-200"
[[nodiscard]] std::string ranges_text(const SlotSet& slots, char separator = ' ');

class MigrationLedger {
  public:
    using Records = std::map<std::string, MigrationRecord, std::less<>>;
    // Called for each record, before it replaces `previous`, which may be null.
    using Listener = std::function<void(const MigrationRecord* previous, const MigrationRecord& next)>;

    void set_listener(Listener listener) { listener_ = std::move(listener); }
    void apply(const MigrationRecord& record);
    void clear();

    [[nodiscard]] const Records& records() const { return records_; }
    // Grows with each change.
    [[nodiscard]] std::uint64_t version() const { return version_; }

  private:
    Records records_;
    Listener listener_;
    std::uint64_t version_ = 0;
};

}  // namespace keel::cluster
