// SPDX-License-Identifier: BSD-3-Clause
//
// AuditFile: appends lines to a file without blocking the event loop.
//
//     event loop:  append() ─> queue_, in chunks of whole lines ─> bio_audit: write(2), about every 10 ms
//
// Invariants:
//   1. Lines reach the file in order and once. After a write error they stay queued, and the write is retried.
//   2. The queue holds at most kMaxQueueBytes. A line that does not fit is dropped.
//   3. A failed write leaves no partial line, if the file can be truncated.
//   4. The writer does not depend on the event loop, so it continues during a long command.
//
// A forked child must not use this object.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include "protocol/base/background.h"
#include "protocol/base/bytes.h"
#include "protocol/base/followed_file.h"
#include "protocol/base/result.h"

namespace keel {

class AuditFile {
  public:
    static constexpr std::size_t kMaxQueueBytes = std::size_t{16} << 20;

    AuditFile() = default;
    ~AuditFile();
    AuditFile(const AuditFile&) = delete;
    AuditFile& operator=(const AuditFile&) = delete;

    // Whether open() would accept the path. Creates nothing.
    static Status check_path(const std::string& path);
    // Starts the thread. A new file gets mode 0600.
    Status open(const std::string& path);

    // `line` ends with a newline. Returns false if it was dropped.
    bool append(Bytes line);
    // Waits until the queue is written and synced, or a write has failed.
    void flush();

    [[nodiscard]] std::uint64_t written_lines() const { return written_lines_.load(); }
    [[nodiscard]] bool last_write_failed() const { return last_write_failed_.load(); }
    [[nodiscard]] std::size_t queued_bytes() const { return queued_bytes_.load(); }

  private:
    using Chunks = std::deque<std::string>;

    // On the writer's thread. The last three return 0 or an error number.
    void run_writer();
    void report_status(int error);
    int write_chunks(Chunks& chunks);
    int write_chunk(std::string& chunk);
    [[nodiscard]] int follow_rotation() const;

    FollowedFile file_;
    std::atomic<std::uint64_t> written_lines_{0};
    std::atomic<bool> last_write_failed_{false};
    std::atomic<std::size_t> queued_bytes_{0};  // including the chunks that the writer has taken

    std::mutex mutex_;  // guards the members below
    std::condition_variable changed_;
    Chunks queue_;
    bool is_writer_running_ = false;
    bool wants_flush_ = false;  // the writer clears it after an attempt that included all lines
    bool is_closing_ = false;
    std::optional<Background> thread_;
};

}  // namespace keel
