// SPDX-License-Identifier: BSD-3-Clause
//
// SHARDLINK, the internal command that frames a coordinator's requests. shard_sessions.h implements it.
#pragma once

#include <memory>

#include "datatypes/command/context.h"

namespace keel {

class FanoutService;
class ShardSessions;

class ShardLinkCommands {
  public:
    // Null outside cluster mode.
    explicit ShardLinkCommands(const std::unique_ptr<FanoutService>& service) : service_(service) {}
    static std::span<const CommandSpec> rows();

  private:
    template <Status (ShardSessions::*kHandler)(Context&)>
    Status run(Context& cx);

    const std::unique_ptr<FanoutService>& service_;
};

}  // namespace keel
