// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/heard_sentinels.h"

#include <algorithm>

#include "sentinel/hello.h"
#include "sentinel/instance.h"

namespace keel {

void HeardSentinels::note(Bytes message, const std::string& here, const std::string& announced, std::int64_t now_us,
                          std::int64_t max_lag_us) {
    constexpr std::size_t kMaxIds = 100;
    constexpr std::int64_t kMaxBurstUs = 500'000;  // messages that have waited are read together
    const auto hello = sentinel::Hello::parse(message);
    if (!hello) return;
    const std::string primary = sentinel::with_port(hello->primary);
    if (primary != here && primary != announced) {
        heard_.erase(hello->id);
        return;
    }
    // A Sentinel that loses its file returns with a new id, so old ids accumulate.
    if (heard_.size() >= kMaxIds && !heard_.contains(hello->id))
        heard_.erase(std::min_element(heard_.begin(), heard_.end(), [](const auto& a, const auto& b) {
            return a.second.received_us < b.second.received_us;
        }));
    Heard& heard = heard_.try_emplace(hello->id, Heard{now_us, now_us}).first->second;
    const std::int64_t silence_us = now_us - heard.received_us;
    const bool was_in_doubt = heard.received_us != heard.confirmed_us;
    if (was_in_doubt && silence_us < kMaxBurstUs) return;
    heard.received_us = now_us;
    if (silence_us <= max_lag_us) heard.confirmed_us = now_us;
}

std::size_t HeardSentinels::count(std::int64_t since_us) const {
    return static_cast<std::size_t>(std::count_if(
        heard_.begin(), heard_.end(), [since_us](const auto& one) { return one.second.confirmed_us >= since_us; }));
}

}  // namespace keel
