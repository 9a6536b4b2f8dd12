// SPDX-License-Identifier: BSD-3-Clause
//
// A seeded 64-bit digest of a value, for comparing a primary with its replicas (VERIFY).
//
// Invariants:
//   1. It depends on neither the encoding, the iteration order, the process nor the clock.
//   2. It covers only state that replication keeps equal. For streams that excludes delivery times and counts, the
//      activity times of consumers, and IDMP records.
//   3. Servers of different releases compare digests, so a change needs a new repl::verify::kCapability.
//
// Not here: DEBUG DIGEST, which uses the scheme of Redis (server/debug/digest.h).
#pragma once

#include <cstdint>

#include "datatypes/core/type.h"

namespace keel {

// Hashes a sequence. The order and the boundaries of its items matter.
class HashChain {
  public:
    explicit HashChain(std::uint64_t seed) : state_(seed) {}

    HashChain& add(Bytes bytes);
    HashChain& add(std::uint64_t number);
    HashChain& add(std::int64_t number) { return add(static_cast<std::uint64_t>(number)); }
    [[nodiscard]] std::uint64_t value() const { return state_; }

  private:
    std::uint64_t state_;
};

// Adds bytes of any length to `chain`, in steps.
Steps digest_long_string(Bytes text, HashChain& chain);

// Adds the type and the content to `chain`. The value and the chain must stay in place until the steps have ended.
Steps digest_value(const ValueRef& value, HashChain& chain);

}  // namespace keel
