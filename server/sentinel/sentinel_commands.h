// SPDX-License-Identifier: BSD-3-Clause
//
// SENTINEL, and what PUBLISH and ROLE mean to a Sentinel.
#pragma once

#include <span>

#include "datatypes/command/context.h"

namespace keel {

struct SentinelDependencies;
class SentinelNode;
namespace sentinel {
class Group;
struct GroupSetup;
}  // namespace sentinel

class SentinelCommands {
  public:
    explicit SentinelCommands(const SentinelDependencies& deps) : deps_(deps) {}
    static std::span<const CommandSpec> rows();

    Status publish(Context& cx);
    Status role(Context& cx);

    // Queries
    Status primaries(Context& cx);
    Status primary(Context& cx);
    Status replicas(Context& cx);
    Status sentinels(Context& cx);
    Status address(Context& cx);
    Status is_down(Context& cx);
    Status check_quorum(Context& cx);
    Status info_cache(Context& cx);
    Status my_id(Context& cx);
    Status pending_scripts(Context& cx);

    // Actions
    Status fail_over(Context& cx);
    Status monitor(Context& cx);
    Status remove(Context& cx);
    Status forget(Context& cx);
    Status reset(Context& cx);
    Status flush_config(Context& cx);
    Status simulate_failure(Context& cx);

    // Settings: sentinel_setting_commands.cpp
    Status set(Context& cx);
    Status config(Context& cx);
    Status debug(Context& cx);

  private:
    [[nodiscard]] SentinelNode& node() const;
    [[nodiscard]] Result<sentinel::Group*> group(Context& cx) const;
    Status config_set(Context& cx);
    void config_get(Context& cx);
    // Replies OK when the state is saved.
    void answer_saved(Context& cx);

    const SentinelDependencies& deps_;
};

}  // namespace keel
