// SPDX-License-Identifier: BSD-3-Clause
//
// The languages of an index, and their Snowball stemmers.
#pragma once

#include <cstdint>
#include <optional>

#include "protocol/base/bytes.h"

namespace keel::search {

// An index into the table of languages.
enum class Language : std::uint8_t { english = 0 };

// In any case.
[[nodiscard]] std::optional<Language> find_language(Bytes name);
[[nodiscard]] Bytes name_of(Language language);

// Of a lowercase word. The result is valid until the next call.
[[nodiscard]] Bytes stem_of(Bytes word, Language language);

// The words of a document are stemmed from this length on.
inline constexpr std::size_t kMinStemmedBytes = 4;

}  // namespace keel::search
