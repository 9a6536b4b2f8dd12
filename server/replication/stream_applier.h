// SPDX-License-Identifier: BSD-3-Clause
//
// Runs the commands of a primary's stream on this server's data. Clients that wait for keys, watch or cache them hear of
// it as of any other command.
#pragma once

#include "server/storage/log_applier.h"

namespace keel {

struct ReplicationDependencies;

class StreamApplier final : public CommandApplier {
  public:
    explicit StreamApplier(const ReplicationDependencies& deps);
    [[nodiscard]] Outcome apply(ArgumentList& words, std::span<const Request> batch) override;

  private:
    Status run(Call& call) override;

    const ReplicationDependencies& deps_;
};

}  // namespace keel
