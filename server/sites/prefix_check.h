// SPDX-License-Identifier: BSD-3-Clause
//
// Whether this site can begin to share a prefix. It must have no local key with it, because the other sites would lack that.
#pragma once

#include <cstdint>
#include <string>

#include "server/sites/dependencies.h"

namespace keel::sites {

class PrefixCheck {
  public:
    PrefixCheck(const Dependencies& deps, Bytes prefix) : deps_(deps), prefix_(prefix) {}

    // Takes at least one step. Returns true at the end. An error is the objection, and names no key.
    Result<bool> run_until(std::int64_t end_us);

  private:
    const Dependencies& deps_;
    std::string prefix_;
    std::uint64_t cursor_ = 0;
};

}  // namespace keel::sites
