// SPDX-License-Identifier: BSD-3-Clause
//
// Parses well-known text, in any case.
//
//     shape = "POINT" "(" x y ")" | "POLYGON" "(" ring {"," ring} ")"
//     ring  = "(" x y {"," x y} ")"
#include <fmt/core.h>

#include <cmath>

#include "datatypes/search/geometry/shape.h"
#include "protocol/base/number.h"

namespace keel::search {
namespace {

constexpr std::size_t kMaxWktBytes = 128 * kMaxShapeVertices;
// The area of a box then fits a float.
constexpr double kMaxFlatCoordinate = 1e18;

// Boost 1.81 gives wrong relations and envelopes for some of these rings.
bool reaches_pole(const std::vector<Vertex>& ring) {
    double winding = 0;
    double previous = ring.back().x;
    for (const Vertex vertex : ring) {
        const double turn = std::remainder(vertex.x - std::exchange(previous, vertex.x), 360);
        if (std::abs(vertex.y) == 90 || std::abs(turn) == 180) return true;
        winding += turn;
    }
    return std::abs(winding) > 180;
}

class WktParser {
  public:
    WktParser(Bytes text, bool is_spherical) : text_(text), shape_{.is_spherical = is_spherical} {}

    Result<Shape> parse() {
        const Bytes type = read_token();
        const bool is_point = equal_nocase(type, "POINT");
        if (!is_point && !equal_nocase(type, "POLYGON")) return Error{"expected a WKT POINT or POLYGON"};
        if (!accept('(')) return syntax_error();
        KEEL_TRY(is_point ? read_vertex(shape_.rings.emplace_back()) : read_rings());
        if (!accept(')')) return syntax_error();
        skip_blanks();
        if (offset_ != text_.size()) return syntax_error();
        KEEL_TRY(complete_shape(shape_));
        return std::move(shape_);
    }

  private:
    Status read_rings() {
        do {
            if (!accept('(')) return syntax_error();
            std::vector<Vertex>& ring = shape_.rings.emplace_back();
            do {
                KEEL_TRY(read_vertex(ring));
            } while (accept(','));
            if (!accept(')')) return syntax_error();
            if (ring.size() < 3) return Error{"a ring needs at least three vertices"};
            if (shape_.is_spherical && reaches_pole(ring)) return Error{"a polygon cannot touch or enclose a pole"};
        } while (accept(','));
        return {};
    }

    Status read_vertex(std::vector<Vertex>& ring) {
        if (++vertex_count_ > kMaxShapeVertices)
            return Error{fmt::format("the polygon has more than {} vertices. Simplify it", kMaxShapeVertices)};
        KEEL_TRY(const double x, read_coordinate(shape_.is_spherical ? 180 : kMaxFlatCoordinate));
        KEEL_TRY(const double y, read_coordinate(shape_.is_spherical ? 90 : kMaxFlatCoordinate));
        ring.push_back({x, y});
        return {};
    }

    Result<double> read_coordinate(double max) {
        const std::optional<double> number = parse_double(read_token());
        if (!number) return syntax_error();
        if (std::abs(*number) <= max) return *number;
        return Error{fmt::format("the {} coordinate {} is not between {} and {}",
                                 shape_.is_spherical ? "SPHERICAL" : "FLAT", *number, -max, max)};
    }

    void skip_blanks() { offset_ = std::min(text_.find_first_not_of(" \t\r\n", offset_), text_.size()); }

    bool accept(char symbol) {
        skip_blanks();
        if (!text_.substr(offset_).starts_with(symbol)) return false;
        ++offset_;
        return true;
    }

    Bytes read_token() {
        skip_blanks();
        const Bytes token = text_.substr(offset_, text_.find_first_of(" \t\r\n(),", offset_) - offset_);
        offset_ += token.size();
        return token;
    }

    Error syntax_error() const { return Error{fmt::format("WKT syntax error at offset {}", offset_)}; }

    Bytes text_;
    Shape shape_;
    std::size_t offset_ = 0;
    std::size_t vertex_count_ = 0;
};

}  // namespace

Result<Shape> parse_shape(Bytes wkt, bool is_spherical) {
    if (wkt.size() > kMaxWktBytes) return Error{fmt::format("the WKT is longer than {} bytes", kMaxWktBytes)};
    return WktParser{wkt, is_spherical}.parse();
}

}  // namespace keel::search
