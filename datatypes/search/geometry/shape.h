// SPDX-License-Identifier: BSD-3-Clause
//
// Shape: a point, or a polygon with holes, in a plane or on a sphere. On a sphere, x and y are longitude and latitude in
// degrees, and an edge is the shorter arc of a great circle.
//
// Invariant: a parsed polygon is valid by the OGC's rules. Its rings are closed, and only the outer one is clockwise.
// It does not reach a pole.
#pragma once

#include <compare>
#include <cstdint>
#include <vector>

#include "protocol/base/result.h"

namespace keel::search {

// Validating or comparing polygons cannot be split into steps.
inline constexpr std::size_t kMaxShapeVertices = 1024;

struct Vertex {
    double x = 0;
    double y = 0;
};

struct BoundingBox {
    float min_x = 0;
    float min_y = 0;
    float max_x = 0;
    float max_y = 0;

    auto operator<=>(const BoundingBox&) const = default;
};

struct Shape {
    std::vector<std::vector<Vertex>> rings{};  // the outer one comes first. A point is a ring of one vertex
    BoundingBox box{};                         // across the antimeridian or at a pole, it spans all longitudes
    bool is_spherical = false;

    [[nodiscard]] bool is_point() const { return rings.front().size() == 1; }
    [[nodiscard]] std::size_t vertex_count() const {
        std::size_t count = 0;
        for (const std::vector<Vertex>& ring : rings) count += ring.size();
        return count;
    }
};

enum class Relation : std::uint8_t { within, contains, intersects, disjoint };
inline constexpr Bytes kRelationNames[] = {"WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"};

// The condition `document RELATION shape`.
struct ShapeClause {
    Relation relation;
    Shape shape;
};

Result<Shape> parse_shape(Bytes wkt, bool is_spherical);
// The last step of parse_shape(): orients and validates the rings, and sets the box.
Status complete_shape(Shape& shape);

// Both have the same coordinate system. It fails if too many of their edges cross or are close.
Result<bool> has_relation(const Shape& a, Relation relation, const Shape& b);

}  // namespace keel::search
