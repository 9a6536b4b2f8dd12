// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/lineage.h"

#include <algorithm>

#include "replication/history.h"

namespace keel::sentinel {

bool Lineage::record(const ServerReport& primary) {
    constexpr std::size_t kMaxIds = 64;
    bool has_changed = false;
    for (const std::string& id : {primary.replid2, primary.replid}) {
        const bool is_unset = id.find_first_not_of('0') == std::string::npos;
        if (is_unset || !repl::is_id(id) || index_of(id) >= 0) continue;
        ids_.push_back(id);
        if (ids_.size() > kMaxIds) ids_.pop_front();
        has_changed = true;
    }
    return has_changed;
}

std::int64_t Lineage::index_of(const std::string& id) const {
    const auto found = std::find(ids_.begin(), ids_.end(), id);
    return found == ids_.end() ? -1 : found - ids_.begin();
}

std::int64_t Lineage::generation(const ServerReport& report) const {
    for (const std::string& id : report.replids) {
        if (const std::int64_t index = index_of(id); index >= 0) return index;
    }
    return -1;
}

bool Lineage::is_elected_successor(const ServerReport& report, const ServerReport& primary) const {
    if (!report.has_majority || !primary.has_voters || generation(report) != latest_generation()) return false;
    return report.voter_epoch > primary.voter_epoch ||
           (report.voter_epoch == primary.voter_epoch && !primary.is_primary);
}

std::uint64_t Lineage::shared_offset(const ServerReport& report) const {
    if (!report.is_primary || index_of(report.replid) >= 0) return report.offset;
    // INFO has the offset of the latest change of id only.
    return ids_.empty() || index_of(report.replid2) >= 0 ? std::min(report.offset, report.replid2_offset) : 0;
}

}  // namespace keel::sentinel
