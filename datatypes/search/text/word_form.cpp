// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/text/word_form.h"

#include <utf8proc.h>

#include <algorithm>
#include <array>
#include <span>
#include <string_view>

#include "datatypes/search/text/tokenizer.h"
#include "protocol/base/check.h"

namespace keel::search {
namespace {

// A longer word is normalized in parts, because sorting combining marks takes quadratic time.
constexpr std::size_t kMaxPartCharacters = 64;
constexpr std::size_t kMaxDecomposition = 18;  // code points for one character, by UAX #15

const utf8proc_uint8_t* utf8_bytes(Bytes text) { return reinterpret_cast<const utf8proc_uint8_t*>(text.data()); }

Bytes first_valid_part(Bytes text) {
    Bytes rest = text;
    for (std::size_t count = 0; count < kMaxPartCharacters && !rest.empty(); ++count) {
        utf8proc_int32_t code = 0;
        const auto size = utf8proc_iterate(utf8_bytes(rest), std::ssize(rest), &code);
        if (size <= 0) break;
        rest.remove_prefix(static_cast<std::size_t>(size));
    }
    return text.substr(0, text.size() - rest.size());
}

// Of decomposed text, in place. Returns its new length.
std::size_t lowercase_codes(std::span<utf8proc_int32_t> codes, bool has_dotless_i) {
    constexpr utf8proc_int32_t kDotAbove = 0x307;
    constexpr utf8proc_int32_t kDotlessI = 0x131;
    constexpr utf8proc_int32_t kFinalSigma = 0x3C2;  // it shares its capital with the next letter
    std::size_t size = 0;
    for (std::size_t at = 0; at < codes.size(); ++at) {
        const utf8proc_int32_t code = codes[at];
        const utf8proc_int32_t next = at + 1 < codes.size() ? codes[at + 1] : 0;
        const bool is_dotless = code == 'I' && has_dotless_i && utf8proc_get_property(next)->combining_class == 0;
        codes[size++] = is_dotless ? kDotlessI : code == kFinalSigma ? kFinalSigma + 1 : utf8proc_tolower(code);
        if (code == 'I' && next == kDotAbove) ++at;
    }
    return size;
}

// Of decomposed lowercase text, in place. In other scripts, and in the Cyrillic short i, a mark makes another letter.
std::size_t remove_accents(std::span<utf8proc_int32_t> codes) {
    constexpr utf8proc_int32_t kFirstMark = 0x300;
    constexpr utf8proc_int32_t kLastMark = 0x36F;
    constexpr utf8proc_int32_t kLastGreek = 0x3FF;
    constexpr std::u32string_view kStroked = U"øłđħŧı";
    constexpr std::u32string_view kPlain = U"oldhti";
    std::size_t size = 0;
    for (const utf8proc_int32_t code : codes) {
        const bool is_mark = code >= kFirstMark && code <= kLastMark;
        if (is_mark && size != 0 && (codes[size - 1] <= kLastGreek || codes[size - 1] == U'е')) continue;
        const std::size_t stroked = kStroked.find(static_cast<char32_t>(code));
        codes[size++] = stroked == std::u32string_view::npos ? code : static_cast<utf8proc_int32_t>(kPlain[stroked]);
    }
    return size;
}

// Each has two bytes, like its replacement.
void spell_out_ligatures(std::string& word) {
    constexpr std::pair<Bytes, Bytes> kSpellings[] = {{"ß", "ss"}, {"æ", "ae"}, {"œ", "oe"}};
    for (const auto& [ligature, letters] : kSpellings) {
        for (std::size_t at = word.find(ligature); at != std::string::npos; at = word.find(ligature, at))
            std::ranges::copy(letters, &word[at]);
    }
}

void append_normalized(Bytes part, bool has_dotless_i, bool folds_accents, std::string& out) {
    constexpr auto kCompose = static_cast<utf8proc_option_t>(UTF8PROC_STABLE | UTF8PROC_COMPOSE);
    constexpr auto kDecompose = static_cast<utf8proc_option_t>(kCompose | UTF8PROC_COMPAT | UTF8PROC_IGNORE);
    std::array<utf8proc_int32_t, kMaxPartCharacters * kMaxDecomposition + 1> codes;  // the encoder adds a NUL
    const auto count = utf8proc_decompose(utf8_bytes(part), std::ssize(part), codes.data(), codes.size(), kDecompose);
    KEEL_CHECK(count >= 0 && count < std::ssize(codes));
    std::size_t length = lowercase_codes(std::span{codes}.first(static_cast<std::size_t>(count)), has_dotless_i);
    if (folds_accents) length = remove_accents(std::span{codes}.first(length));
    const auto bytes = utf8proc_reencode(codes.data(), static_cast<utf8proc_ssize_t>(length), kCompose);
    KEEL_CHECK(bytes >= 0);
    out.append(reinterpret_cast<const char*>(codes.data()), static_cast<std::size_t>(bytes));
}

}  // namespace

Bytes fold_word(Bytes word, WordRules rules, std::string& scratch) {
    const bool has_dotless_i = name_of(rules.language) == "turkish";
    if (!has_dotless_i && is_ascii_text(word)) return fold_case(word, scratch);
    scratch.clear();
    while (!word.empty()) {
        const Bytes part = first_valid_part(word);
        if (part.empty())
            scratch += word[0];
        else
            append_normalized(part, has_dotless_i, rules.folds_accents, scratch);
        word.remove_prefix(std::max<std::size_t>(part.size(), 1));
    }
    if (rules.folds_accents) spell_out_ligatures(scratch);
    return scratch;
}

std::string accented_stem(Bytes unfolded, WordRules rules, Language language) {
    if (!rules.folds_accents || (is_ascii_text(unfolded) && name_of(rules.language) != "turkish")) return {};
    std::string accented;
    std::string plain;
    const Bytes word = fold_word(unfolded, {.language = rules.language}, accented);
    if (word == fold_word(unfolded, rules, plain)) return {};
    return std::string{fold_word(stem_of(word, language), rules, plain)};
}

}  // namespace keel::search
