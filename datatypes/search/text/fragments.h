// SPDX-License-Identifier: BSD-3-Clause
//
// FragmentChooser: the parts of a text that SUMMARIZE returns. Neighboring matches form a fragment. The best fragments are
// those with the most different query words, and then the most matches.
//
//     chooser.add_match(position, operand) for each match; then chooser.cut(text, fragments)
#pragma once

#include <bitset>
#include <vector>

#include "datatypes/core/steps.h"
#include "protocol/base/bytes.h"

namespace keel::search {

class FragmentChooser {
  public:
    // Both are at least 1.
    FragmentChooser(std::size_t max_fragments, std::size_t max_words)
        : max_fragments_(max_fragments), max_words_(max_words) {}

    // Positions count all words, and ascend.
    void add_match(std::size_t position, std::size_t operand);
    [[nodiscard]] bool has_matches() const { return current_.matches != 0; }
    // In the order of the text, without overlaps. A text without matches gives its beginning.
    Steps cut(Bytes text, std::vector<Bytes>& fragments);

  private:
    struct Group {
        std::size_t first = 0;
        std::size_t last = 0;
        std::size_t matches = 0;
        std::bitset<64> operands{};  // modulo 64
    };

    static bool is_better(const Group& a, const Group& b);
    void keep_current();
    void add_context();

    std::size_t max_fragments_;
    std::size_t max_words_;
    Group current_;
    std::vector<Group> best_;  // a heap with the worst on top, until cut()
};

// Replaces each run of blanks and line breaks with one space.
Steps collapse_blanks(std::string& text);

}  // namespace keel::search
