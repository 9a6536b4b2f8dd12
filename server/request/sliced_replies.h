// SPDX-License-Identifier: BSD-3-Clause
//
// Runs long read-only commands in slices (datatypes/command/slicer.h). The client is suspended, and its reply is collected
// apart from its output, so that neither a slow reader nor a pushed message interferes.
//
//     handler ─> first slice ─┬─ complete: an ordinary reply
//                             `─ suspended ─> work(): a slice of each command in turn ─> the reply
//
// Invariants:
//   1. A command that was cancelled holds no pin and no scan.
//   2. Readers cannot starve a writer: once one waits for a value, further commands on it start after that writer's turn.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <unordered_set>

#include "datatypes/command/slicer.h"
#include "protocol/base/slice_pacer.h"
#include "server/session/session.h"

namespace keel {

struct Server;

class SlicedReplies final : public Slicer {
  public:
    explicit SlicedReplies(Server& server);
    ~SlicedReplies();
    SlicedReplies(const SlicedReplies&) = delete;
    SlicedReplies& operator=(const SlicedReplies&) = delete;

    [[nodiscard]] bool accepts(const Context& cx) const override;
    Status reply(Context& cx, ReplyKind kind, const Entry* entry,
                 absl::FunctionRef<Steps(SlicedOutput&)> start) override;

    // One slice. `has_resumed_writers`: they have yet to run. Returns true if it may have written to a client.
    bool work(bool has_resumed_writers) { return has_work() && run_slice(has_resumed_writers); }
    [[nodiscard]] bool has_work() const { return !running_.empty() || !postponed_.empty() || !contended_.empty(); }
    [[nodiscard]] std::int64_t next_work_us() const { return pacer_.next_us(); }

  private:
    class Job;
    using Jobs = std::list<std::unique_ptr<Job>>;

    void suspend(Context& cx, Jobs& jobs, std::unique_ptr<Job> job);
    void cancel(std::uint64_t session_id);
    bool run_slice(bool has_resumed_writers);
    void retry_postponed();
    static void probe_connection(Job& job);
    void complete(Job& job);

    Server& server_;
    SlicePacer pacer_;
    Jobs running_;
    Jobs postponed_;                             // invariant 2; they have not started
    std::unordered_set<const void*> contended_;  // payloads that a writer waits for
    bool has_yielded_ = false;
};

}  // namespace keel
