// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/key_batches.h"

#include "server/sites/shared_data.h"

namespace keel::sites {

Progress step_digest_scan(DigestScan& scan) {
    if (!scan.step()) return Progress::done;
    return scan.awaits_disk() ? Progress::waits : Progress::continues;
}

void BatchBuilder::add(Bytes key) {
    batch.keys.emplace_back(key);
    bytes += key.size();
}

// A batch costs one round trip, and all its keys are looked up in one step.
bool BatchBuilder::is_full() const {
    constexpr std::size_t kMaxKeys = 1024;
    constexpr std::size_t kMaxBytes = std::size_t{128} << 10;
    return batch.keys.size() >= kMaxKeys || bytes >= kMaxBytes;
}

bool BatchBuilder::scan(const Keyspace& keyspace) {
    batch.cursor = keyspace.db(0).scan(KeyScope::stored, batch.cursor, [&](const Entry& entry) {
        if (keyspace.shared.has_prefix(entry.key())) add(entry.key());
    });
    return batch.cursor != 0 && !is_full();
}

BatchDigester::BatchDigester(Keyspace& keyspace, const Site& site, const std::vector<std::string>& keys)
    : keys_(keys), result_{site.group().stable(), site.group().frontier()} {
    std::vector<const Entry*> entries;
    for (const std::string& key : keys) {
        const bool is_stable = site.history().is_stable(key);
        const bool is_new = by_key_.emplace(key, is_stable ? KeyDigests::kAbsent : KeyDigests::kUnstable).second;
        if (!is_new || !is_stable || !keyspace.shared.has_prefix(key)) continue;
        if (const Entry* const entry = stored_entry(keyspace, key)) entries.push_back(entry);
    }
    scan_.emplace(keyspace, kDigestSalt, static_cast<KeyDigestSink&>(*this), 0, entries);
}

void BatchDigester::add(const KeyDigest& key) { by_key_.find(key.name)->second = key.digest; }

Progress BatchDigester::step() {
    if (!scan_) return Progress::done;
    if (const Progress progress = step_digest_scan(*scan_); progress != Progress::done) return progress;
    scan_.reset();
    for (const std::string& key : keys_) result_.digests.push_back(by_key_.find(key)->second);
    return Progress::done;
}

}  // namespace keel::sites
