// SPDX-License-Identifier: BSD-3-Clause
//
// The vectors in keys and queries, in their own element types, and the exact distances between them.
#pragma once

#include <vector>

#include "datatypes/search/parsing/definition.h"

namespace keel::search {

struct VectorView {
    const char* data;
    ElementType type;
    std::uint32_t dimension;

    [[nodiscard]] bool is_finite() const;
    [[nodiscard]] double length() const;
    [[nodiscard]] std::vector<float> scaled(double factor) const;
};

// The nearest value of a floating-point type. NaN if an integer type cannot hold the value.
[[nodiscard]] double round_to(ElementType type, double value);

// The squared Euclidean distance, 1 - dot product, or 1 - cosine. It has single precision, except for FLOAT64.
class ExactDistance {
  public:
    ExactDistance(VectorView query, Metric metric);

    [[nodiscard]] double to(VectorView other) const;

  private:
    std::vector<double> query_;
    double length_;
    Metric metric_;
    ElementType precision_;
};

}  // namespace keel::search
