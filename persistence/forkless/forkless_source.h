// SPDX-License-Identifier: BSD-3-Clause
//
// Snapshots without fork(): the event loop records the keyspace in slices, and the task's sink runs on a thread.
// docs/internals/snapshots.md explains the algorithm.
//
//     start() ─> work(), in every iteration ─┬─ the sink returns ─────────────────> good, or failed
//                                            ├─ stop() ───────────────────────────> stopped
//                                            `─ no progress for the stall timeout ─> failed
//
// A thread that is blocked in a system call cannot be killed. It is abandoned, and can then no longer publish its file.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "conf/settings_view.h"
#include "persistence/snapshot_source.h"
#include "protocol/base/slice_pacer.h"

namespace keel {

class ForklessSource final : public SnapshotSource {
  public:
    ForklessSource(Keyspace& keyspace, const SettingsView& settings, const Clock& clock);
    ~ForklessSource() override;
    ForklessSource(const ForklessSource&) = delete;
    ForklessSource& operator=(const ForklessSource&) = delete;

    [[nodiscard]] Result<int> start(const rdb::SnapshotContent& content, const SnapshotTask& task) override;
    [[nodiscard]] std::optional<End> poll(int id) override;
    [[nodiscard]] std::optional<End> wait(int id) override;
    void stop(int id) override;
    [[nodiscard]] int running_id() const override { return job_ != nullptr ? last_id_ : 0; }
    [[nodiscard]] const Figures& figures() const override { return figures_; }

    // One slice, if a snapshot is running.
    void work() {
        if (job_ != nullptr) [[unlikely]]
            run_slice();
    }
    // When work() has to be called next, by the steady clock; none if it has nothing to do.
    [[nodiscard]] std::optional<std::int64_t> next_work_us(std::int64_t now_us) const;
    // Of the running snapshot, or of one that would begin now.
    [[nodiscard]] std::uint64_t buffer_limit_bytes() const;

  private:
    struct Job;
    void run_slice();
    void check_progress();
    End end();

    Keyspace& keyspace_;
    const SettingsView& settings_;
    const Clock& clock_;
    SlicePacer pacer_;
    std::unique_ptr<Job> job_;
    std::vector<std::unique_ptr<Job>> abandoned_;
    Figures figures_;
    int last_id_ = 0;
};

}  // namespace keel
