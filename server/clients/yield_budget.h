// SPDX-License-Identifier: BSD-3-Clause
//
// Whether the server yields its core before it polls the sockets, when I/O threads are active.
//
// A client on the same core uses that time to send its next requests, so iterations are fewer and larger. Any other
// process keeps the core for a whole time slice. A yield therefore has to pay for its time with the events it brings.
//
// Invariants:
//   1. The server yields only for clients on its own host.
//   2. Once the credit is spent there is no yield for kPauseFactor times the debt, so yields that do not pay take about
//      1 / kPauseFactor of the time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace keel {

class YieldBudget {
  public:
    static constexpr std::int64_t kCreditPerEventUs = 25;  // generous for a client to read a reply and send a request
    static constexpr std::int64_t kMaxCreditUs = 20'000;
    static constexpr std::int64_t kPauseFactor = 50;
    static constexpr std::int64_t kMaxPauseUs = 1'000'000;

    void set_local_clients(bool local) { local_clients_ = local; }
    [[nodiscard]] bool allows(std::int64_t now_us) const { return local_clients_ && now_us >= paused_until_us_; }

    // A yield has taken `took_us`, and the poll after it returned `events`.
    void note_yield(std::int64_t now_us, std::int64_t took_us, std::size_t events) {
        const std::int64_t earned_us = static_cast<std::int64_t>(events) * kCreditPerEventUs;
        credit_us_ = std::min(credit_us_ + earned_us - took_us, kMaxCreditUs);
        if (credit_us_ >= 0) return;
        paused_until_us_ = now_us + std::min(-credit_us_ * kPauseFactor, kMaxPauseUs);
        credit_us_ = 0;
    }

  private:
    std::int64_t credit_us_ = kMaxCreditUs;
    std::int64_t paused_until_us_ = 0;
    bool local_clients_ = false;
};

}  // namespace keel
