// SPDX-License-Identifier: BSD-3-Clause
//
// The limits of a path, and the count of the work on one document. Visiting a node is one step.
//
// The limits on work and matches grow with the document, so that a query that takes linear time runs on a document of
// any size. The document is measured only when an evaluation exceeds the base limits.
//
// Invariant: a cost depends on the path and on JSON values, never on time or on how a document is stored.
#pragma once

#include <algorithm>

#include "datatypes/json/path/path.h"

namespace keel::json::jsonpath {

inline constexpr std::size_t kMaxPathBytes = 64 * 1024;
inline constexpr std::size_t kMaxNesting = 64;
inline constexpr std::size_t kMaxPrimaryNesting = 256;  // protects the stack
inline constexpr std::size_t kBaseSteps = 2'000'000;
inline constexpr std::size_t kStepsPerWeight = 32;
inline constexpr std::size_t kBaseMatches = 100'000;
inline constexpr std::size_t kBytesPerStep = 16;

inline constexpr ErrorText kPathTooLong{"ERR JSONPath is too long"};
inline constexpr ErrorText kPathTooDeep{"ERR JSONPath is nested too deeply"};
inline constexpr ErrorText kTooMuchWork{"ERR JSONPath needs too many evaluation steps"};
inline constexpr ErrorText kTooManyMatches{"ERR JSONPath has too many matches"};
inline constexpr ErrorText kRegexTooLarge{"ERR JSONPath regular expression is too large"};

// One for each value in `node`, and one for each kBytesPerStep of a string or name.
[[nodiscard]] std::size_t weight_of(Node node);

// The first failure is kept. After it every spend() fails, which ends all loops of the evaluation.
class Budget {
  public:
    Budget(Node root, Limits limits) : root_(root), limits_(limits) {}

    [[nodiscard]] bool spend(std::size_t steps) {
        steps_ += steps;
        return error_ == nullptr && (steps_ <= kBaseSteps || check(steps_ - kBaseSteps, kStepsPerWeight, kTooMuchWork));
    }
    [[nodiscard]] bool spend_on_text(Bytes text) { return spend(1 + text.size() / kBytesPerStep); }
    // For Node::at() and Node::find().
    [[nodiscard]] bool spend_on_lookup(Node container, Bytes name = {}) {
        return spend(std::min(container.size() / kChildrenPerStep, kMaxLookupSteps)) && spend_on_text(name);
    }
    [[nodiscard]] bool allow_matches(std::size_t count) {
        return count <= kBaseMatches || check(count - kBaseMatches, 1, kTooManyMatches);
    }

    void fail(const ErrorText& error) {
        if (error_ == nullptr) error_ = &error;
    }
    Status status() const { return error_ == nullptr ? Status{} : Status{*error_}; }
    [[nodiscard]] bool is_limited() const { return limits_ == Limits::client; }

  private:
    static constexpr std::uint32_t kChildrenPerStep = 16;
    static constexpr std::uint32_t kMaxLookupSteps = 16;

    bool check(std::size_t excess, std::size_t allowed_per_weight, const ErrorText& error);

    Node root_;
    Limits limits_;
    std::size_t steps_ = 0;
    std::size_t root_weight_ = 0;  // 0 until it is needed
    const ErrorText* error_ = nullptr;
};

}  // namespace keel::json::jsonpath
