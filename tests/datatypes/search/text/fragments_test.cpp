// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/text/fragments.h"

#include <catch2/catch.hpp>

#include "datatypes/search/text/tokenizer.h"

namespace keel::search {
namespace {

// The words from "x" on match.
std::string fragments_of(std::string text, std::size_t count, std::size_t words) {
    collapse_blanks(text).finish();
    FragmentChooser chooser{count, words};
    std::size_t position = 0;
    for (Tokenizer tokens{text}; tokens.next(); ++position) {
        if (tokens.word() >= "x") chooser.add_match(position, static_cast<unsigned char>(tokens.word()[0]));
    }
    std::vector<Bytes> fragments;
    chooser.cut(text, fragments).finish();
    std::string joined;
    for (const Bytes fragment : fragments) joined.append(fragment) += '|';
    return joined;
}

TEST_CASE("search fragments: context surrounds the matches, and does not overlap") {
    CHECK(fragments_of("a b,\r\n x c d", 3, 3) == "b, x c|");
    CHECK(fragments_of("x a b c d x y z e y", 3, 5) == "x a b|x y z e y|");
    CHECK(fragments_of("x a b x x c d e", 3, 4) == "x a b x|x c d|");
    CHECK(fragments_of("x a b", 3, 20) == "x a |");
}

TEST_CASE("search fragments: different words count more than repeated ones") {
    CHECK(fragments_of("x a b x x x c x d y", 1, 3) == "x d y|");
    CHECK(fragments_of("x a b x x x c x d y", 2, 3) == "x x x|x d y|");
}

TEST_CASE("search fragments: a text without matches gives its beginning") {
    CHECK(fragments_of("a b c d e", 2, 2) == "a b c d|");
    CHECK(fragments_of("", 2, 2).empty());
}

}  // namespace
}  // namespace keel::search
