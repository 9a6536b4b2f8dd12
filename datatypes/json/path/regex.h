// SPDX-License-Identifier: BSD-3-Clause
//
// The regular expressions of one command. RE2 matches them in time linear in the text.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <tuple>

#include "protocol/base/bytes.h"

namespace keel::json::jsonpath {

class Budget;

inline constexpr std::size_t kMaxPatternBytes = 4096;

// match() and search() use I-Regexp (RFC 9485), whose dot excludes CR as well as LF. Only match() is anchored.
enum class RegexUse : std::uint8_t { match, search, match_operator };

class RegexCache {
  public:
    // An invalid pattern matches nothing. A pattern that is too large fails the budget.
    bool matches(Bytes text, Bytes pattern, RegexUse use, Budget& budget);

  private:
    struct Compiled;

    // The value owns the pattern in the key. The flag is set for text that is not ASCII.
    std::map<std::tuple<Bytes, RegexUse, bool>, std::shared_ptr<const Compiled>> compiled_;
};

}  // namespace keel::json::jsonpath
