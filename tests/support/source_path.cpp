// SPDX-License-Identifier: BSD-3-Clause
#include "tests/support/source_path.h"

namespace keel::test {

std::string source_dir() { return KEEL_SOURCE_DIR; }

}  // namespace keel::test
