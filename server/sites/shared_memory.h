// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the shared keys within `maxmemory`, which cannot evict them: it estimates their memory, tells when the site is
// full, and frees expired keys that an absent site would otherwise keep.
#pragma once

#include <cstdint>
#include <optional>

#include "server/sites/growth_forecast.h"
#include "server/sites/local_site.h"
#include "server/sites/shared_data.h"

namespace keel::sites {

class SiteLinks;

class SharedMemory {
  public:
    SharedMemory(const Dependencies& deps, LocalSite& site, SharedData& data) : deps_(deps), site_(site), data_(data) {}

    // Periodically. `kept_bytes` are those of the journal and the history that count as data.
    void sample(std::int64_t now_us, std::uint64_t kept_bytes);
    // The shared keys and those bytes. An estimate, as of the last sample; 0 without a `maxmemory`.
    [[nodiscard]] std::uint64_t unevictable_bytes() const { return unevictable_bytes_; }
    // Until writes get OOM; at least 1.
    [[nodiscard]] std::optional<std::int64_t> seconds_until_full() const;
    // They do now, so the other sites should add no data either.
    [[nodiscard]] bool is_full() const;
    [[nodiscard]] bool may_run_short() const;

    // In each iteration: whether expired keys wait for a site that is absent.
    void set_keeps_expired(bool on) { keeps_expired_ = on; }
    // If so, the last part of `maxmemory` is for local keys.
    [[nodiscard]] bool is_rest_reserved() const;
    // kNeverUs unless it keeps such keys, and memory is short.
    [[nodiscard]] std::int64_t next_withdrawal_us() const;
    // Removes expired keys that Site::may_withdraw(), until about `end_us`.
    void withdraw_expired_keys(const SiteLinks& links, std::int64_t end_us);

  private:
    [[nodiscard]] std::uint64_t estimate_key_bytes();
    [[nodiscard]] std::uint64_t growing_bytes() const;

    const Dependencies& deps_;
    LocalSite& site_;
    SharedData& data_;
    GrowthForecast growth_;
    std::uint64_t unevictable_bytes_ = 0;
    std::uint64_t sample_cursor_ = 0;
    std::uint64_t withdrawal_cursor_ = 0;
    std::int64_t next_withdrawal_us_ = 0;
    bool keeps_expired_ = false;
};

}  // namespace keel::sites
