// SPDX-License-Identifier: BSD-3-Clause
//
// Chooses the values to cool. It walks the hash tables, and takes a value if it is among the least used of those that it
// has seen lately. The Evictor's way, the worst of one sample, does not work here: when nearly all keys are cold,
// collecting one sample takes longer than a slice.
#pragma once

#include <vector>

#include "datatypes/keyspace/namespace.h"
#include "server/tier/cooler.h"

namespace keel::tier {

// One pass over the keys of a namespace.
struct NamespacePass {
    std::uint64_t segment = 0;      // kNoSegment at the end
    std::uint64_t found_bytes = 0;  // of values that can be cooled, or are being cooled
    bool uses_candidates = false;   // the namespace's own table, instead of its database's
};

class VictimWalk {
  public:
    VictimWalk(Shared& shared, Cooler& cooler) : shared_(shared), cooler_(cooler) {}

    // Visits about 100 keys, and cools that share of the coolable ones, while `wants_more` returns true.
    void step(double share, absl::FunctionRef<bool()> wants_more);
    // Visits about 100 keys, cools the namespace's least used values among them, and returns their bytes.
    // `has_pending`: some values are being compressed or written.
    [[nodiscard]] std::int64_t cool_namespace(const Namespace& space, NamespacePass& pass, std::int64_t wanted_bytes,
                                              bool has_pending);
    // A whole pass has found next to nothing. Further steps only count, until they have found enough.
    [[nodiscard]] bool is_exhausted() const { return is_exhausted_; }
    // Forgets what the last passes have found.
    void restart();
    [[nodiscard]] std::uint64_t passes() const { return passes_; }

  private:
    struct Candidate {
        Entry* entry;
        std::size_t bytes;
    };
    [[nodiscard]] bool collect_candidates();
    void collect(const Database& db, Entry* entry);
    void end_pass(double share);
    [[nodiscard]] std::uint64_t score_of(const Entry& entry) const;
    void update_threshold(double share);
    [[nodiscard]] bool has_found_enough() const;

    Shared& shared_;
    Cooler& cooler_;
    int db_ = 0;
    std::uint64_t segment_ = 0;
    std::vector<Candidate> candidates_;  // those left of the current segment are dropped between steps
    std::vector<std::uint64_t> scores_;  // since the threshold was set
    std::uint64_t threshold_ = UINT64_MAX;
    std::uint64_t found_bytes_ = 0;  // in this pass
    std::uint64_t passes_ = 0;
    unsigned fruitless_passes_ = 0;
    bool is_whole_pass_ = true;
    bool is_exhausted_ = false;
};

}  // namespace keel::tier
