// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/projection.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>

#include "datatypes/command/context.h"

namespace keel::vector_set {

namespace {

constexpr std::size_t kMaxMatrixCells = std::size_t{1} << 24;
constexpr ErrorText kMatrixTooLarge{"ERR REDUCE is limited to 16777216 input dimensions times reduced dimensions"};

// Each row is summed in order, so that the result is the same everywhere. Several rows at once hide the latency of that.
template <std::size_t kRows>
void multiply_rows(const char* rows, std::span<const float> input, float* out) {
    std::array<float, kRows> sums{};
    for (std::size_t column = 0; column < input.size(); ++column) {
        for (std::size_t row = 0; row < kRows; ++row)
            sums[row] += load<float>(rows + row * input.size_bytes() + column * sizeof(float)) * input[column];
    }
    std::ranges::copy(sums, out);
}

}  // namespace

Result<Projection> Projection::create(const Context& cx, std::uint32_t input_dimension, std::uint32_t dimension) {
    const std::size_t cells = std::size_t{input_dimension} * dimension;
    if (cells > kMaxMatrixCells && !cx.caller->is_obeyed) return kMatrixTooLarge;
    KEEL_TRY(ZeroedBuffer matrix, ZeroedBuffer::create(cx, cells * sizeof(float)));
    const auto magnitude = static_cast<float>(1 / std::sqrt(static_cast<double>(input_dimension)));
    const std::array<float, 2> by_parity{magnitude, -magnitude};
    char* cell = matrix.data();
    for (std::uint32_t row = 0; row < dimension; ++row) {
        for (std::uint32_t column = 0; column < input_dimension; ++column, cell += sizeof(float))
            store(cell, by_parity[static_cast<unsigned>(std::popcount(row & column)) % 2]);
    }
    return Projection{input_dimension, std::move(matrix)};
}

std::vector<float> Projection::apply(std::span<const float> input) const {
    constexpr std::size_t kRowsAtOnce = 8;
    KEEL_CHECK(input.size() == input_dimension);
    std::vector<float> out(matrix.size() / input.size_bytes());
    std::size_t row = 0;
    for (; row + kRowsAtOnce <= out.size(); row += kRowsAtOnce)
        multiply_rows<kRowsAtOnce>(matrix.data() + row * input.size_bytes(), input, &out[row]);
    for (; row < out.size(); ++row) multiply_rows<1>(matrix.data() + row * input.size_bytes(), input, &out[row]);
    return out;
}

}  // namespace keel::vector_set
