// SPDX-License-Identifier: BSD-3-Clause
#include "tools/reference/commands_page.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "conf/config.h"
#include "datatypes/command/help.h"
#include "protocol/base/clock.h"
#include "sentinel/setup.h"
#include "server/sentinel/sentinel_node.h"
#include "server/server.h"

namespace keel {

namespace {

constexpr Bytes kHead = R"(# Commands

All commands that keel implements, by group. `COMMAND DOCS` returns the same information to clients.

- **Arity** is the number of arguments, including the command name. A negative number means "at least".
- **Flags** are those of `COMMAND INFO`.
- **Since** is the version of Redis or Valkey that introduced the command. Versions below 1.0 are keel's.

See also [Differences from Redis](differences.md) and [Error codes](errors.md).

<!-- Generated from the command definitions by keel-reference (CONTRIBUTING.md). Do not edit. -->
)";

// An unescaped bar would end the table cell.
std::string escaped(Bytes text) {
    std::string out;
    for (const char c : text) {
        if (c == '|') out += '\\';
        out += c;
    }
    return out;
}

std::string joined(const std::vector<Bytes>& words) {
    std::string out;
    for (const Bytes word : words) {
        if (!out.empty()) out += ' ';
        out += word;
    }
    return out;
}

std::string line_of(const Command& command) {
    std::string called = upper(command.name());
    std::replace(called.begin(), called.end(), '|', ' ');
    if (!command.spec().syntax.empty()) called += ' ' + readable_syntax(command.spec().syntax);
    return fmt::format("| `{}` | {} | {} | {} | {} |\n", escaped(called), command.spec().arity.value,
                       joined(flag_names(command.flags())), command.spec().since, escaped(command.spec().summary));
}

}  // namespace

std::string commands_page() {
    RealMachine machine;
    Config config{machine, "keel-reference"};
    const SystemClock clock;
    const Server server{config, clock, {}};
    std::map<std::string, std::map<std::string, std::string>> groups;  // group -> name -> line
    std::size_t count = 0;
    const auto add = [&](const Command& command) {
        if (!command.runs()) return;
        ++count;
        groups[std::string{group_name(command.spec().group)}][std::string{command.name()}] = line_of(command);
    };
    server.registry.each(add);
    ProcessFacts watching;
    watching.sentinel = std::make_shared<sentinel::Setup>();
    const Server sentinel{config, clock, std::move(watching)};
    sentinel.registry.each([&](const Command& command) {
        if (command.spec().group == Group::sentinel) add(command);
    });
    std::string out = fmt::format("{}\nThere are {} commands, counting each subcommand.\n", kHead, count);
    for (const auto& [group, lines] : groups) {
        out += fmt::format(
            "\n## {}\n\n| command | arity | flags | since | summary |\n| --- | --- | --- | --- | --- |\n", group);
        for (const auto& [name, line] : lines) out += line;
    }
    return out;
}

}  // namespace keel
