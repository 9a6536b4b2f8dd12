// SPDX-License-Identifier: BSD-3-Clause
//
// What persistence needs from replication: the position that is saved with the data, and a reader for the command stream.
// The Replicator implements it.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "protocol/base/bytes.h"
#include "protocol/base/spliced_bytes.h"

namespace keel {

namespace aof {
struct StreamPlace;
}
namespace repl {
struct Place;
}

class ReplicationHooks {
  public:
    // The replication position in a loaded snapshot's auxiliary fields, or in a loaded AOF.
    virtual void note_loaded(std::span<const std::pair<std::string, std::string>> facts) = 0;
    virtual void note_loaded(const aof::StreamPlace& place, int db) = 0;
    // The loaded AOF has commands with an unknown position.
    virtual void forget_loaded() = 0;

    // Before the data is saved or reloaded: applies the commands that a replica has queued, which place() includes.
    virtual void apply_queued() = 0;
    // That would stall the server now, so a snapshot that can wait should.
    [[nodiscard]] virtual bool postpones_snapshots() const = 0;
    // The position of the data; none if no other server could continue from it.
    [[nodiscard]] virtual std::optional<repl::Place> place() const = 0;
    // Saved instead of place() by a replica whose data has diverged; otherwise empty.
    [[nodiscard]] virtual std::string divergence_text() const = 0;
    // The database that the primary's stream has selected; -1 on a primary.
    [[nodiscard]] virtual int relayed_db() const = 0;

    // This server's own commands are written to the stream from now on, or no longer.
    virtual void stream_switched(bool on) = 0;
    virtual void append(const SplicedBytes& bytes) = 0;
    // The data was changed by something other than a command.
    virtual void break_history() = 0;
    // The AOF is durable up to this offset.
    virtual void note_durable(std::uint64_t log_offset) = 0;

  protected:
    ~ReplicationHooks() = default;
};

}  // namespace keel
