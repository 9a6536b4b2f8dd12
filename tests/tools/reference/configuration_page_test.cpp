// SPDX-License-Identifier: BSD-3-Clause
//
// The configuration reference matches the parameter definitions.
#include "tools/reference/configuration_page.h"

#include <catch2/catch.hpp>
#include <fstream>
#include <iterator>

#include "conf/parameters.h"
#include "tests/support/source_path.h"

TEST_CASE("configuration reference: matches the parameter definitions") {
    std::ifstream file{keel::test::source_dir() + "/docs/reference/configuration.md"};
    const std::string page{std::istreambuf_iterator<char>{file}, {}};
    INFO("To regenerate: cmake --build BUILD --target keel-reference && BUILD/tools/keel-reference docs/reference");
    const bool is_current = keel::configuration_page(page) == page;
    REQUIRE(is_current);
    for (const keel::ParameterName& known : keel::parameter_names()) {
        INFO(known.name
             << ": add its file of definitions to kSettingsSections in tools/reference/configuration_page.cpp");
        CHECK(page.find('`' + std::string{known.name} + '`', page.find("<!-- Generated")) != std::string::npos);
    }
}

TEST_CASE("configuration reference: a page without the marker is not overwritten") {
    CHECK_FALSE(keel::configuration_page("# Configuration\n"));
}
