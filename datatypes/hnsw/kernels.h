// SPDX-License-Identifier: BSD-3-Clause
//
// The inner loops of distances, for each instruction set. The operands need no alignment, and nothing is read past their
// end. The integer results of all variants are equal; float sums differ in rounding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace keel::hnsw {

struct Kernels {
    const char* name;
    float (*dot_float)(const char* a, const char* b, std::size_t bytes);
    // For values from -127 to 127.
    std::int32_t (*dot_int8)(const char* a, const char* b, std::size_t bytes);
    // `bytes` is a multiple of 8.
    std::int32_t (*differing_bits)(const char* a, const char* b, std::size_t bytes);
};

// Those that this processor can run: the scalar ones first, the fastest last.
[[nodiscard]] std::vector<const Kernels*> supported_kernels();

}  // namespace keel::hnsw
