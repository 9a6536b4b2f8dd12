// SPDX-License-Identifier: BSD-3-Clause
//
// A FILTER expression, a newline, and attributes. The result must not depend on earlier elements, and the expression and
// its negation must not both match.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "datatypes/vector_set/filter.h"
#include "protocol/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using keel::vector_set::Filter;
    const keel::Bytes input{reinterpret_cast<const char*>(data), size};
    const std::string expression{input.substr(0, input.find('\n'))};
    const keel::Bytes attributes = input.substr(std::min(size, expression.size() + 1));
    const auto filter = Filter::parse(expression);
    if (!filter) return 0;
    const bool is_match = (*filter)->matches(attributes);
    static_cast<void>((*filter)->matches(attributes.substr(0, attributes.size() / 2)));
    KEEL_CHECK((*filter)->matches(attributes) == is_match);
    const auto negation = Filter::parse("not(" + expression + ")");
    KEEL_CHECK(!is_match || !negation || !(*negation)->matches(attributes));
    return 0;
}
