// SPDX-License-Identifier: BSD-3-Clause
//
// Estimates the keys and the memory of each key prefix of a database, for MEMORY PREFIXES and the dashboard.
//
// Keys are drawn uniformly from all keys of the database, until kMaxPrefixSamples are drawn or kPrefixBudgetUs is
// spent. A database that fits in the sample is drawn without replacement, so the report is exact if time allows. A key
// that is expired, hidden by a slot migration or rejected by the filter counts as a draw that belongs to no prefix.
//
// Invariants:
//   1. Nothing changes: no access time, no hit counter, and no expired key is removed.
//   2. The work for one key is bounded. Only kMaxPrefixBytes of its name are searched, and its value is sampled. A name
//      above kMaxFilteredNameBytes is not counted if the filter or the slot check would have to read it.
//   3. No name of a key without the separator is reported.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"

namespace keel {

class Keyspace;

inline constexpr std::size_t kMaxPrefixSamples = 4096;
inline constexpr std::int64_t kPrefixBudgetUs = 1000;
inline constexpr std::size_t kMaxPrefixBytes = 128;
inline constexpr std::size_t kMaxFilteredNameBytes = 4096;

struct PrefixQuery {
    int db = 0;
    Bytes separator = ":";                    // not empty
    std::size_t count = 20;                   // the maximum number of prefixes to report
    std::function<bool(Bytes key)> filter{};  // empty: all keys
};

// Margins are half-widths of 95 % confidence intervals, and 0 in an exact report.
struct PrefixEstimate {
    std::string prefix;  // up to and including the first separator; empty for the keys without one
    std::uint64_t keys = 0;
    std::uint64_t bytes = 0;
    double no_ttl_share = 0;   // of the keys, from 0 to 1
    double keys_margin = 0;    // relative to `keys`
    double bytes_margin = 0;   // relative to `bytes`. It cannot account for rare large keys that were not drawn
    double no_ttl_margin = 0;  // absolute
};

struct PrefixReport {
    bool is_exact = false;
    std::size_t sampled_keys = 0;          // draws that were counted
    std::vector<PrefixEstimate> prefixes;  // in descending order of bytes
};

[[nodiscard]] PrefixReport estimate_prefixes(const Keyspace& keyspace, const PrefixQuery& query, Random& random,
                                             const Clock& clock);

}  // namespace keel
