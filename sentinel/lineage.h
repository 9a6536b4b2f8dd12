// SPDX-License-Identifier: BSD-3-Clause
//
// The replication ids that a group's primaries have reported, oldest first. Ids are random, so a server that reports one
// of them has this group's data. The converse does not hold: a member has only unknown ids after it restarts with an empty
// volume or, if it is Redis, from an AOF.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "sentinel/server_report.h"

namespace keel::sentinel {

class Lineage {
  public:
    Lineage() = default;
    explicit Lineage(std::deque<std::string> ids) : ids_(std::move(ids)) {}

    // Adds the primary's ids. Returns whether one was new.
    bool record(const ServerReport& primary);

    // Also true while no id is known, which makes Sentinel behave like Redis.
    [[nodiscard]] bool includes(const ServerReport& report) const { return ids_.empty() || generation(report) >= 0; }
    // The index of the server's newest known id, or -1. A later generation has newer data, whatever the offsets.
    [[nodiscard]] std::int64_t generation(const ServerReport& report) const;
    [[nodiscard]] std::int64_t latest_generation() const { return static_cast<std::int64_t>(ids_.size()) - 1; }
    // The server's offset, without the writes that it accepted as a primary outside the group.
    [[nodiscard]] std::uint64_t shared_offset(const ServerReport& report) const;
    // Whether the voters have elected this server in place of `primary`, whose report may be old.
    [[nodiscard]] bool is_elected_successor(const ServerReport& report, const ServerReport& primary) const;
    [[nodiscard]] const std::deque<std::string>& ids() const { return ids_; }

  private:
    [[nodiscard]] std::int64_t index_of(const std::string& id) const;

    std::deque<std::string> ids_;
};

}  // namespace keel::sentinel
