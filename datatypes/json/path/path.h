// SPDX-License-Identifier: BSD-3-Clause
//
// The path argument of a JSON command: JSONPath, a legacy path or a projection (docs/reference/jsonpath.md).
//
//     KEEL_TRY(const Path path, Path::parse(text, Limits::client));
//     Matches matches;
//     KEEL_TRY(path.select(root, matches));
//     for (const Match& match : matches) use(match.node, matches.location(match));
//
// Invariants:
//   1. A path that selects nodes under Limits::client selects the same nodes under Limits::primary.
//   2. A simple path, which has up to kMaxSimpleSteps indexes and names without escapes, allocates no memory.
#pragma once

#include <absl/container/inlined_vector.h>

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "datatypes/json/node.h"
#include "protocol/base/result.h"

namespace keel::json {

namespace jsonpath {
class Budget;
struct Program;
}  // namespace jsonpath

// `primary` is for commands from the primary or the AOF. It lifts the limits and tolerates more syntax.
// `redis` and `valkey` do the same, and select what that server selects (docs/reference/compatibility.md).
enum class Limits : std::uint8_t { client, primary, redis, valkey };

inline constexpr std::size_t kMaxSimpleSteps = 16;

struct Match {
    Node node;
    std::size_t location_offset;
    std::size_t depth;  // 0 for the root, and if locations are omitted
};

// In the order of RFC 9535. A node can occur more than once, and together with its descendants.
class Matches {
  public:
    // Only writes need locations, whose memory grows with the depth of each match.
    enum class Locations : bool { omitted, kept };

    Matches() = default;
    explicit Matches(Locations locations) : locations_(locations) {}

    [[nodiscard]] bool empty() const { return matches_.empty(); }
    [[nodiscard]] std::size_t size() const { return matches_.size(); }
    [[nodiscard]] const Match* begin() const { return matches_.begin(); }
    [[nodiscard]] const Match* end() const { return matches_.end(); }
    const Match& operator[](std::size_t index) const { return matches_[index]; }
    [[nodiscard]] Location location(const Match& match) const {
        return {indexes_.data() + match.location_offset, match.depth};
    }

    [[nodiscard]] bool keeps_locations() const { return locations_ == Locations::kept; }
    [[nodiscard]] std::size_t location_bytes() const { return indexes_.size() * sizeof(std::uint32_t); }

    void add(Node node, Location location) {
        if (locations_ == Locations::omitted) location = {};
        matches_.push_back({node, indexes_.size(), location.size()});
        for (const std::uint32_t index : location) indexes_.push_back(index);
    }

  private:
    absl::InlinedVector<Match, 1> matches_;
    absl::InlinedVector<std::uint32_t, kMaxSimpleSteps> indexes_;
    Locations locations_ = Locations::kept;
};

class Path {
  public:
    // `text` must outlive the path.
    static Result<Path> parse(Bytes text, Limits limits);

    [[nodiscard]] Bytes text() const { return text_; }
    [[nodiscard]] bool is_legacy() const { return is_legacy_; }
    [[nodiscard]] bool is_root() const { return !program_ && step_count_ == 0; }
    // Whether each segment is one name or one index.
    [[nodiscard]] bool is_static() const;
    [[nodiscard]] bool has_filter() const;
    // Whether the path computes values, as `$.a + 1` does. Such a path is neither legacy nor static.
    [[nodiscard]] bool is_projection() const { return is_projection_; }
    // The name, if the last segment is one name and not a descendant segment.
    [[nodiscard]] std::optional<Bytes> last_name() const;

    // For the path of an index, whose result must not depend on the memory that happens to be free.
    void ignore_free_memory() { ignores_free_memory_ = true; }

    // Appends to `matches`. Fails if a limit is exceeded, and for a projection.
    // The evaluations of one command can share a budget. By default each has its own.
    Status select(Node root, Matches& matches, jsonpath::Budget* shared = nullptr) const {
        return select_prefix(root, 0, matches, shared);
    }
    // The same without the last segment. Requires !is_root().
    Status select_parents(Node root, Matches& matches, jsonpath::Budget* shared = nullptr) const {
        return select_prefix(root, 1, matches, shared);
    }
    // The computed values, as the text of a JSON array. Requires is_projection().
    [[nodiscard]] Result<std::string> project(Node root, jsonpath::Budget* shared = nullptr) const;

  private:
    // An index if name_size is 0.
    struct Step {
        std::int32_t index_or_offset;
        std::uint32_t name_size;
    };

    Path(Bytes text, Limits limits) : text_(text), limits_(limits) {}

    bool parse_simple();
    std::size_t parse_simple_name(std::size_t start);
    std::size_t parse_simple_bracket(std::size_t start);
    [[nodiscard]] Bytes name_of(Step step) const { return {text_.data() + step.index_or_offset, step.name_size}; }
    Status select_prefix(Node root, std::size_t omitted_segments, Matches& matches, jsonpath::Budget* shared) const;

    Bytes text_;
    std::shared_ptr<const jsonpath::Program> program_;  // null for a simple path
    std::array<Step, kMaxSimpleSteps> steps_{};
    std::uint8_t step_count_ = 0;
    Limits limits_;
    bool is_legacy_ = false;
    bool is_projection_ = false;
    bool ignores_free_memory_ = false;
};

}  // namespace keel::json
