// SPDX-License-Identifier: BSD-3-Clause
//
// Clients that wait until replicas, or disks, have what they wrote (WAIT, WAITAOF).
//
//     wait() ─ enough have it, or nobody may wait here ─> the numbers
//        `──> Waiters ─ acknowledgements, timeout, CLIENT UNBLOCK ─> the numbers at that moment
//
// Invariants:
//   1. Replicas are asked for their offset once per event-loop iteration, however many clients wait.
//   2. The conditions are checked only after a replica or the disk has made progress.
#pragma once

#include <cstdint>

namespace keel {

class AppendLog;
struct Context;
class Reply;
class Replicator;
class Session;
class Waiters;

class Confirmations {
  public:
    Confirmations(Waiters& waiters, Replicator& replicator, const AppendLog& append_log)
        : waiters_(waiters), replicator_(replicator), append_log_(append_log) {}

    struct Wish {
        bool on_disk = false;          // WAITAOF
        std::int64_t replicas = 0;     // so many have to have it
        bool here = false;             // and this server's AOF, on its disk
        std::uint64_t offset = 0;      // of the stream, behind what the client wrote
        std::uint64_t log_offset = 0;  // the same in this server's AOF
    };
    // Answers, now or later. `timeout_ms`: 0 waits without end.
    void wait(Context& cx, const Wish& wish, std::int64_t timeout_ms);

    // A replica or the disk has more.
    void note_news() { has_news_ = true; }
    // True if settle() has a condition to check.
    [[nodiscard]] bool has_news() const;
    // Once per iteration, before the stream is sent: replies to the clients whose condition holds.
    void settle();

  private:
    [[nodiscard]] bool is_durable_here(const Wish& wish) const;
    [[nodiscard]] std::int64_t replica_count(const Wish& wish) const;
    [[nodiscard]] bool holds(const Wish& wish) const;
    void write_numbers(Reply& out, const Wish& wish) const;
    void check(const Session& session, const Wish& wish);

    Waiters& waiters_;
    Replicator& replicator_;
    const AppendLog& append_log_;
    bool has_news_ = false;
    bool needs_aof_ = false;  // a client may be waiting for the local AOF
    bool asks_ = false;       // a client started to wait after the last REPLCONF GETACK
};

}  // namespace keel
