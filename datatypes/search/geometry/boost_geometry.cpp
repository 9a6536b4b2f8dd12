// SPDX-License-Identifier: BSD-3-Clause
//
// All uses of Boost.Geometry. To limit the compile time, every relation is relate() with a DE-9IM mask, and one R-tree
// serves both coordinate systems.
//
// Polygons with n edges can have n^2 crossings, and Boost's algorithms cannot be paused. So our point type counts how often
// they read it, and throws at a limit. Unlike a time limit, that gives the same result on a replica.
//
// Invariant: no exception and no failed assertion of an algorithm leaves this file.
#define BOOST_GEOMETRY_NO_ROBUSTNESS  // no rounding to integers; the default of later releases
#define BOOST_GEOMETRY_ENABLE_ASSERT_HANDLER
#define BOOST_ALLOW_DEPRECATED_HEADERS  // Boost 1.81 includes one itself

#include <boost/geometry/algorithms/correct.hpp>
#include <boost/geometry/algorithms/envelope.hpp>
#include <boost/geometry/algorithms/is_valid.hpp>
#include <boost/geometry/algorithms/relate.hpp>
#include <boost/geometry/geometries/polygon.hpp>
#include <boost/geometry/geometries/register/box.hpp>
#include <boost/geometry/geometries/register/point.hpp>
#include <boost/geometry/index/rtree.hpp>
#include <boost/geometry/strategies/index/cartesian.hpp>
#include <cmath>
#include <stdexcept>

#include "datatypes/encodings/counting_allocator.h"
#include "datatypes/search/geometry/box_tree.h"
#include "protocol/base/check.h"

namespace bg = boost::geometry;

void bg::assertion_failed(const char* expression, const char* /*function*/, const char* /*file*/, long /*line*/) {
    throw std::logic_error{expression};
}

void bg::assertion_failed_msg(const char* /*expression*/, const char* message, const char* function, const char* file,
                              long line) {
    assertion_failed(message, function, file, line);
}

namespace keel::search {
namespace {

constexpr std::int64_t kMaxCoordinateReads = 1'000'000;
thread_local std::int64_t coordinate_reads = 0;

template <bool kIsSpherical>
struct MeteredPoint {
    Vertex vertex;

    [[nodiscard]] double x() const { return count_read(vertex.x); }
    [[nodiscard]] double y() const { return count_read(vertex.y); }
    void set_x(double value) { vertex.x = value; }
    void set_y(double value) { vertex.y = value; }

    static double count_read(double value) {
        if (++coordinate_reads > kMaxCoordinateReads)
            throw std::length_error{"too many edges cross or are close to each other. Simplify the polygon"};
        return value;
    }
};

using FlatPoint = MeteredPoint<false>;
using SphericalPoint = MeteredPoint<true>;
using BoxCorner = bg::model::point<float, 2, bg::cs::cartesian>;

}  // namespace
}  // namespace keel::search

BOOST_GEOMETRY_REGISTER_POINT_2D_GET_SET(keel::search::FlatPoint, double, cs::cartesian, x, y, set_x, set_y)
BOOST_GEOMETRY_REGISTER_POINT_2D_GET_SET(keel::search::SphericalPoint, double, cs::spherical_equatorial<degree>, x, y,
                                         set_x, set_y)
BOOST_GEOMETRY_REGISTER_BOX_2D_4VALUES(keel::search::BoundingBox, keel::search::BoxCorner, min_x, min_y, max_x, max_y)

