// SPDX-License-Identifier: BSD-3-Clause
//
// Writes docs/reference/commands.md from the rows of all commands.
//
//     keel-commands-table                     prints the page
//     keel-commands-table docs/reference/commands.md    exit status 1 if the file is not that page
#include <fmt/core.h>

#include <cstdio>
#include <fstream>
#include <iterator>
#include <string>

#include "tools/commands_page.h"

int main(int argc, char** argv) {
    const std::string made = keel::commands_page();
    if (argc < 2) {
        fmt::print("{}", made);
        return 0;
    }
    std::ifstream file{argv[1]};
    const std::string found{std::istreambuf_iterator<char>{file}, {}};
    if (found == made) return 0;
    fmt::print(stderr, "{} is out of date: write it anew with {} > {}\n", argv[1], argv[0], argv[1]);
    return 1;
}
