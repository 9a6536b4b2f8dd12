// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/shared_memory.h"

#include <string>
#include <vector>

#include "conf/settings/memory.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/namespace.h"
#include "server/core/own_writes.h"
#include "server/core/scheduler.h"
#include "server/memory/limit.h"
#include "server/sites/site_links.h"

namespace keel::sites {

// From the next keys of a scan that never ends.
std::uint64_t SharedMemory::estimate_key_bytes() {
    constexpr std::uint64_t kSampledKeys = 256;
    const Database& db = deps_.keyspace.db(0);
    std::uint64_t keys = 0;
    std::uint64_t bytes = 0;
    while (keys < std::min<std::uint64_t>(kSampledKeys, db.size())) {
        sample_cursor_ = db.scan(KeyScope::stored, sample_cursor_, [&](const Entry& entry) {
            ++keys;
            if (deps_.keyspace.shared.has_prefix(entry.key())) bytes += charge_of(entry);
        });
        if (sample_cursor_ == 0) break;
    }
    return keys == 0 ? 0 : bytes / keys * db.size();
}

void SharedMemory::sample(std::int64_t now_us, std::uint64_t kept_bytes) {
    constexpr std::uint64_t kSmoothing = 4;
    if (deps_.settings.memory.max_bytes == 0) {
        unevictable_bytes_ = 0;
        growth_ = {};
        return;
    }
    const std::uint64_t used = deps_.memory_limit.evictor().used_bytes();
    const std::uint64_t sampled = std::min(estimate_key_bytes() + kept_bytes, used);
    unevictable_bytes_ = ((kSmoothing - 1) * unevictable_bytes_ + sampled) / kSmoothing;
    growth_.sample(now_us, growing_bytes());
}

std::uint64_t SharedMemory::growing_bytes() const {
    const Evictor& evictor = deps_.memory_limit.evictor();
    return evictor.may_evict() || deps_.keyspace.cold_store != nullptr ? unevictable_bytes_ : evictor.used_bytes();
}

std::optional<std::int64_t> SharedMemory::seconds_until_full() const {
    const std::uint64_t max_bytes = deps_.settings.memory.max_bytes;
    if (max_bytes == 0) return std::nullopt;
    return is_full() ? 1 : growth_.seconds_to_grow_by(max_bytes - std::min(max_bytes, growing_bytes()));
}

bool SharedMemory::is_full() const {
    constexpr std::int64_t kMinExceededMs = 100;  // a full cache exceeds the limit until the end of each iteration
    const MemoryLimit& limit = deps_.memory_limit;
    const Evictor& evictor = limit.evictor();
    return limit.current_exceeded_ms() >= kMinExceededMs && !limit.is_evicting() && evictor.over_limit() &&
           !evictor.waits_for_background() && !evictor.waits_for_tier() && deps_.own_writes.allows(OwnWrite::eviction);
}

bool SharedMemory::may_run_short() const {
    const std::uint64_t max_bytes = deps_.settings.memory.max_bytes;
    return max_bytes != 0 && deps_.memory_limit.evictor().used_bytes() > max_bytes / 4;
}

bool SharedMemory::is_rest_reserved() const {
    const std::uint64_t max_bytes = deps_.settings.memory.max_bytes;
    return keeps_expired_ && max_bytes != 0 && growing_bytes() > max_bytes - max_bytes / 16;
}

std::int64_t SharedMemory::next_withdrawal_us() const {
    if (!keeps_expired_) return kNeverUs;
    const std::uint64_t max_bytes = deps_.settings.memory.max_bytes;
    const bool is_short = max_bytes != 0 && deps_.memory_limit.evictor().used_bytes() > max_bytes / 4 * 3;
    return is_short && deps_.own_writes.allows(OwnWrite::shared_expiry) ? next_withdrawal_us_ : kNeverUs;
}

// The index of expiry times begins with keys that must stay, so this scans the database.
void SharedMemory::withdraw_expired_keys(const SiteLinks& links, std::int64_t end_us) {
    constexpr std::int64_t kIdleFactor = 10;  // a scan that finds nothing takes this share of the time
    constexpr std::int64_t kMinIdleUs = 1000;
    const std::int64_t began_us = deps_.clock.steady_us();
    const UnixMs now_ms = site_.now_ms();
    const auto reach = [&links](const Member& member) { return links.reach_of(member); };
    std::vector<std::string> keys;
    bool has_removed = false;
    do {
        keys.clear();
        withdrawal_cursor_ = deps_.keyspace.db(0).scan(KeyScope::stored, withdrawal_cursor_, [&](const Entry& entry) {
            if (entry.due(now_ms) && deps_.keyspace.shared.has_prefix(entry.key()) &&
                site_->may_withdraw(entry.key(), entry.deadline(), reach))
                keys.emplace_back(entry.key());
        });
        for (const std::string& key : keys) {
            if (!data_.prepare(key)) continue;
            site_->record_withdrawal(key, now_ms);
            ++deps_.keyspace.counters.expired_actively;
            data_.erase(key, true);
            has_removed = true;
        }
    } while (withdrawal_cursor_ != 0 && deps_.clock.steady_us() < end_us);
    site_->commit();
    const std::int64_t now_us = deps_.clock.steady_us();
    next_withdrawal_us_ = has_removed ? now_us : now_us + std::max(kIdleFactor * (now_us - began_us), kMinIdleUs);
}

}  // namespace keel::sites
