// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/gram_sketch.h"

#include <bit>

namespace keel::tier {

namespace {
constexpr unsigned kGramBits = 17;
constexpr std::uint32_t kGramCount = 1U << kGramBits;
}  // namespace

void find_grams(Bytes text, std::vector<std::uint32_t>& grams) {
    grams.resize(text.size());
    std::uint32_t* const found = grams.data();
    std::size_t count = 0;
    for (std::size_t at = 0; at + sizeof(std::uint64_t) <= text.size(); ++at) {
        const std::uint64_t hash = load<std::uint64_t>(text.data() + at) * 0x9E3779B97F4A7C15 >> (64 - kGramBits - 2);
        found[count] = static_cast<std::uint32_t>(hash);
        count += hash < kGramCount ? 1 : 0;
    }
    grams.resize(count);
}

GramSketch::GramSketch(Grams grams) : words_(kGramCount / 64) {
    for (const std::uint32_t gram : grams) words_[gram / 64] |= std::uint64_t{1} << gram % 64;
    for (const std::uint64_t word : words_) fill_ += std::popcount(word);
    fill_ /= kGramCount;
}

double GramSketch::coverage(Grams grams) const {
    if (grams.empty()) return 0;
    const std::uint64_t* const words = words_.data();
    std::uint64_t hits = 0;
    for (const std::uint32_t gram : grams) hits += words[gram / 64] >> gram % 64 & 1;
    return (static_cast<double>(hits) / static_cast<double>(grams.size()) - fill_) / (1 - fill_);
}

}  // namespace keel::tier
