// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/shape_index.h"

#include "protocol/base/size_class.h"

namespace keel::search {

namespace {

constexpr std::size_t kMaxUnusedPerDocument = 16;

std::size_t stored_shape_bytes(const Shape& shape) {
    constexpr std::size_t kReferenceCountBytes = 16;
    constexpr std::size_t kTreeElementBytes = 32;
    std::size_t bytes =
        kTreeElementBytes + allocation_size(kReferenceCountBytes + sizeof(Shape)) + vector_allocation_size(shape.rings);
    for (const std::vector<Vertex>& ring : shape.rings) bytes += vector_allocation_size(ring);
    return bytes;
}

}  // namespace

bool ShapeIndex::has_box(const BoundingBox& box) const {
    const auto at = by_box_.lower_bound({box, 0});
    return at != by_box_.end() && at->first == box;
}

void ShapeIndex::replace(DocId doc, const FieldValues& values) {
    if (const Cell old = std::exchange(column_.edit(doc), {values.shape, values.fingerprint()}); old.shape != nullptr) {
        by_box_.erase({old.shape->box, doc});
        if (!has_box(old.shape->box)) unused_.insert(old.shape->box);
        shape_bytes_ -= stored_shape_bytes(*old.shape);
    }
    if (values.shape != nullptr) add(doc, *values.shape);
    while (unused_.size() > kMaxUnusedPerDocument * by_box_.size()) remove_unused_box();
}

void ShapeIndex::add(DocId doc, const Shape& shape) {
    if (!has_box(shape.box) && unused_.erase(shape.box) == 0) {
        if (!unused_.empty()) remove_unused_box();
        tree_.add(shape.box);
    }
    by_box_.emplace(shape.box, doc);
    shape_bytes_ += stored_shape_bytes(shape);
}

void ShapeIndex::remove_unused_box() {
    const auto last = std::prev(unused_.end());
    tree_.remove(*last);
    unused_.erase(last);
}

Steps ShapeIndex::test_candidates(Relation relation, const Shape& shape, absl::FunctionRef<void(DocId)> visit,
                                  Status& status) const {
    constexpr std::size_t kVertexCost = 256;
    StepMeter meter;
    const BoxTree::Cursor next = tree_.find_intersecting(shape.box);
    for (std::optional<BoundingBox> box = next(); box; box = next()) {
        for (auto at = by_box_.lower_bound({*box, 0}); at != by_box_.end() && at->first == *box; ++at) {
            const Shape& stored = *column_[at->second].shape;
            const Result<bool> is_match = has_relation(stored, relation, shape);
            if (!is_match) {
                status = Error{std::string{"Cannot compare the GEOSHAPE values: "}.append(is_match.error().text())};
                co_return;
            }
            if (*is_match) visit(at->second);
            if (meter.add(kVertexCost * (stored.vertex_count() + shape.vertex_count()))) co_await kEndOfStep;
        }
        if (meter.add(0)) co_await kEndOfStep;  // the box may be unused
    }
}

Steps ShapeIndex::find(const ShapeClause& clause, absl::FunctionRef<void(DocId)> visit, Status& status) const {
    if (clause.relation != Relation::disjoint) {
        KEEL_AWAIT(test_candidates(clause.relation, clause.shape, visit, status));
        co_return;
    }
    DocSet intersecting;
    const auto add = [&intersecting](DocId doc) { intersecting.set(doc, true); };
    KEEL_AWAIT(test_candidates(Relation::intersects, clause.shape, add, status));
    StepMeter meter;
    for (auto at = by_box_.begin(); status && at != by_box_.end(); ++at) {
        if (!intersecting.has(at->second)) visit(at->second);
        if (meter.add(0)) co_await kEndOfStep;
    }
}

}  // namespace keel::search
