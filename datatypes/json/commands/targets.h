// SPDX-License-Identifier: BSD-3-Clause
//
// Targets: the matches that a write command modifies, in reverse document order. Descendants come before their
// ancestors and later siblings before earlier ones, so modifying a target leaves the remaining locations valid.
#pragma once

#include "datatypes/json/commands/common.h"

namespace keel::json {

struct Target {
    Location location;
    Node node;          // valid until the document changes
    std::size_t match;  // its index among all matches, which is its position in the reply
};

class Targets {
  public:
    using Filter = absl::FunctionRef<bool(Node)>;

    // `matches` must outlive this object. Repeated matches of a value become adjacent, in their original order.
    void assign(const Matches& matches, Filter filter);
    [[nodiscard]] bool has_repeats() const;
    void drop_repeats();
    // Whether a target is within another, or repeated.
    [[nodiscard]] bool has_nested() const;
    // Also drops targets within other targets, for writes that discard the old value.
    void keep_outermost();

    [[nodiscard]] bool empty() const { return targets_.empty(); }
    [[nodiscard]] std::size_t size() const { return targets_.size(); }
    [[nodiscard]] const Target* begin() const { return targets_.begin(); }
    [[nodiscard]] const Target* end() const { return targets_.end(); }

    // Of the innermost value that is or contains every target. Requires !empty().
    [[nodiscard]] Location common_location() const;

    // Fails if a value with `depth` nested containers does not fit at every target.
    Status check_depth(const Context& cx, std::size_t depth) const;

  private:
    absl::InlinedVector<Target, 1> targets_;
};

inline bool any_kind(Node) { return true; }

// Fails if the added bytes alone exceed maxmemory.
Status check_maxmemory(const Context& cx, std::size_t added_bytes);
// Also fails if the document would exceed its size limit.
Status check_growth(const Context& cx, Node root, std::size_t added_bytes, std::size_t removed_bytes = 0);

}  // namespace keel::json
