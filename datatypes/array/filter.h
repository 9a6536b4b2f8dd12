// SPDX-License-Identifier: BSD-3-Clause
//
// Filter: the predicates of an ARGREP request. It copies its arguments, so a sliced reply can keep it.
#pragma once

#include <string>
#include <vector>

#include "datatypes/array/regex.h"
#include "datatypes/command/args.h"

namespace keel::array {

class Filter {
  public:
    // Reads one predicate, or AND, OR or NOCASE.
    Status parse_option(Args& args);
    // Call it once, after the last option.
    Status compile();

    [[nodiscard]] bool matches(Bytes text);
    // The work per byte of text, where a comparison counts as 1.
    [[nodiscard]] std::size_t cost() const { return cost_; }

  private:
    enum class Test : std::uint8_t { exact, substring, glob, regex };
    struct Predicate {
        Test test;
        std::string pattern;
        std::unique_ptr<RE2> regex{};
    };

    Status parse_predicate(Args& args);
    [[nodiscard]] bool satisfies(const Predicate& predicate, Bytes text);

    std::vector<Predicate> predicates_;
    bool needs_all_ = false;
    bool ignores_case_ = false;
    std::size_t cost_ = 0;
    std::string lowercase_text_;
};

}  // namespace keel::array
