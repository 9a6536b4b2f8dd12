// SPDX-License-Identifier: BSD-3-Clause
//
// Gives MIGRATE the acknowledgements of this server's voters, at the highest consistency level that the group provides.
#pragma once

#include "server/storage/migration_quorum.h"

namespace keel {

struct ReplicationDependencies;

class VoterQuorum final : public MigrationQuorum {
  public:
    explicit VoterQuorum(const ReplicationDependencies& deps) : deps_(deps) {}

    [[nodiscard]] bool has_voters() const override;
    std::uint64_t request_acks() override;
    [[nodiscard]] bool majority_has(std::uint64_t offset) const override;

  private:
    const ReplicationDependencies& deps_;
};

}  // namespace keel
