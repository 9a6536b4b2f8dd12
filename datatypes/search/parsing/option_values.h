// SPDX-License-Identifier: BSD-3-Clause
//
// The values of options, with Redis' error texts. A read_ function follows the Args::accept() of its option, and names
// that option in its errors.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>

#include "datatypes/command/args.h"
#include "datatypes/search/text/language.h"

namespace keel::search::syntax {

inline constexpr std::uint32_t kMaxEfRuntime = 1'000'000;
// Scores are products of weights, and frequencies their sums.
inline constexpr double kMaxWeight = 1e9;

// As much of a client's text as an error repeats.
[[nodiscard]] inline Bytes excerpt(Bytes text) { return text.substr(0, 128); }

Error bad_value(Bytes option, Bytes reason);

// The bounds are inclusive.
Result<std::uint32_t> to_count(Bytes option, Bytes value, std::uint32_t min = 0, std::uint32_t max = UINT32_MAX);
Result<double> to_real(Bytes option, Bytes value, double min, double max);
Result<double> to_epsilon(Bytes value);

Result<Bytes> read_text(Args& args);
Result<std::uint32_t> read_count(Args& args, std::uint32_t min = 0, std::uint32_t max = UINT32_MAX);
Result<std::int64_t> read_duration(Args& args);
Result<double> read_real(Args& args, double min, double max);
// A count, and that many arguments.
Result<std::span<const Bytes>> read_list(Args& args, std::uint32_t max = 65536);
Result<Language> read_language(Args& args, const ErrorText& unknown);

[[nodiscard]] inline bool is_one_of(Bytes word, std::initializer_list<Bytes> keywords) {
    return std::ranges::any_of(keywords, [word](Bytes keyword) { return equal_nocase(word, keyword); });
}

// Stores the value of a successful result.
template <typename Target, typename T>
Status assign(Target& target, Result<T> result) {
    KEEL_TRY(target, std::move(result));
    return {};
}

}  // namespace keel::search::syntax
