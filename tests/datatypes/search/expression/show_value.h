// SPDX-License-Identifier: BSD-3-Clause
//
// Values as text, for comparisons in tests.
#pragma once

#include "datatypes/search/expression/value.h"

namespace keel::search::expression {

inline std::string show_value(const Value& value) {
    if (!value.exists()) return value.is_missing() ? "missing" : "null";
    if (value.is_number()) return number_text(value.number());
    if (value.is_string()) return std::string{value.string()};
    std::string out = "[";
    for (Bytes separator; const Value& item : value.items())
        out.append(std::exchange(separator, " ")).append(show_value(item));
    return out + "]";
}

}  // namespace keel::search::expression
