// SPDX-License-Identifier: BSD-3-Clause
//
// Output that may not be sent until the AOF is durable up to some offset (appendfsync always).
//
//     OutputWriter::write ── nothing is sendable ─> held_ ── set_durable ─> WriteQueue
//
// Invariants:
//   1. An open connection is in held_ exactly if Connection::held is set. A closed one is removed before it is freed.
//   2. A reply is replaced by an error only if all output before it was sent. Otherwise the connection is closed.
//
// Not here: which bytes wait for which offset (session/reply_marks.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "server/clients/connection.h"
#include "server/session/sessions.h"

namespace keel {

class WriteQueue;

class HeldOutput final : public HeldReplies {
  public:
    struct Dependencies {
        Sessions& sessions;
        const ConnectionMap& connections;
        WriteQueue& write_queue;
        // Only refuse_held() calls these.
        std::function<void()> finish_io_jobs;
        std::function<void(Connection&)> write_now;
    };
    explicit HeldOutput(Dependencies deps) : deps_(std::move(deps)) {}

    // How many bytes of the connection's output may be sent now.
    [[nodiscard]] std::size_t sendable_bytes(Connection& connection) const;
    void hold(Connection& connection);
    void remove_closed();

    void set_durable(std::uint64_t offset) override;
    void refuse_held(const Error& refusal) override;
    void release_held() override;
    [[nodiscard]] bool holds_replies() const override { return !held_.empty(); }

  private:
    void refuse(Connection& connection, const Error& refusal);

    const Dependencies deps_;
    std::vector<Connection*> held_;
    std::uint64_t durable_offset_ = 0;
};

}  // namespace keel
