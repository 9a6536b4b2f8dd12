// SPDX-License-Identifier: BSD-3-Clause
//
// Compiles the regular expressions of one ARGREP request with RE2. As in Redis, they match bytes, not characters, and
// a dot also matches a newline.
//
// Compilation cannot run in slices, so the expressions of a request share a limit on their size.
#pragma once

#include <re2/re2.h>

#include <memory>

#include "protocol/base/result.h"

namespace keel::array {

class RegexCompiler {
  public:
    explicit RegexCompiler(bool ignores_case);

    Result<std::unique_ptr<RE2>> compile(Bytes pattern);

  private:
    RE2::Options options_{RE2::Latin1};
    std::size_t repetitions_ = 0;
    std::size_t size_ = 0;  // per expression, the larger of its bytes and its instructions
};

}  // namespace keel::array
