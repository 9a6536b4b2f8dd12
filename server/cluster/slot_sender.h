// SPDX-License-Identifier: BSD-3-Clause
//
// Sends the data of an atomic slot migration over one link: a forkless snapshot as commands, then the writes since its moment.
//
//     snapshot thread ─ chunks ─> queue ─┐
//     add_write() ─> backlog ────────────┴─ work(): first the snapshot, then the backlog ─> link
//
// Invariant: the link gets whole commands, so the caller can send messages of its own at any time.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <span>
#include <string>

#include "cluster/slot_set.h"
#include "protocol/base/result.h"

namespace keel {

struct ClusterDependencies;
class OutgoingLink;

class SlotSender {
  public:
    struct Progress {
        std::uint64_t keys_total = 0;
        std::uint64_t keys_sent = 0;
        std::uint64_t bytes_sent = 0;
        std::uint64_t backlog_bytes = 0;
        std::int64_t write_delay_us = 0;  // in total, while at least one write waited during the snapshot
    };

    // No other snapshot is running. The moment is now.
    SlotSender(const ClusterDependencies& deps, const cluster::SlotSet& slots, bool to_keel);
    // Stops the snapshot, and waits for its thread.
    ~SlotSender();
    SlotSender(const SlotSender&) = delete;
    SlotSender& operator=(const SlotSender&) = delete;

    void add_write(unsigned slot, int db, std::span<const Bytes> words);
    // A type or a command that other servers have only with a module.
    void note_module_use(Bytes name) { module_uses_.emplace(name); }
    // Why the target may have closed the connection: Valkey sends no error. Empty if no cause is known.
    [[nodiscard]] std::string failure_hint() const;
    // An error ends the migration.
    [[nodiscard]] Status work(OutgoingLink& link);
    // Only after the snapshot.
    void flush(OutgoingLink& link);

    [[nodiscard]] const cluster::SlotSet& slots() const { return slots_; }
    [[nodiscard]] bool has_caught_up() const { return has_caught_up_; }
    [[nodiscard]] std::uint64_t memory_bytes() const;
    [[nodiscard]] const Progress& progress() const { return progress_; }

  private:
    class ChunkQueue;
    [[nodiscard]] Status send_snapshot(OutgoingLink& link);
    void measure_write_delay();
    void send_backlog_chunk(OutgoingLink& link);

    const ClusterDependencies& deps_;
    const cluster::SlotSet slots_;
    const bool to_keel_;
    std::set<std::string> module_uses_;
    std::shared_ptr<ChunkQueue> queue_;  // null after the snapshot
    int task_ = 0;                       // 0: it has ended
    // Of an argument in the snapshot, whose thread sets it.
    std::shared_ptr<std::atomic<std::size_t>> largest_bytes_ = std::make_shared<std::atomic<std::size_t>>(0);
    std::size_t largest_write_bytes_ = 0;
    Status status_;
    std::deque<std::string> backlog_;  // each chunk begins with SELECT
    std::uint64_t backlog_bytes_ = 0;
    std::uint64_t backlog_capacity_ = 0;
    std::uint64_t unsent_bytes_ = 0;   // of the link, at the last work()
    int db_ = -1;                      // that the last chunk has selected
    std::int64_t writer_seen_us_ = 0;  // the last work(), if a write was waiting then
    bool has_caught_up_ = false;
    Progress progress_;
};

}  // namespace keel
