// SPDX-License-Identifier: BSD-3-Clause
//
// Compresses and uploads spooled objects on its own threads, and retries for as long as it takes.
//
// Invariant: objects of one sequence are uploaded in order, one at a time, so a crash leaves no hole in a timeline.
#pragma once

#include <atomic>
#include <condition_variable>
#include <list>
#include <mutex>
#include <thread>

#include "tools/backup/archive/archive.h"
#include "tools/backup/run/repeated_warning.h"

namespace keel::backup {

class Uploader {
  public:
    struct Job {
        ObjectName name;
        Header header;
        TempFile payload;
        std::function<void()> on_uploaded;  // called on an upload thread
    };

    // `aborted` cancels the store's transfers. It is set on a conflict, and when the uploader is destroyed.
    Uploader(const Archive& archive, std::atomic<bool>& aborted);
    ~Uploader();

    void submit(Job job);
    [[nodiscard]] std::uint64_t spooled_bytes() const { return spooled_bytes_; }
    [[nodiscard]] std::size_t spooled_objects() const;
    [[nodiscard]] std::uint64_t uploaded_objects() const { return uploaded_objects_; }
    // An error once another writer has been detected.
    [[nodiscard]] Status status() const;

  private:
    struct Entry {
        Job job;
        bool is_running = false;
    };

    void work();
    void report_conflict(const ObjectName& name);
    [[nodiscard]] std::list<Entry>::iterator next_entry();
    [[nodiscard]] bool upload(const Job& job);

    const Archive& archive_;
    std::atomic<bool>& aborted_;
    std::atomic<std::uint64_t> spooled_bytes_{0};
    std::atomic<std::uint64_t> uploaded_objects_{0};
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    std::list<Entry> queue_;
    std::optional<ObjectName> conflict_;
    RepeatedWarning warning_;
    std::vector<std::jthread> threads_;
};

}  // namespace keel::backup
