// SPDX-License-Identifier: BSD-3-Clause
//
// Takes a snapshot of the data as it is now, while the server goes on. BGSAVE, AOF rewrites and full resyncs supply the sink.
//
//     start(content, task) ──> task.sink reads a SnapshotStream, outside the event loop ──> poll(): how it ended
//
// The sink applies backpressure by blocking. It runs in a child process (forked_source.h) or on a thread
// (forkless/forkless_source.h), so it must own all that it uses.
//
// Invariants:
//   1. One task at a time.
//   2. Only whoever started a task learns of its end.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "persistence/child_process.h"
#include "persistence/rdb/snapshot_stream.h"
#include "persistence/task_id.h"
#include "protocol/base/result.h"

namespace keel {

struct SnapshotTask {
    std::string failure_text;  // logged in front of the error, unless it is empty
    std::function<Status(int id, rdb::SnapshotStream& stream)> sink;
    bool needs_event_loop = false;    // the sink blocks until the event loop has passed its output on
    std::function<void()> in_child;   // runs first, in a child process
    std::function<void()> in_thread;  // runs first, on a thread
};

class SnapshotSource {
  public:
    // out_of_memory: the child was killed to stay within `memory-limit`. The next task does not fork.
    enum class Outcome : std::uint8_t { good, failed, stopped, out_of_memory };
    struct End {
        Outcome outcome;
        int signal;  // that ended it; 0: none did
        std::uint64_t copied_bytes;
    };
    struct Figures {
        std::uint64_t keys_written = 0;  // by the running task
        std::uint64_t copied_bytes = 0;  // its extra memory: copy-on-write pages, or the buffer
        std::uint64_t copied_peak = 0;
        std::int64_t told_us = 0;  // when that was measured
    };

    virtual ~SnapshotSource() = default;
    // Returns the id (task_id.h). `content` may select slots. The error is the system's.
    [[nodiscard]] virtual Result<int> start(const rdb::SnapshotContent& content, const SnapshotTask& task) = 0;
    // To be called now and then: how the task ended, once.
    [[nodiscard]] virtual std::optional<End> poll(int id) = 0;
    // The same after stop(), waiting for the end for a second at most.
    [[nodiscard]] virtual std::optional<End> wait(int id) = 0;
    // Cancels the task. poll() and wait() still report its end.
    virtual void stop(int id) = 0;
    // 0 if no task is running.
    [[nodiscard]] virtual int running_id() const = 0;
    [[nodiscard]] virtual const Figures& figures() const = 0;

    [[nodiscard]] bool running() const { return running_id() != 0; }
    [[nodiscard]] bool running(int id) const { return id != 0 && id == running_id(); }
};

}  // namespace keel
