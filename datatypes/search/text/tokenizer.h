// SPDX-License-Identifier: BSD-3-Clause
//
// Splits text into lowercase words. Blanks and ASCII punctuation except `_` separate them, and a backslash escapes.
#pragma once

#include <string>

#include "protocol/base/bytes.h"

namespace keel::search {

// Unicode lowercase; bytes that are not UTF-8 stay. Returns `text` itself or a view of `scratch`.
[[nodiscard]] Bytes fold_case(Bytes text, std::string& scratch);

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
    Bytes text_;
    std::size_t start_ = 0;
    std::size_t end_ = 0;
    Bytes word_;
    std::string scratch_;
};

}  // namespace keel::search
