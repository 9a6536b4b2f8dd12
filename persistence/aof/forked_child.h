// SPDX-License-Identifier: BSD-3-Clause
//
// The child of a rewrite: a task of the SnapshotSource.
#pragma once

#include <functional>
#include <optional>

#include "persistence/aof/rewrite.h"
#include "persistence/snapshot_source.h"

namespace keel::aof {

class ForkedChild final : public Child {
  public:
    // What a rewrite that begins now saves, and its task without a sink.
    struct Setup {
        rdb::SnapshotContent content;
        SnapshotTask task;
        std::int64_t now_s;
    };
    ForkedChild(SnapshotSource& source, std::function<Setup()> setup) : source_(source), setup_(std::move(setup)) {}
    ~ForkedChild() override;
    ForkedChild(const ForkedChild&) = delete;
    ForkedChild& operator=(const ForkedChild&) = delete;

    [[nodiscard]] Result<int> start(bool as_rdb, Work work) override;
    void stop(int pid) override;

    struct Ended {
        int pid;
        ChildEnd how;
    };
    // As SnapshotSource has them.
    std::optional<Ended> poll() { return ended(source_.poll(pid_)); }
    std::optional<Ended> wait() { return ended(source_.wait(pid_)); }

    [[nodiscard]] bool running() const { return source_.running(pid_); }
    [[nodiscard]] std::uint64_t last_copied_bytes() const { return last_copied_bytes_; }

  private:
    std::optional<Ended> ended(const std::optional<SnapshotSource::End>& end);

    SnapshotSource& source_;
    std::function<Setup()> setup_;
    int pid_ = 0;  // of the last one
    std::uint64_t last_copied_bytes_ = 0;
};

}  // namespace keel::aof
