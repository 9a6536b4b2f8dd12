// SPDX-License-Identifier: BSD-3-Clause
//
// Reads and writes several parts of a module value at once.
#pragma once

#include <type_traits>

#include "datatypes/extension/module_format.h"

namespace keel::timeseries {

inline constexpr ErrorText kCorruptSeries{"a time series is corrupt"};
// A part takes at least a byte for its kind and one for its value.
inline constexpr std::uint64_t kMinPartBytes = 2;

template <typename Field>
void save_field(ModuleSaver& out, const Field& field) {
    if constexpr (std::is_same_v<Field, double>)
        out.real(field);
    else if constexpr (std::is_convertible_v<Field, Bytes>)
        out.string(field);
    else
        out.number(static_cast<std::uint64_t>(field));
}

template <typename... Fields>
void save_fields(ModuleSaver& out, const Fields&... fields) {
    (save_field(out, fields), ...);
}

// Fails if a number does not fit its field. A signed field may become negative.
template <typename Field>
Status load_field(ModuleLoader& in, Field& field) {
    if constexpr (std::is_same_v<Field, double>) {
        KEEL_TRY(field, in.real());
    } else if constexpr (std::is_same_v<Field, std::string>) {
        KEEL_TRY(field, in.string());
    } else {
        KEEL_TRY(const std::uint64_t number, in.number());
        field = static_cast<Field>(number);
        if (static_cast<std::uint64_t>(field) != number) return kCorruptSeries;
    }
    return {};
}

template <typename... Fields>
Status load_fields(ModuleLoader& in, Fields&... fields) {
    Status status;
    static_cast<void>(((status = load_field(in, fields)).has_value() && ...));
    return status;
}

}  // namespace keel::timeseries
