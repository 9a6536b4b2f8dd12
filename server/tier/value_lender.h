// SPDX-License-Identifier: BSD-3-Clause
//
// Runs a command's handler with the values that it needs in their ordinary form.
//
// A write promotes a value: it stays hot. A read borrows it: afterwards the entry points to its blob or record again, so
// the read costs no disk write and no memory, and a scan displaces nothing. A read promotes only if there is free memory,
// or if the key was read a short while ago. A large collection is promoted whenever other values can make room for it.
//
// Invariants:
//   1. If a value cannot be loaded, the handler does not run.
//   2. A read evicts no key. What it promotes above maxmemory counts for the pool, and the tier cools as much in exchange.
#pragma once

#include <functional>
#include <vector>

#include "datatypes/command/context.h"
#include "server/core/cold_keys.h"
#include "server/tier/large_loads.h"
#include "server/tier/pressure.h"
#include "server/tier/shared.h"

namespace keel::tier {

class ValueLender {
  public:
    ValueLender(Shared& shared, LargeLoads& large_loads, std::function<Pressure()> pressure)
        : shared_(shared), large_loads_(large_loads), pressure_(std::move(pressure)) {}

    Status run(Context& cx, const Call& call);
    [[nodiscard]] std::uint64_t loaded_bytes() const { return loaded_bytes_; }
    // Invariant 2: by what cooling has freed since `before`.
    void repay_read_excess(const Pressure& before);

  private:
    struct Loan {
        Key key;
        cold::Ref value;
    };
    struct Loaded {
        std::vector<Loan> loans;
        std::uint64_t bytes = 0;
        std::uint64_t promoted_bytes = 0;  // by reading
        std::uint64_t from_disk = 0;
        std::uint64_t decompressed = 0;
    };
    Status load(Context& cx, const Key& key, Entry& entry, Use use, Loaded& loaded);
    [[nodiscard]] bool should_promote(std::uint64_t hash, std::size_t bytes, const Loaded& loaded,
                                      bool is_large_collection, bool fills_namespace);
    [[nodiscard]] Pressure pressure_with(std::uint64_t promoted_bytes) const;
    void add_read_excess(std::uint64_t promoted_bytes);
    [[nodiscard]] bool was_read_recently(std::uint64_t hash);

    Shared& shared_;
    LargeLoads& large_loads_;
    std::function<Pressure()> pressure_;
    ColdKeys cold_keys_;
    std::uint64_t loaded_bytes_ = 0;
    std::vector<std::uint16_t> recent_reads_;  // direct-mapped fingerprints
};

}  // namespace keel::tier
