// SPDX-License-Identifier: BSD-3-Clause
#include "tools/reference/commands_page.h"

#include <catch2/catch.hpp>
#include <fstream>
#include <iterator>

#include "tests/support/source_path.h"

TEST_CASE("command reference: matches the command definitions") {
    std::ifstream file{keel::test::source_dir() + "/docs/reference/commands.md"};
    const std::string page{std::istreambuf_iterator<char>{file}, {}};
    INFO("To regenerate: cmake --build BUILD --target keel-reference && BUILD/tools/keel-reference docs/reference");
    const bool is_current = page == keel::commands_page();
    CHECK(is_current);
}
