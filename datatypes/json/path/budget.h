// SPDX-License-Identifier: BSD-3-Clause
//
// The limits of a path, and the count of the work of one command. Visiting a node is one step.
//
// The limits on work and matches grow with the document, so that a query that takes linear time runs on a document of
// any size. The document is measured only when an evaluation exceeds the base limits.
//
// A client's evaluation also fails if its matches or copies do not fit in `memory-limit`.
//
// Invariant: a cost in steps depends on the path and on JSON values, never on time or on how a document is stored.
#pragma once

#include <algorithm>
#include <map>

#include "datatypes/command/request_budget.h"
#include "datatypes/json/path/path.h"
#include "datatypes/json/path/regex.h"
#include "datatypes/keyspace/pool_room.h"

namespace keel::json::jsonpath {

inline constexpr std::size_t kMaxPathBytes = 64 * 1024;
inline constexpr std::size_t kMaxNesting = 64;
inline constexpr std::size_t kMaxPrimaryNesting = 256;  // protects the stack
inline constexpr std::size_t kBaseSteps = 2'000'000;
inline constexpr std::size_t kStepsPerWeight = 32;
// In a command with several keys. The first covers what does not depend on the document.
inline constexpr std::size_t kStepsPerKey = 20'000;
inline constexpr std::size_t kMaxCreditsPerKey = 8;
inline constexpr std::size_t kLocationBytesPerWeight = 32;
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

    // For a command with several keys: the next evaluation is on this document. It raises the limit on steps if it
    // needs to, at most kMaxCreditsPerKey times per key. `key` must outlive the budget.
    void continue_on(Bytes key, Node root) {
        key_ = key;
        root_ = root;
        root_weight_ = 0;
        has_credited_root_ = false;
    }

    [[nodiscard]] bool spend(std::size_t steps) {
        steps_ += steps;
        return error_ == nullptr && (steps_ <= max_steps_ || raise_max_steps());
    }
    [[nodiscard]] bool spend_on_text(Bytes text) { return spend(1 + text.size() / kBytesPerStep); }
    // For Node::at() and Node::find().
    [[nodiscard]] bool spend_on_lookup(Node container, Bytes name = {}) {
        return spend(std::min(container.size() / kChildrenPerStep, kMaxLookupSteps)) && spend_on_text(name);
    }
    [[nodiscard]] bool allow_matches(std::size_t count) {
        return count <= kBaseMatches || check(count - kBaseMatches, 1, kTooManyMatches);
    }
    [[nodiscard]] bool allow_locations(std::size_t bytes) {
        constexpr std::size_t kBaseBytes = RequestBudget::kBaseBytes;
        return bytes <= kBaseBytes || check(bytes - kBaseBytes, kLocationBytesPerWeight, kTooManyMatches);
    }

    // The command is going to allocate `bytes` for what has been found so far.
    [[nodiscard]] bool allow_memory(std::size_t bytes) {
        return bytes <= PoolRoom::kMinRequestBytes || check_memory(bytes);
    }
    void ignore_free_memory() { ignores_free_memory_ = true; }

    void fail(const ErrorText& error) {
        if (error_ == nullptr) error_ = &error;
    }
    Status status() const { return error_ == nullptr ? Status{} : Status{*error_}; }
    [[nodiscard]] bool is_limited() const { return limits_ == Limits::client; }
    // Here, so that a command pays for compiling a pattern once, and not for each key.
    [[nodiscard]] RegexCache& regexes() { return regexes_; }

  private:
    static constexpr std::uint32_t kChildrenPerStep = 16;
    static constexpr std::uint32_t kMaxLookupSteps = 16;

    bool check(std::size_t excess, std::size_t allowed_per_weight, const ErrorText& error);
    bool check_memory(std::size_t bytes);
    bool raise_max_steps();
    std::size_t root_weight();

    Node root_;
    std::optional<Bytes> key_;  // of `root_`, in a command with several keys
    Limits limits_;
    std::size_t steps_ = 0;
    std::size_t max_steps_ = kBaseSteps;
    std::size_t root_weight_ = 0;  // 0 until it is needed
    bool has_credited_root_ = false;
    bool ignores_free_memory_ = false;
    std::map<Bytes, std::size_t> credits_by_key_;
    RegexCache regexes_;
    const ErrorText* error_ = nullptr;
};

}  // namespace keel::json::jsonpath
