// SPDX-License-Identifier: BSD-3-Clause
//
// Whether this process encrypts its scratch files: the tier's log, the journal of a site, and spooled snapshots. No later
// process reads them, so they use random keys that exist only in memory, and need no rotation.
//
// When encryption is enabled, the tier and the journal rewrite their data in the background. A transfer that is in progress
// keeps its plain spool file until it ends. Everything here is thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

namespace keel {

class ScratchPolicy {
  public:
    // Applies to data that is written from now on. Encrypted data stays readable.
    static void set_encrypted(bool encrypts) { encrypts_ = encrypts; }
    [[nodiscard]] static bool is_encrypted() { return encrypts_; }
    // The open scratch files that may contain unencrypted keys or values.
    [[nodiscard]] static std::int64_t plain_files() { return plain_files_; }

    // While it is set, it counts as one of plain_files().
    class PlainMark {
      public:
        explicit PlainMark(bool is_set = false) : is_set_(is_set) { plain_files_ += is_set_ ? 1 : 0; }
        PlainMark(PlainMark&& other) noexcept : is_set_(std::exchange(other.is_set_, false)) {}
        PlainMark& operator=(PlainMark other) noexcept {
            std::swap(is_set_, other.is_set_);
            return *this;
        }
        ~PlainMark() { plain_files_ -= is_set_ ? 1 : 0; }

      private:
        bool is_set_;
    };

  private:
    static inline std::atomic<bool> encrypts_ = false;
    static inline std::atomic<std::int64_t> plain_files_ = 0;
};

}  // namespace keel
