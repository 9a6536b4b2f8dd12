// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/prefix_report.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <span>
#include <unordered_map>
#include <utility>

#include "datatypes/keyspace/key_memory.h"

namespace keel {

namespace {

constexpr double kZScore95 = 1.96;
constexpr std::size_t kPrefixBatchKeys = 8;  // prefetched together, between two readings of the clock

// Draws keys uniformly: without replacement from a small database, with replacement from a large one.
class KeySampler {
  public:
    KeySampler(const Database& db, Random& random) : db_(db), random_(random) {
        if (!is_small()) return;
        remaining_.reserve(db.size());
        db.each(KeyScope::stored, [this](const Entry& entry) { remaining_.push_back(&entry); });
    }

    // Empty when the sample is complete.
    std::span<const Entry* const> next_batch() {
        const std::size_t count = std::min(batch_.size(), std::min(db_.size(), kMaxPrefixSamples) - drawn_);
        for (std::size_t i = 0; i < count; ++i) {
            batch_[i] = is_small() ? take_remaining() : db_.random(KeyScope::stored, random_);
            EntryTraits::prefetch(batch_[i]);
        }
        drawn_ += count;
        return {batch_.data(), count};
    }

    [[nodiscard]] std::size_t drawn() const { return drawn_; }
    [[nodiscard]] bool is_exact() const { return is_small() && remaining_.empty(); }
    // The finite population correction of the variance.
    [[nodiscard]] double variance_factor() const {
        if (is_exact()) return 0;
        return is_small() ? static_cast<double>(remaining_.size()) / static_cast<double>(db_.size() - 1) : 1;
    }

  private:
    [[nodiscard]] bool is_small() const { return db_.size() <= kMaxPrefixSamples; }

    const Entry* take_remaining() {
        const Entry* entry = std::exchange(remaining_[random_.below(remaining_.size())], remaining_.back());
        remaining_.pop_back();
        return entry;
    }

    const Database& db_;
    Random& random_;
    std::vector<const Entry*> remaining_;
    std::array<const Entry*, kPrefixBatchKeys> batch_{};
    std::size_t drawn_ = 0;
};

// The longest interval is not counted, so that one preemption of the process does not spoil the sample.
class SamplingBudget {
  public:
    explicit SamplingBudget(const Clock& clock) : clock_(clock), start_us_(clock.steady_us()), last_us_(start_us_) {}

    bool is_spent() {
        const std::int64_t now_us = clock_.steady_us();
        longest_us_ = std::max(longest_us_, now_us - std::exchange(last_us_, now_us));
        return now_us - start_us_ - longest_us_ >= kPrefixBudgetUs;
    }

  private:
    const Clock& clock_;
    std::int64_t start_us_;
    std::int64_t last_us_;
    std::int64_t longest_us_ = 0;
};

struct PrefixSums {
    double keys = 0;
    double keys_without_ttl = 0;
    double bytes = 0;
    double squared_bytes = 0;

    void add(const Database& db, const Entry& entry) {
        const auto key_bytes = static_cast<double>(key_memory_bytes(db, entry));
        keys += 1;
        keys_without_ttl += entry.has_deadline() ? 0 : 1;
        bytes += key_bytes;
        squared_bytes += key_bytes * key_bytes;
    }
};

bool is_counted_in_report(const Keyspace& keyspace, const PrefixQuery& query, const Entry& entry) {
    if (keyspace.db(query.db).due(entry)) return false;
    if (!query.filter && keyspace.hidden_slots() == nullptr) return true;
    const Bytes key = entry.key();
    return key.size() <= kMaxFilteredNameBytes && !keyspace.is_hidden(key) && (!query.filter || query.filter(key));
}

Bytes prefix_of_key(Bytes key, Bytes separator) {
    const std::size_t position = key.substr(0, kMaxPrefixBytes).find(separator);
    return key.substr(0, position == Bytes::npos ? 0 : position + separator.size());
}

// The distance from `share` to the farther end of its Wilson score interval, which also holds for a few hits.
double wilson_margin(double share, double draws, double variance_factor) {
    const double spread = kZScore95 * kZScore95 * variance_factor / draws;
    const double center = (share + spread / 2) / (1 + spread);
    const double radius = std::sqrt(spread * share * (1 - share) + spread * spread / 4) / (1 + spread);
    return std::abs(center - share) + radius;
}

PrefixEstimate extrapolate_prefix(Bytes prefix, const PrefixSums& sums, const KeySampler& sampler,
                                  std::size_t db_size) {
    const auto draws = static_cast<double>(sampler.drawn());
    const double scale = static_cast<double>(db_size) / draws;
    const double factor = sampler.variance_factor();
    const double share = sums.keys / draws;
    const double keys_margin = wilson_margin(share, draws, factor) / share;
    // Bytes are keys times their mean size. The two errors are uncorrelated.
    const double mean = sums.bytes / sums.keys;
    const double variance = std::max(sums.squared_bytes - sums.bytes * mean, 0.0) / std::max(sums.keys - 1, 1.0);
    const double mean_margin = kZScore95 * std::sqrt(variance * factor / sums.keys) / mean;
    const double no_ttl_share = sums.keys_without_ttl / sums.keys;
    return {.prefix = std::string{prefix},
            .keys = static_cast<std::uint64_t>(std::llround(sums.keys * scale)),
            .bytes = static_cast<std::uint64_t>(std::llround(sums.bytes * scale)),
            .no_ttl_share = no_ttl_share,
            .keys_margin = keys_margin,
            .bytes_margin = std::hypot(keys_margin, mean_margin),
            .no_ttl_margin = wilson_margin(no_ttl_share, sums.keys, factor)};
}

}  // namespace

PrefixReport estimate_prefixes(const Keyspace& keyspace, const PrefixQuery& query, Random& random, const Clock& clock) {
    const Database& db = keyspace.db(query.db);
    SamplingBudget budget{clock};
    KeySampler sampler{db, random};
    PrefixReport report;
    std::unordered_map<Bytes, PrefixSums> sums;  // the prefixes point into the entries
    for (auto batch = sampler.next_batch(); !batch.empty(); batch = sampler.next_batch()) {
        for (const Entry* entry : batch) {
            if (!is_counted_in_report(keyspace, query, *entry)) continue;
            sums[prefix_of_key(entry->key(), query.separator)].add(db, *entry);
            ++report.sampled_keys;
        }
        if (budget.is_spent()) break;
    }
    report.is_exact = sampler.is_exact();

    using Group = std::pair<Bytes, PrefixSums>;
    std::vector<Group> largest(std::min(query.count, sums.size()));
    std::partial_sort_copy(sums.begin(), sums.end(), largest.begin(), largest.end(), [](const auto& a, const auto& b) {
        return a.second.bytes != b.second.bytes ? a.second.bytes > b.second.bytes : a.first < b.first;
    });
    for (const auto& [prefix, group] : largest)
        report.prefixes.push_back(extrapolate_prefix(prefix, group, sampler, db.size()));
    return report;
}

}  // namespace keel
