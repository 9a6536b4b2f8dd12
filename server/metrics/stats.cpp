// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/stats.h"

namespace keel {

void Stats::count_error(Bytes text) {
    constexpr std::size_t kMostCodes = 128;
    constexpr std::size_t kLongestCode = 30;
    ++error_replies;
    // A script may return any text as an error: one without a first word has no code, and counts as ERR, as in Redis.
    const std::size_t end =
        text.substr(0, kLongestCode + 1).find_first_of(" \r\n");  // the reply shows line ends as spaces
    // This error of search begins with the name of an index.
    const Bytes code = end == Bytes::npos || text.ends_with(": no such index") ? Bytes{"ERR"} : text.substr(0, end);
    if (const auto known = errors.find(code); known != errors.end())
        ++known->second;
    else if (errors.size() < kMostCodes)
        errors.emplace(code, 1);
}

void Stats::reset() {
    Stats fresh;
    fresh.dirty = dirty;
    fresh.peak_memory = peak_memory;
    fresh.peak_memory_ms = peak_memory_ms;
    *this = std::move(fresh);
}

}  // namespace keel
