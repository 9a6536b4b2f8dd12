// SPDX-License-Identifier: BSD-3-Clause
//
// Projection: the matrix with which REDUCE shortens vectors, as rows of floats. It is part of the value, because older
// versions of Redis chose it at random.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "datatypes/extension/zeroed_buffer.h"

namespace keel::vector_set {

struct Projection {
    std::uint32_t input_dimension = 0;  // 0: vectors are stored as they come
    ZeroedBuffer matrix{};

    // The first rows of a Hadamard matrix, as in Redis.
    [[nodiscard]] static Result<Projection> create(const Context& cx, std::uint32_t input_dimension,
                                                   std::uint32_t dimension);
    [[nodiscard]] std::vector<float> apply(std::span<const float> input) const;
};

}  // namespace keel::vector_set
