// SPDX-License-Identifier: BSD-3-Clause
#include "tools/commands_page.h"

#include <catch2/catch.hpp>
#include <fstream>
#include <iterator>

TEST_CASE("docs/reference/commands.md is what the rows of the commands say") {
    std::ifstream file{KEEL_SOURCE_DIR "/docs/reference/commands.md"};
    const std::string found{std::istreambuf_iterator<char>{file}, {}};
    REQUIRE_FALSE(found.empty());
    INFO("write it anew: keel-commands-table > docs/reference/commands.md");
    CHECK(found == keel::commands_page());
}
