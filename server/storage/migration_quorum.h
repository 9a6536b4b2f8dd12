// SPDX-License-Identifier: BSD-3-Clause
//
// What MIGRATE needs to know about this server's voters. server/replication implements it.
#pragma once

#include <cstdint>

namespace keel {

class MigrationQuorum {
  public:
    [[nodiscard]] virtual bool has_voters() const = 0;
    // Asks the replicas to acknowledge all writes so far, and returns the offset of the last one. Only between commands.
    virtual std::uint64_t request_acks() = 0;
    // Also true if there are no voters.
    [[nodiscard]] virtual bool majority_has(std::uint64_t offset) const = 0;

  protected:
    ~MigrationQuorum() = default;
};

}  // namespace keel
