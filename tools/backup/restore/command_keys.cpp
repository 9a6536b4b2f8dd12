// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/command_keys.h"

#include <algorithm>

#include "datatypes/all_types.h"
#include "persistence/dump_commands.h"

namespace keel::backup {

namespace {

// The server's own commands that can occur in a stream. The registry has only the commands of data types.
constexpr Bytes kServerCommands[] = {"select", "multi",   "exec",      "ping",    "function",
                                     "script", "cluster", "trimslots", "publish", "spublish"};
// MSETNX is propagated only if it has set all its keys.
constexpr Bytes kSeparableCommands[] = {"del", "unlink", "mset", "msetnx", "json.mset", "ts.madd"};

bool is_listed(Bytes name, std::span<const Bytes> names) {
    return std::ranges::any_of(names, [name](Bytes listed) { return equal_nocase(name, listed); });
}

}  // namespace

CommandKeys::CommandKeys() {
    add_data_commands(registry_);
    registry_.add(DumpCommands::rows());  // no handler is ever called
}

KeyedCommand CommandKeys::analyze(std::span<const Bytes> arguments) {
    using Kind = KeyedCommand::Kind;
    const Command* command = registry_.find(arguments[0]);
    if (command == nullptr)
        return {is_listed(arguments[0], kServerCommands) ? Kind::keyless : Kind::unknown, arguments};
    if (!command->subcommands().empty() && arguments.size() > 1) command = command->subcommand(arguments[1]);
    if (command == nullptr || !command->spec().arity.accepts(arguments.size()) || !command->find_keys(arguments, keys_))
        return {Kind::unknown, arguments};
    if (keys_.empty()) return {Kind::keyless, arguments, command};
    const bool is_separable = is_listed(command->name(), kSeparableCommands) &&
                              (arguments.size() - 1) % static_cast<std::size_t>(command->key_step()) == 0;
    return {is_separable ? Kind::separable : Kind::coupled, arguments, command, keys_.all()};
}

}  // namespace keel::backup