namespace keel::search {
namespace {

template <typename Work>
auto run_metered(Work work) -> decltype(work()) {
    coordinate_reads = 0;
    try {
        return work();
    } catch (const std::exception& failure) {
        return Error{std::string{failure.what()}};
    }
}

template <typename Polygon>
auto& ring_at(Polygon& polygon, std::size_t index) {
    return index == 0 ? polygon.outer() : polygon.inners()[index - 1];
}

template <typename Point>
bg::model::polygon<Point> to_polygon(const Shape& shape) {
    bg::model::polygon<Point> polygon;
    polygon.inners().resize(shape.rings.size() - 1);
    for (std::size_t i = 0; i < shape.rings.size(); ++i) {
        ring_at(polygon, i).reserve(shape.rings[i].size());
        for (const Vertex vertex : shape.rings[i]) ring_at(polygon, i).push_back({vertex});
    }
    return polygon;
}

// With a margin for rounding errors. It also gives a point an area, by which the R-tree chooses its node.
BoundingBox box_around(Vertex min, Vertex max, bool is_spherical) {
    const auto above = [](double value) { return static_cast<float>(value + std::abs(value) * 2e-7 + 1e-9); };
    BoundingBox box{-above(-min.x), -above(-min.y), above(max.x), above(max.y)};
    if (is_spherical && (box.min_x <= -180 || box.max_x >= 180 || box.min_y <= -90 || box.max_y >= 90)) {
        box.min_x = -180;
        box.max_x = 180;
    }
    return box;
}

template <typename Point>
Status complete_polygon(Shape& shape) {
    auto polygon = to_polygon<Point>(shape);
    bg::correct(polygon);
    if (!bg::is_valid(polygon))
        return Error{"the polygon has no area, intersects itself, or has a spike or a misplaced hole"};
    for (std::size_t i = 0; i < shape.rings.size(); ++i) {
        shape.rings[i] = std::vector<Vertex>(ring_at(polygon, i).size());
        std::ranges::transform(ring_at(polygon, i), shape.rings[i].begin(), &Point::vertex);
    }
    const auto box = bg::return_envelope<bg::model::box<Point>>(polygon.outer());
    shape.box = box_around(box.min_corner().vertex, box.max_corner().vertex, shape.is_spherical);
    return {};
}

// `b` is a point only if `a` is.
template <typename Point>
bool relate_shapes(const Shape& a, const Shape& b, const bg::de9im::mask& mask) {
    if (!a.is_point()) return bg::relate(to_polygon<Point>(a), to_polygon<Point>(b), mask);
    const Point point{a.rings[0][0]};
    return b.is_point() ? bg::relate(point, Point{b.rings[0][0]}, mask) : bg::relate(point, to_polygon<Point>(b), mask);
}

}  // namespace

Status complete_shape(Shape& shape) {
    if (shape.is_point()) {
        shape.box = box_around(shape.rings[0][0], shape.rings[0][0], shape.is_spherical);
        return {};
    }
    return run_metered([&] {
        return shape.is_spherical ? complete_polygon<SphericalPoint>(shape) : complete_polygon<FlatPoint>(shape);
    });
}

Result<bool> has_relation(const Shape& a, Relation relation, const Shape& b) {
    if (relation == Relation::contains) return has_relation(b, Relation::within, a);
    if (b.is_point() && !a.is_point())
        return relation == Relation::within ? Result<bool>{false} : has_relation(b, relation, a);
    return run_metered([&]() -> Result<bool> {
        const bg::de9im::mask mask{relation == Relation::within ? "T*F**F***" : "FF*FF****"};  // or disjoint
        const bool fits =
            a.is_spherical ? relate_shapes<SphericalPoint>(a, b, mask) : relate_shapes<FlatPoint>(a, b, mask);
        return fits != (relation == Relation::intersects);
    });
}

// ---- BoxTree

struct BoxTree::Tree {
    // The default equality has a tolerance, so it could remove a neighbor.
    struct IsSame {
        bool operator()(const BoundingBox& a, const BoundingBox& b) const { return a == b; }
    };
    using Allocator = CountingAllocator<BoundingBox>;

    std::size_t bytes = 0;
    bg::index::rtree<BoundingBox, bg::index::quadratic<16>, bg::index::indexable<BoundingBox>, IsSame, Allocator> boxes{
        {}, {}, {}, Allocator{&bytes}};
};

BoxTree::BoxTree() : tree_(std::make_unique<Tree>()) {}
BoxTree::~BoxTree() = default;

BoxTree::Cursor BoxTree::find_intersecting(const BoundingBox& box) const {
    return [at = tree_->boxes.qbegin(bg::index::intersects(box)), end = tree_->boxes.qend()]() mutable {
        if (at == end) return std::optional<BoundingBox>{};
        const BoundingBox found = *at;
        ++at;
        return std::optional{found};
    };
}

// A leaf is as large as an inner node, and about two thirds full.
std::size_t BoxTree::memory() const { return tree_->bytes; }

void BoxTree::add(const BoundingBox& box) { tree_->boxes.insert(box); }

void BoxTree::remove(const BoundingBox& box) {
    KEEL_DCHECK(tree_->boxes.count(box) == 1);  // the invariant of ShapeIndex
    tree_->boxes.remove(box);
}

}  // namespace keel::search
