// SPDX-License-Identifier: BSD-3-Clause
//
// The numbers in `ft_index0`. docs/reference/file-formats.md has its layout.
#pragma once

#include <cstdint>

#include "datatypes/search/parsing/definition.h"

namespace keel::search::redis {

inline constexpr unsigned kOldestVersion = 23;
inline constexpr unsigned kIndexAllVersion = 24;
inline constexpr unsigned kEpsilonVersion = 25;
inline constexpr unsigned kNewestVersion = 27;
inline constexpr unsigned kDictionaryVersion = 1;

enum IndexFlag : std::uint64_t {
    kOffsets = 0x1,
    kFieldMasks = 0x2,
    kStopWords = 0x8,
    kFrequencies = 0x10,
    kHighlighting = 0x40,
    kManyTextFields = 0x80,
    kSynonyms = 0x100,
    kTemporary = 0x200,
    kSkippedScan = 0x1000,
    kHasPaths = 0x4000,
    kHasVectors = 0x8000,
    kHasSuffixes = 0x10000,
    kHasShapes = 0x40000,
    kHasNonEmpty = 0x80000,
};

enum FieldOption : std::uint64_t {
    kSortable = 1,
    kNoStem = 2,
    kNoIndex = 4,
    kPhonetic = 8,
    kUnnormalized = 32,
    kSuffixTrie = 64,
    kIndexEmpty = 256,
    kIndexMissing = 512,
};

// A field's type is 1 << FieldType. ElementType and Metric have Redis' numbers.
static_assert(FieldType::geoshape == FieldType{5} && ElementType::uint8 == ElementType{5} &&
              Metric::cosine == Metric{2});

enum Algorithm : std::uint64_t { kFlat, kHnsw, kTiered, kVamana };

inline constexpr std::uint64_t kTagDefaults = 6;
inline constexpr std::uint64_t kTagCaseSensitive = 1;
inline constexpr std::uint64_t kDefaultEfRuntime = 10;

inline constexpr Bytes kLanguages[] = {"english",   "arabic",     "basque",     "catalan", "chinese",    "danish",
                                       "dutch",     "finnish",    "french",     "german",  "greek",      "hindi",
                                       "hungarian", "italian",    "indonesian", "irish",   "lithuanian", "nepali",
                                       "norwegian", "portuguese", "romanian",   "russian", "spanish",    "swedish",
                                       "tamil",     "turkish",    "armenian",   "serbian", "yiddish",    "tagalog"};

}  // namespace keel::search::redis
