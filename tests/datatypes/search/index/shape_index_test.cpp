// SPDX-License-Identifier: BSD-3-Clause
//
// The model is planar. The gnomonic projection maps its lines to great circles, so it also predicts the sphere.
#include "datatypes/search/index/shape_index.h"

#include <complex>
#include <numbers>

#include "tests/datatypes/search/search_runner.h"
#include "tests/support/seed.h"

namespace keel::test {
namespace {

using search::Relation;
using PlanePoint = std::complex<double>;
using Outline = std::vector<PlanePoint>;  // a point, or a closed ring

bool is_left_of(PlanePoint p, PlanePoint from, PlanePoint to) { return ((p - from) * std::conj(to - from)).imag() > 0; }

std::size_t count_crossings(const Outline& a, const Outline& b) {
    std::size_t count = 0;
    for (std::size_t i = 1; i < a.size(); ++i) {
        for (std::size_t j = 1; j < b.size(); ++j) {
            count += is_left_of(a[i - 1], b[j - 1], b[j]) != is_left_of(a[i], b[j - 1], b[j]) &&
                     is_left_of(b[j - 1], a[i - 1], a[i]) != is_left_of(b[j], a[i - 1], a[i]);
        }
    }
    return count;
}

// For outlines that do not touch.
bool model_relation(const Outline& a, Relation relation, const Outline& b) {
    if (relation == Relation::within)
        return count_crossings(a, b) == 0 && count_crossings({a[0], {99, 99}}, b) % 2 == 1;
    if (relation == Relation::contains) return model_relation(b, Relation::within, a);
    const bool meets =
        count_crossings(a, b) != 0 || model_relation(a, Relation::within, b) || model_relation(b, Relation::within, a);
    return meets == (relation == Relation::intersects);
}

Outline random_outline(Random& random) {
    const auto fraction = [&random] { return static_cast<double>(random.next()) * 0x1p-64; };
    const PlanePoint center{fraction() - 0.5, fraction() - 0.5};
    if (random.below(3) == 0) return {center};
    const auto corners = static_cast<int>(4 + random.below(5));
    const double radius = 0.01 + fraction() * fraction();
    Outline ring;
    while (std::ssize(ring) < corners) {
        const double turns = (static_cast<double>(ring.size()) + 0.9 * fraction()) / corners;
        ring.push_back(center + std::polar(radius * (0.3 + fraction()), 2 * std::numbers::pi * turns));
    }
    ring.push_back(ring.front());
    if (random.below(2) == 0) std::ranges::reverse(ring);
    return ring;
}

// From the plane that touches the sphere at `center`.
PlanePoint to_sphere(PlanePoint p, PlanePoint center) {
    constexpr double kDegree = std::numbers::pi / 180;
    const PlanePoint tilted = PlanePoint{1, p.imag()} * std::polar(1.0, center.imag() * kDegree);
    const PlanePoint turned = PlanePoint{tilted.real(), p.real()} * std::polar(1.0, center.real() * kDegree);
    return PlanePoint{std::arg(turned), std::atan2(tilted.imag(), std::abs(turned))} / kDegree;
}

std::string to_wkt(const Outline& outline, std::optional<PlanePoint> center = {}, double scale = 1) {
    std::string list;
    for (PlanePoint p : outline) {
        if (center) p = to_sphere(p * scale, *center);
        list += fmt::format("{}{} {}", list.empty() ? "" : ",", p.real(), p.imag());
    }
    return outline.size() == 1 ? "POINT(" + list + ")" : "POLYGON((" + list + "))";
}

TEST_CASE("search shapes: queries equal a brute-force model") {
    using Center = std::optional<PlanePoint>;
    const Center center = GENERATE(Center{}, Center({13, 52}), Center({180, 0}), Center({20, 90}), Center({0, -90}));
    const double scale = GENERATE(1.0, 1e-3);
    Random random{test_seed()};
    SearchRunner keel;
    keel.run({"FT.CREATE", "i", "SCHEMA", "s", "GEOSHAPE", center ? "SPHERICAL" : "FLAT"});
    const auto has_pole = [&](const Outline& outline) {
        if (!center || center->imag() == 0) return false;
        const PlanePoint pole{0, 1 / std::tan(center->imag() * std::numbers::pi / 180) / scale};
        return model_relation({pole}, Relation::within, outline);
    };
    std::map<std::string, Outline> model;
    for (std::size_t round = 0; round < 160; ++round) {
        const std::string key = std::to_string(random.below(50));
        const bool is_copy = round % 5 == 4 && !model.empty();
        model[key] = is_copy ? model.begin()->second : random_outline(random);
        const std::string stored = to_wkt(model[key], center, scale);
        keel.run({"HSET", key, "s", stored});
        CAPTURE(test_seed(), center.value_or(0), scale, stored);
        if (has_pole(model[key])) model.erase(key);
        REQUIRE(keel.index()->contents().size() == model.size());
        if (round % 6 == 0 && model.erase(key) != 0) keel.run({"DEL", key});
        if (round % 7 != 0) continue;

        const Outline outline = random_outline(random);
        if (has_pole(outline)) continue;
        const std::string query = fmt::format("@s:[{} $s]", search::kRelationNames[round % 4]);
        const std::string wkt = to_wkt(outline, center, scale);
        Strings expected;
        for (const auto& [name, one] : model) {
            if (model_relation(one, static_cast<Relation>(round % 4), outline)) expected.push_back(name);
        }
        CAPTURE(query, wkt);
        Strings found = found_keys(keel, {query, "PARAMS", "2", "s", wkt, "LIMIT", "0", "99", "NOCONTENT"});
        std::ranges::sort(found);
        REQUIRE(found == expected);
    }
    const search::ShapeIndex& shapes = *keel.index()->contents().field(0).shapes;
    CHECK(shapes.memory() > shapes.column_bytes());
    for (const auto& one : model) keel.run({"DEL", one.first});
    CHECK(shapes.memory() - shapes.column_bytes() <= 512);  // the empty tree keeps its root
}

TEST_CASE("search shapes: boundaries and holes") {
    const bool is_spherical = GENERATE(false, true);
    constexpr Bytes kFrame = "polygon ((0 0, 0 9, 9 9, 9 0), (3 3, 3 6, 6 6, 6 3, 3 3))";
    constexpr Bytes kCases[][3] = {
        {"POINT(1 1)", "WI", kFrame},
        {"POINT(0 4)", "I", kFrame},
        {"POINT(9 9)", "I", kFrame},
        {"POINT(4 4)", "D", kFrame},
        {"POINT(4 4)", "WCI", "POINT(4 4)"},
        {kFrame, "WCI", kFrame},
        {"POLYGON((0 0,0 2,2 0,0 0))", "WI", kFrame},
        {"POLYGON((0 1,0 2,-2 0,0 1))", "I", kFrame},
        {"POLYGON((4 4,4 5,5 4,4 4))", "D", kFrame},
        {"POLYGON((2 2,2 7,7 7,7 2,2 2))", "I", kFrame},
    };
    for (const auto& [a, expected, b] : kCases) {
        std::string initials;
        for (int i = 0; i < 4; ++i) {
            if (*has_relation(*search::parse_shape(a, is_spherical), static_cast<Relation>(i),
                              *search::parse_shape(b, is_spherical)))
                initials += search::kRelationNames[i].front();
        }
        CAPTURE(is_spherical, a);
        CHECK(initials == expected);
    }
}

TEST_CASE("search shapes: invalid text and invalid polygons are refused") {
    const Bytes wkt =
        GENERATE("", "POINT", "POINT(1)", "POINT(1 2 3)", "POINT(1 2) x", "POINT(nan 1)", "POINT(1e300 1)",
                 "LINESTRING(0 0,1 1)", "POLYGON(())", "POLYGON((1 1))", "POLYGON((1 1,1 1,1 1,1 1))",
                 "POLYGON((0 0,2 2,2 0,0 3,0 0))", "POLYGON((0 0,0 1,1 0,0 0),(5 5,5 6,6 5,5 5))");
    CAPTURE(wkt);
    CHECK(!search::parse_shape(wkt, false));
    CHECK(!search::parse_shape(wkt, true));
}

TEST_CASE("search shapes: vertices and crossings are limited") {
    const auto comb = [](std::size_t vertices, PlanePoint rotation) {
        Outline ring{PlanePoint{1, -2} * rotation, PlanePoint{-1, -2} * rotation};
        for (std::size_t i = 2; i < vertices; ++i)
            ring.push_back(
                PlanePoint{2 * static_cast<double>(i) / static_cast<double>(vertices) - 1, i % 2 == 0 ? 1.0 : -1.0} *
                rotation);
        return search::parse_shape(to_wkt(ring), false);
    };
    CHECK(comb(search::kMaxShapeVertices + 1, 1).error().text().starts_with("the polygon has more than"));
    CHECK(comb(search::kMaxShapeVertices, {1, 1}).error().text().starts_with("too many edges"));
    CHECK(comb(100, {1, 1}).has_value());
}

}  // namespace
}  // namespace keel::test
