// SPDX-License-Identifier: BSD-3-Clause
//
// The yardstick of `tools/bench vectors`: hnswlib in one process, with M 16 and a construction EF of 200.
//
//     hnswlib DIMENSION ELEMENTS QUERIES EF... < floats
//
// It prints the microseconds of an insertion. Then, for each EF, a line with those of a query and the ids of all results.
#include <hnswlib/hnswlib.h>

#include <cmath>
#include <cstdio>
#include <ctime>
#include <exception>
#include <numeric>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

using Vectors = std::vector<std::vector<float>>;

Vectors read_normalized(std::size_t count, std::size_t dimension) {
    Vectors vectors(count, std::vector<float>(dimension));
    for (std::vector<float>& values : vectors) {
        if (std::fread(values.data(), sizeof(float), dimension, stdin) != dimension)
            throw std::runtime_error{"the input is too short"};
        const float norm = std::sqrt(std::inner_product(values.begin(), values.end(), values.begin(), 0.0F));
        for (float& value : values) value /= norm;
    }
    return vectors;
}

template <typename Work>
double cpu_us_each(std::size_t count, Work work) {
    const std::clock_t started = std::clock();
    for (std::size_t i = 0; i < count; ++i) work(i);
    return 1e6 * static_cast<double>(std::clock() - started) / CLOCKS_PER_SEC / static_cast<double>(count);
}

void measure(const std::vector<std::string>& arguments) {
    constexpr std::size_t kResults = 10;
    const std::size_t dimension = std::stoul(arguments.at(0));
    const Vectors elements = read_normalized(std::stoul(arguments.at(1)), dimension);
    const Vectors queries = read_normalized(std::stoul(arguments.at(2)), dimension);
    hnswlib::InnerProductSpace space{dimension};
    hnswlib::HierarchicalNSW<float> index{&space, elements.size(), 16, 200};
    std::printf("%f\n", cpu_us_each(elements.size(), [&](std::size_t i) { index.addPoint(elements[i].data(), i); }));
    for (const std::string& width : std::span{arguments}.subspan(3)) {
        index.setEf(std::stoul(width));
        const auto search = [&](std::size_t i) {
            return index.searchKnn(queries[i % queries.size()].data(), kResults);
        };
        std::printf("%f", cpu_us_each(5 * queries.size(), search));
        for (std::size_t i = 0; i < queries.size(); ++i) {
            for (auto found = search(i); !found.empty(); found.pop()) std::printf(" %zu", found.top().second);
        }
        std::puts("");
    }
}

}  // namespace

int main(int count, char** arguments) {
    try {
        measure({arguments + 1, arguments + count});
    } catch (const std::exception& failure) {
        std::fprintf(stderr, "hnswlib: %s\n", failure.what());
        return 1;
    }
}
