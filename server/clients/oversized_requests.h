// SPDX-License-Identifier: BSD-3-Clause
//
// Requests whose large arguments would exceed maxmemory even in an empty server. Evicting keys for them is useless, so
// the dispatcher refuses them with OOM if they would store it.
//
//     receiving: set_held() ── complete: keep_for_batch() ── executed and freed: end_batch()
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

namespace keel {

class OversizedRequests {
  public:
    // The memory in use without keys or clients.
    void set_baseline(std::uint64_t bytes) { baseline_bytes_ = bytes; }

    // A connection now holds `bytes` of large arguments. `share` is its part of bytes(): 0 unless they are oversized.
    void set_held(std::size_t& share, std::size_t bytes, std::uint64_t maxmemory) {
        bytes_ -= share;
        share = maxmemory != 0 && baseline_bytes_ + bytes > maxmemory ? bytes : 0;
        bytes_ += share;
    }
    void keep_for_batch(std::size_t& share) { batch_bytes_ += std::exchange(share, 0); }
    void end_batch() { bytes_ -= std::exchange(batch_bytes_, 0); }

    [[nodiscard]] std::size_t bytes() const { return bytes_; }

  private:
    std::uint64_t baseline_bytes_ = 0;
    std::size_t bytes_ = 0;
    std::size_t batch_bytes_ = 0;  // part of bytes_
};

}  // namespace keel
