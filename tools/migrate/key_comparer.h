// SPDX-License-Identifier: BSD-3-Clause
//
// Compares keys of the source and the target. Equal DUMP payloads prove equal values. Other payloads may only differ in
// their encoding, so those values are read and compared logically (value_digest.h).
//
// Invariant: only reads are sent to either side.
#pragma once

#include "tools/migrate/key_walk.h"

namespace keel::migrate {

inline constexpr Bytes kAbsentOnTarget = "the target lacks it";  // a Comparison::reason

struct Comparison {
    enum class Verdict {
        equal,
        partly_equal,  // the payloads differ, and no difference was found in the part that can be read
        different,
    };

    std::string key;
    Verdict verdict = Verdict::equal;
    std::string reason{};             // of a difference
    std::int64_t expires_at = -1;     // on the source, as in PEXPIRETIME
    std::uint64_t source_digest = 0;  // changes if the source's key changes
};

class KeyComparer {
  public:
    KeyComparer(Deployment& source, Deployment& target) : source_(source), target_(target) {}

    // Returns the keys that are not equal.
    [[nodiscard]] Result<std::vector<Comparison>> compare(std::int64_t database, KeySpan keys);

  private:
    // A key whose payloads differ.
    struct Candidate {
        Comparison comparison;
        bool may_have_field_ttls;
        std::string type{};
    };

    [[nodiscard]] Result<std::size_t> compare_batch(KeySpan keys, std::vector<Comparison>& unequal);
    [[nodiscard]] Status compare_types(std::vector<Candidate>& candidates);
    [[nodiscard]] Status compare_values(std::vector<Candidate>& candidates);
    [[nodiscard]] Status compare_field_ttls(Comparison& comparison);

    Deployment& source_;
    Deployment& target_;
    BatchSizer sizer_;
};

}  // namespace keel::migrate
