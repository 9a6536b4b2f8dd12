// SPDX-License-Identifier: BSD-3-Clause
//
// ShapeIndex: a GEOSHAPE field. An R-tree finds the candidates by their bounding boxes, and a column has the exact shapes.
//
// A removal from the tree searches all nodes that cover the box, which are most of them if the shapes overlap. So a box
// stays in the tree after its last document is gone. After a mass deletion, the index is then rebuilt without that work.
//
// Invariants:
//   1. The tree holds each box of `by_box_` and of `unused_` once, however many documents have it.
//   2. A new box replaces an unused one, and there are at most 16 unused boxes for each document.
#pragma once

#include <absl/container/btree_set.h>

#include "datatypes/core/steps.h"
#include "datatypes/search/geometry/box_tree.h"
#include "datatypes/search/index/column.h"
#include "datatypes/search/index/schema.h"

namespace keel::search {

class ShapeIndex {
  public:
    [[nodiscard]] bool holds(DocId doc, const FieldValues& values) const {
        return column_.get(doc).fingerprint == values.fingerprint();
    }
    [[nodiscard]] std::size_t column_bytes() const { return column_.memory(); }
    [[nodiscard]] std::size_t memory() const {
        return column_.memory() + tree_.memory() + shape_bytes_ + unused_.size() * kUnusedBoxBytes;
    }
    // Visits each match once. It ends early with an error in `status`.
    Steps find(const ShapeClause& clause, absl::FunctionRef<void(DocId)> visit, Status& status) const;

    void replace(DocId doc, const FieldValues& values);

  private:
    struct Cell {
        std::shared_ptr<const Shape> shape;
        std::uint64_t fingerprint = 0;  // of its text
    };

    static constexpr std::size_t kUnusedBoxBytes = 24;

    [[nodiscard]] bool has_box(const BoundingBox& box) const;
    void add(DocId doc, const Shape& shape);
    void remove_unused_box();
    Steps test_candidates(Relation relation, const Shape& shape, absl::FunctionRef<void(DocId)> visit,
                          Status& status) const;

    PagedColumn<Cell> column_;
    BoxTree tree_;
    absl::btree_set<std::pair<BoundingBox, DocId>> by_box_;
    absl::btree_set<BoundingBox> unused_;
    std::size_t shape_bytes_ = 0;  // with `by_box_`
};

}  // namespace keel::search
