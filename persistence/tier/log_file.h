// SPDX-License-Identifier: BSD-3-Clause
//
// The file of the disk tier: sparse, with direct I/O where the file system has it, and never fsynced. It is scratch space
// that only this process and its forked children read. After open(), all methods are thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "datatypes/cold/cold_value.h"
#include "persistence/folder_lock.h"

namespace keel::tier {

inline constexpr std::uint32_t kBlockBytes = 4096;
// In place of an errno value.
inline constexpr int kReadTimedOut = -1;
inline constexpr ErrorText kDiskTimeout{"the disk has not responded within tier-timeout"};

[[nodiscard]] constexpr std::uint64_t round_up_to_block(std::uint64_t bytes) {
    return (bytes + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
}

[[nodiscard]] std::size_t system_page_bytes();

// A buffer for the whole blocks that cover a part of the file, as direct I/O requires.
//
// It shares no page with other data. If it did, a write to that data after a fork would give this process a copy of the
// page, and a read in progress would fill the child's (open(2), O_DIRECT).
class Extent {
  public:
    Extent() = default;
    explicit Extent(cold::Location covered, std::size_t page_bytes = system_page_bytes());

    [[nodiscard]] std::uint64_t offset() const { return offset_; }
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] std::size_t memory_bytes() const { return memory_bytes_; }
    [[nodiscard]] char* data() const { return data_.get(); }
    [[nodiscard]] std::span<char> bytes_at(cold::Location part) const {
        return {data() + (part.offset - offset_), part.bytes};
    }

  private:
    struct Free {
        void operator()(char* data) const { std::free(data); }
    };
    std::uint64_t offset_ = 0;
    std::size_t size_ = 0;
    std::size_t memory_bytes_ = 0;
    std::unique_ptr<char, Free> data_;
};

// Measures a wait for the disk. The time between two checks counts as at most a quarter of the limit: the whole process
// may have been paused, and the call needs time to return after that.
class WaitTimer {
  public:
    explicit WaitTimer(std::int64_t started_ms = 0) : checked_ms_(started_ms) {}

    [[nodiscard]] bool exceeds(std::int64_t limit_ms, std::int64_t now_ms) {
        waited_ms_ += std::min(now_ms - std::exchange(checked_ms_, now_ms), limit_ms / 4 + 1);
        return waited_ms_ > limit_ms;
    }

  private:
    std::int64_t checked_ms_;
    std::int64_t waited_ms_ = 0;
};

// Shows one thread for how long another has been in a call to the disk.
class CallTimer {
  public:
    class Scope {
      public:
        explicit Scope(CallTimer& timer) : timer_(timer) { timer_.started_ms_ = now_ms(); }
        ~Scope() { timer_.started_ms_ = kIdle; }
        Scope(const Scope&) = delete;
        Scope& operator=(const Scope&) = delete;

      private:
        CallTimer& timer_;
    };

    // Inside a Scope, between two calls.
    void restart() { started_ms_ = now_ms(); }

    [[nodiscard]] bool exceeds(std::int64_t limit_ms) const {
        const std::int64_t started_ms = started_ms_;
        if (started_ms == kIdle) return false;
        if (std::exchange(watched_call_ms_, started_ms) != started_ms) wait_ = WaitTimer{started_ms};
        return wait_.exceeds(limit_ms, now_ms());
    }

  private:
    static constexpr std::int64_t kIdle = std::numeric_limits<std::int64_t>::max();
    static std::int64_t now_ms() {
        const auto now = std::chrono::steady_clock::now().time_since_epoch();
        return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
    }

    std::atomic<std::int64_t> started_ms_ = kIdle;
    // Of the thread that calls exceeds().
    mutable std::int64_t watched_call_ms_ = kIdle;
    mutable WaitTimer wait_;
};

// DEBUG TIER-FAULT, for reads or for writes.
struct InjectedFault {
    std::atomic<std::int64_t> delay_ms = 0;
    std::atomic<std::int64_t> good_calls = 0;
    std::atomic<std::int64_t> failing_calls = 0;  // after the good ones

    [[nodiscard]] bool is_set() const { return delay_ms > 0 || failing_calls > 0; }
    // Sleeps. Returns true if this call must fail.
    bool apply();
};

struct InjectedFaults {
    InjectedFault reads;
    InjectedFault writes;
    std::atomic<std::int64_t> space_bytes = std::numeric_limits<std::int64_t>::max();
    std::atomic<bool> forbids_io_uring = false;

    void reset();
};

class LogFile {
  public:
    LogFile() = default;
    ~LogFile();
    LogFile(const LogFile&) = delete;
    LogFile& operator=(const LogFile&) = delete;

    // Creates and locks the directory, and replaces the file of an earlier process.
    Status open(const std::string& directory);
    // The open file stays readable.
    void unlink() const;
    [[nodiscard]] bool is_open() const { return descriptor_ != -1; }
    [[nodiscard]] int descriptor() const { return descriptor_; }
    [[nodiscard]] const std::string& path() const { return path_; }

    // These return 0 or an errno value. A large extent takes several calls, and `timer` is restarted for each.
    [[nodiscard]] int read(Extent& extent, CallTimer* timer = nullptr) const;
    // It first reserves `reserved_bytes` from the start of the extent.
    [[nodiscard]] int write(const Extent& extent, std::uint64_t reserved_bytes, CallTimer& timer) const;
    // Returns the space to the file system, if that can.
    void discard(cold::Location part) const;
    // Discards the part, or else overwrites it with zeros. Returns 0 or an errno value.
    [[nodiscard]] int erase(cold::Location part, CallTimer& timer) const;

    // Checks a record after a read that returned `error`. It is decrypted in place, so only one call succeeds.
    static Result<Bytes> envelope_in(const Extent& extent, int error, cold::Location location);

    mutable InjectedFaults faults;
    std::atomic<bool> allows_io_uring = true;
    std::atomic<std::int64_t> timeout_ms = std::numeric_limits<std::int32_t>::max();  // tier-timeout
    mutable std::atomic<int> abandoned_reads = 0;                                     // see timed_read.h

  private:
    FolderLock lock_;
    std::string path_;
    int descriptor_ = -1;
};

}  // namespace keel::tier
