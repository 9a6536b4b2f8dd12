// SPDX-License-Identifier: BSD-3-Clause
//
// Regenerates the reference pages that are derived from the definitions of commands, settings and metrics.
//
//     keel-reference docs/reference
#include <fmt/core.h>

#include <cstdio>
#include <fstream>
#include <iterator>
#include <string>

#include "tools/reference/commands_page.h"
#include "tools/reference/configuration_page.h"
#include "tools/reference/metrics_page.h"

namespace {

bool write_page(const std::string& path, const std::string& text) {
    std::ofstream file{path};
    file << text;
    file.close();
    if (!file) fmt::print(stderr, "Can't write {}\n", path);
    return !file.fail();
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 2) {
        fmt::print(stderr, "usage: keel-reference DIRECTORY (docs/reference in the source tree)\n");
        return 2;
    }
    const std::string directory = argv[1];
    const std::string path = directory + "/configuration.md";
    std::ifstream file{path};
    const auto configuration = keel::configuration_page(std::string{std::istreambuf_iterator<char>{file}, {}});
    if (!configuration) {
        fmt::print(stderr, "{} is unreadable, or lacks the comment that starts its generated part\n", path);
        return 1;
    }
    const bool is_written = write_page(path, *configuration) &&
                            write_page(directory + "/commands.md", keel::commands_page()) &&
                            write_page(directory + "/info.md", keel::metrics_page());
    return is_written ? 0 : 1;
}
