// SPDX-License-Identifier: BSD-3-Clause
//
// Compares the settings of this primary with those of the other primaries, and checks slot migrations of every kind.
// The profiles arrive over the bus (cluster/profile_gossip.h), so a check needs no connection and no ACL permission.
//
// Invariant: a migration is refused if an essential setting differs, and logged if the target protects the keys less.
#pragma once

#include <cstdint>
#include <string>

#include "cluster/this_node.h"

namespace keel {

struct ClusterDependencies;

class ShardSettings {
  public:
    ShardSettings(const ClusterDependencies& deps, cluster::ThisNode& rules) : deps_(deps), rules_(rules) {}

    void tick(std::int64_t now_us);
    // The arguments are node ids. An unknown node passes.
    [[nodiscard]] Status check_export(Bytes target) { return check(rules_.nodes().self().id, target); }
    [[nodiscard]] Status check_import(Bytes source) { return check(source, rules_.nodes().self().id); }

  private:
    void publish_profile();
    Status check(Bytes source_id, Bytes target_id);
    void warn(std::string text);

    const ClusterDependencies& deps_;
    cluster::ThisNode& rules_;
    std::int64_t next_poll_us_ = 0;
    std::string last_warning_;
    std::int64_t last_warning_us_ = 0;
};

}  // namespace keel
