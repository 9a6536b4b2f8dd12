// SPDX-License-Identifier: BSD-3-Clause
//
// Splits text into lowercase words. Blanks and ASCII punctuation except `_` separate them, and a backslash escapes.
#pragma once

#include <string>

#include "protocol/base/bytes.h"

namespace keel::search {

// Unicode lowercase; bytes that are not UTF-8 stay. Returns `text` itself or a view of `scratch`.
[[nodiscard]] Bytes fold_case(Bytes text, std::string& scratch);

// Whether the byte belongs to a word without being escaped.
[[nodiscard]] bool is_word_byte(char byte);

// Removes the backslashes that escape, and one at the end.
void remove_escapes(std::string& text);

class Tokenizer {
  public:
    explicit Tokenizer(Bytes text) : text_(text) {}

    // Advances to the next word. False at the end.
    [[nodiscard]] bool next();
    // Without escapes, and never empty. Valid until next().
    [[nodiscard]] Bytes word() const { return word_; }
    // The part of the text that it came from.
    [[nodiscard]] Bytes source() const { return text_.substr(start_, end_ - start_); }

  private:
    void read_escaped_word();

    Bytes text_;
    std::size_t start_ = 0;
    std::size_t end_ = 0;
    Bytes word_;
    std::string unescaped_;
    std::string folded_;
};

}  // namespace keel::search
