// SPDX-License-Identifier: BSD-3-Clause
//
// Strings read as numbers. No string counts as 0.
#pragma once

#include "datatypes/string/string_value.h"
#include "protocol/resp/errors.h"

namespace keel::string {

[[nodiscard]] inline Result<std::int64_t> integer_of(const Entry* entry) {
    if (entry == nullptr) return 0;
    if (entry->is_integer()) [[likely]]
        return entry->integer();
    if (const auto parsed = parse_integer(entry->value().text)) return *parsed;
    return errors::kNotInteger;
}

[[nodiscard]] inline Result<long double> float_of(const Entry* entry) {
    if (entry == nullptr) return 0.0L;
    IntegerText scratch;
    if (const auto parsed = parse_long_double(entry->text(scratch))) return *parsed;
    return errors::kNotFloat;
}

}  // namespace keel::string
