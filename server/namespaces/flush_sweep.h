// SPDX-License-Identifier: BSD-3-Clause
//
// Finds and deletes the keys of one database that a partial flush does not keep, in steps or at once.
//
//     step(), step() ...   a SCAN of the table; then the keys that were written since it began
//     finish()             whatever is left
//
// The deletions are propagated as UNLINK, and reach WATCH, tracking and blocked clients. Like a flush, they publish no
// keyspace events.
//
// Invariants:
//   1. Once the scan has ended, every key that remains to be deleted is in `written_`.
//   2. The namespaces with `flush no` stay the same during its life.
//
// Not here: when it runs (server/request/partial_flushes.h).
#pragma once

#include <absl/container/btree_set.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"

namespace keel {

class FlushSweep final : private KeyObserver {
  public:
    enum class Progress : std::uint8_t { working, waiting, done };
    using KeepsKey = std::function<bool(Bytes key)>;

    FlushSweep(Keyspace& keyspace, Database& db, Effects& effects, KeepsKey keeps_key)
        : keyspace_(keyspace), db_(db), effects_(effects), keeps_key_(std::move(keeps_key)) {}
    ~FlushSweep();
    FlushSweep(const FlushSweep&) = delete;
    FlushSweep& operator=(const FlushSweep&) = delete;

    // Before the first step. Only between commands.
    void observe();
    // Deletes a few keys, or more if clients write faster than that. Progress::waiting: a snapshot is behind.
    Progress step(bool lazily);
    // Propagates at least one command if any step has deleted a key, so that the reply waits for those deletions too.
    void finish(bool lazily);

  private:
    void after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) override;
    void on_reset(const Database& db) override;

    [[nodiscard]] bool is_flushed(Bytes key) const { return !keyspace_.is_hidden(key) && !keeps_key_(key); }
    [[nodiscard]] bool has_only_kept_keys() const;
    // These two return false if a key has to wait, which requires `may_wait`.
    bool scan_some(bool lazily, bool may_wait);
    bool delete_written(std::size_t count, bool lazily, bool may_wait);
    void delete_key(const Key& key, const Entry* entry, bool lazily);
    void add_to_unlink(Bytes key);
    void propagate();

    Keyspace& keyspace_;
    Database& db_;
    Effects& effects_;
    const KeepsKey keeps_key_;
    bool is_observing_ = false;
    std::optional<std::uint64_t> cursor_ = 0;  // none: the scan has ended
    std::vector<const Entry*> found_;
    absl::btree_set<std::string, std::less<>> written_;
    std::size_t new_writes_ = 0;       // in `written_`, since the last step
    std::vector<std::string> unlink_;  // the command that is being built
    std::optional<std::string> last_deleted_;
};

}  // namespace keel
