// SPDX-License-Identifier: BSD-3-Clause
//
// Decides which time records a primary puts into the replication stream, so that a backup can be restored to a time.
//
//     PING "keel1 time <unix ms>"     the following writes were executed in this millisecond
//     PING "keel1 time off"           the time of the following writes is unknown, as after an epoch record
//
//     off ─ a backup connects, or the primary sends a time ─> on ─ an hour without a backup ─> ending ─ a write ─> off
//
// Invariants:
//   1. A record is written only directly before a write, so the offset of an idle server does not change.
//   2. No write follows the record of another millisecond without "time off" or an epoch record in between.
//
// Not here: keeping records out of transactions and of the AOF (server/storage/command_stream.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

namespace keel::repl {

class TimeRecords {
  public:
    explicit TimeRecords(const Clock& clock) : clock_(clock) {}

    // The next write gets a record, also if the last record has the same time.
    void start();
    // This server continues the stream of an earlier process, which may have written records.
    void on_restart() { state_ = State::ending; }
    void on_epoch_record() { last_ms_.reset(); }
    // On a replica: the text after "time" in a record of the primary.
    void on_record(Bytes text);
    // Several times a second. `is_needed`: a backup is connected, or may be connected to this server's primary.
    void tick(bool is_needed);

    [[nodiscard]] bool is_active() const { return state_ != State::off; }
    // The command that must precede a write that is executed now, if any. Only while is_active().
    [[nodiscard]] std::optional<std::string> take_record();

  private:
    enum class State : std::uint8_t { off, on, ending };

    const Clock& clock_;
    State state_ = State::off;
    std::optional<UnixMs> last_ms_;
    std::int64_t needed_us_ = 0;
};

}  // namespace keel::repl
