// SPDX-License-Identifier: BSD-3-Clause
//
// Processes the results of the jobs that IoOffload submitted.
//
//     collect ─> sends: the output that was sent is released
//             `> receives ─> received_ ── run_received ─> RequestBatch (the thread has parsed and resolved the requests)
//                                      `─ finish_all ───> the pending input of each connection
//
// Invariants:
//   1. Requests point into their job, so a job is freed only after the batch has run.
//   2. Each receive is processed once. A slow script calls finish_all() from inside run_received(), so the position is
//      a member and advances before a receive is processed.
#pragma once

#include <cstddef>
#include <vector>

namespace keel {

class InputReader;
class IoJob;
class IoOffload;
class OutputWriter;
class RequestBatch;
class RunQueue;
class TurnBudget;
class WriteQueue;
struct Connection;
struct IoReceive;
struct IoSend;
struct Stats;

class IoCompletions {
  public:
    struct Dependencies {
        IoOffload& offload;
        InputReader& reader;
        RequestBatch& batch;
        OutputWriter& writer;
        RunQueue& run_queue;
        WriteQueue& write_queue;
        const TurnBudget& budget;
        Stats& stats;
    };
    explicit IoCompletions(const Dependencies& deps) : deps_(deps) {}

    // Takes the finished jobs. Returns the number of completed sends. Requires I/O threads.
    std::size_t collect();
    [[nodiscard]] std::size_t received_jobs() const { return received_.size(); }
    // Executes the requests that the threads have received.
    void run_received();
    // Waits for all jobs, after which no thread uses a connection. Received bytes become pending input.
    void finish_all();
    // The same before the threads are replaced: also drops all pointers to their jobs.
    void finish_and_forget();

  private:
    void complete_send(const IoSend& sent);
    void run_receive(IoJob& job, const IoReceive& got);
    void complete_receive(Connection& connection, const IoReceive& got);
    void resume_deferred(Connection& connection);
    void keep_all_received();

    const Dependencies deps_;
    std::vector<IoJob*> received_;
    std::size_t job_at_ = 0;      // the next job in received_
    std::size_t receive_at_ = 0;  // the next receive in that job
};

}  // namespace keel
