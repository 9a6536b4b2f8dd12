// SPDX-License-Identifier: BSD-3-Clause
//
// BoxTree: an R-tree of distinct bounding boxes.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "datatypes/search/geometry/shape.h"

namespace keel::search {

class BoxTree {
  public:
    // Each call returns another box, or none at the end. Valid until the tree changes.
    using Cursor = std::function<std::optional<BoundingBox>()>;

    BoxTree();
    ~BoxTree();

    [[nodiscard]] Cursor find_intersecting(const BoundingBox& box) const;
    [[nodiscard]] std::size_t memory() const;

    void add(const BoundingBox& box);
    void remove(const BoundingBox& box);

  private:
    struct Tree;
    std::unique_ptr<Tree> tree_;
};

}  // namespace keel::search
