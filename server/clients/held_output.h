// SPDX-License-Identifier: BSD-3-Clause
//
// Output that may not be sent until the AOF is durable up to some offset (appendfsync always), or until a majority of the voters
// has acknowledged one (QUORUM, STRONG), or until a write-through backing store has committed.
//
//     OutputWriter::write ── nothing is sendable ─> held_ ── set_durable, set_committed ─> WriteQueue
//
// Invariants:
//   1. An open connection is in held_ exactly if Connection::held is set. A closed one is removed before it is freed.
//   2. After a failure of the AOF, a reply is replaced by an error only if all output before it was sent, and the connection is
//      closed. A reply that the voters did not confirm is replaced in place, and the connection stays open.
//   3. A timeout expires one iteration after its time, so acknowledgements that arrived during a stall are read first.
//
// Not here: which bytes wait for which offset (session/reply_marks.h, session/unconfirmed_replies.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "server/clients/connection.h"
#include "server/core/scheduler.h"
#include "server/session/sessions.h"

namespace keel {

class RequestTracer;
class WriteQueue;
struct Stats;

class HeldOutput final : public HeldReplies {
  public:
    struct Dependencies {
        Sessions& sessions;
        const ConnectionMap& connections;
        WriteQueue& write_queue;
        Stats& stats;
        const Clock& clock;
        RequestTracer& tracer;
        // Only refuse_held() calls these.
        std::function<void()> finish_io_jobs;
        std::function<void(Connection&)> write_now;
    };
    explicit HeldOutput(Dependencies deps) : deps_(std::move(deps)) {}

    // How many bytes of the connection's output may be sent now.
    [[nodiscard]] std::size_t sendable_bytes(Connection& connection) {
        return connection.has_held_output() ? bytes_before_holds(connection) : connection.output.bytes();
    }
    // Replaces failed replies near the front of the output with UNCERTAIN. No I/O thread may be sending it.
    void replace_failed(Connection& connection);
    // The next output waits, and is not about to be replaced.
    [[nodiscard]] bool must_wait(Connection& connection);
    void hold(Connection& connection);
    void remove_closed();

    void set_durable(std::uint64_t offset) override;
    void refuse_held(const Error& refusal) override;
    void release_held() override;
    [[nodiscard]] bool holds_replies() const override { return waits_for_aof_; }
    void set_committed(const repl::Watermark& committed) override;
    void note_durable_stream(std::uint64_t offset) override;
    void release_saved() override { resume_unblocked(); }
    [[nodiscard]] std::int64_t next_timeout_us() const override { return next_timeout_us_; }

  private:
    [[nodiscard]] std::size_t bytes_before_holds(Connection& connection);
    void decide(Connection& connection);
    void note_wait(const Connection& connection);
    void resume_unblocked();
    void refuse(Connection& connection, const Error& refusal);

    const Dependencies deps_;
    std::vector<Connection*> held_;
    std::uint64_t durable_offset_ = 0;
    repl::Watermark committed_;
    bool waits_for_aof_ = false;               // a connection in held_ does
    std::int64_t next_timeout_us_ = kNeverUs;  // of the connections in held_
    std::int64_t expired_us_ = 0;              // timeouts up to this time have expired,
    std::int64_t expiring_us_ = 0;             //   and these will in the next iteration
};

}  // namespace keel
