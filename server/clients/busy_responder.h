// SPDX-License-Identifier: BSD-3-Clause
//
// Answers other clients while a script runs for longer than busy-reply-threshold. Lua calls back periodically, in the
// middle of a batch, and serve() checks the sockets:
//
//     batch:  | GET of C | EVAL of A | GET of B | GET of A |
//                           `- serve: B's GET, and all that other clients send, is answered (BUSY, or SCRIPT KILL is
//                              executed) and written at once, as is C's reply. A's requests wait.
//
// The order is: the rest of the batch, the input that was being parsed, the unhandled events of this iteration, the
// RunQueue, new events.
//
// Invariants:
//   1. It modifies neither the batch's arguments nor the shared input buffer, adds nothing to the batch, and removes
//      only the requests that it answers.
//   2. What it reads goes through the connection's pending input, so that requests keep their order. So does the rest
//      of the input that was being parsed when the script began.
//   3. A connection that the batch is still using (RequestBatch::is_using) is not read, only put into the RunQueue.
//   4. No connection is freed, since the iteration is not over. No key expires or is evicted, and no cron runs.
//   5. No I/O thread has a job.
#pragma once

#include <cstdint>

#include "protocol/resp/argument_list.h"
#include "server/clients/connection.h"

namespace keel {

class ClientLimits;
class ClientSockets;
class Dispatcher;
class InputReader;
class IoCompletions;
class IoOffload;
class OutputWriter;
class RequestBatch;
class RunQueue;
class Sessions;
class WriteQueue;

class BusyResponder {
  public:
    struct Dependencies {
        Sessions& sessions;
        Dispatcher& dispatcher;
        ClientSockets& sockets;
        RunQueue& run_queue;
        WriteQueue& write_queue;
        ClientLimits& limits;
        IoOffload& offload;
        IoCompletions& completions;
        InputReader& reader;
        RequestBatch& batch;
        OutputWriter& writer;
    };
    explicit BusyResponder(const Dependencies& deps) : deps_(deps) {}

    // `recorded` is the offset up to which the CommandStream was passed on. Returns whether the Poller has work.
    bool serve(std::uint64_t recorded);
    // The script continues, or has ended.
    void end();
    // True between serve() and end().
    [[nodiscard]] bool active() const { return active_; }
    // Writes the queued output that need not wait for the end of the iteration.
    void write_all_early();

  private:
    void write_early(Connection& connection);
    void answer_batch();
    void answer_run_queue();
    bool answer_new_events();
    void on_ready(Connection& connection, std::uint32_t ready);
    void read(Connection& connection);
    void answer_pending_input(Connection& connection);

    const Dependencies deps_;
    bool active_ = false;
    std::uint64_t recorded_ = 0;
    ArgumentList words_;
};

}  // namespace keel
