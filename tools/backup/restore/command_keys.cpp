// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/command_keys.h"

#include <algorithm>

#include "datatypes/all_types.h"
#include "datatypes/command/propagated_scripts.h"
#include "datatypes/search/migration/replay.h"
#include "persistence/dump_commands.h"
#include "persistence/posix_file_system.h"
#include "tools/backup/archive/stream_scanner.h"
#include "tools/backup/progress.h"
#include "tools/backup/store/posix_file.h"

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
    if (!unwrap_script(arguments)) return analyze_command(arguments);
    KeyedCommand command = analyze_command(unwrapped_);
    command.script_call = arguments;
    return command;
}

// If this is an EVAL of one of keel's own scripts, sets unwrapped_ to the command that it stands for.
bool CommandKeys::unwrap_script(std::span<const Bytes> call) {
    if (call.size() < 5 || !equal_nocase(call[0], "eval")) return false;
    const Bytes script = call[1];
    const Bytes key = call[3];
    const std::span<const Bytes> rest = call.subspan(5);
    if (script == kCallIfKnownScript || script == kCallIgnoringErrorsScript) {
        unwrapped_ = {call[4], key};
        unwrapped_.insert(unwrapped_.end(), rest.begin(), rest.end());
    } else if (script == kNackScript) {
        id_count_ = std::to_string(rest.size() / 2);
        unwrapped_ = {"XNACK", key, call[4], "FAIL", "IDS", id_count_};
        for (std::size_t i = 0; i < rest.size(); i += 2) unwrapped_.push_back(rest[i]);
    } else if (script == kCopyScript && !rest.empty()) {
        unwrapped_ = {"COPY", key, call[4], "DB", rest[0], "REPLACE"};
    } else {
        return false;
    }
    return true;
}

KeyedCommand CommandKeys::analyze_command(std::span<const Bytes> arguments) {
    using Kind = KeyedCommand::Kind;
    const Command* command = registry_.find(arguments[0]);
    if (command == nullptr && search::is_search_command(arguments[0]))
        command = registry_.find(search::public_name(arguments[0]));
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

Status walk_commands(const std::string& path, const CommandNames& names, const CommandVisitor& visit) {
    KEEL_TRY(const auto file, system_files().open_read(path));
    KEEL_TRY(const std::uint64_t file_bytes, file->size());
    Progress progress{"Searching the writes"};
    StreamScanner scanner{names, StreamScanner::Keep::arguments};
    CommandKeys keys;
    std::string block(posix::kCopyBytes, '\0');
    std::uint64_t number = 0;
    for (std::int64_t done = 0;;) {
        KEEL_TRY(const std::size_t size, file->read(block));
        if (size == 0) return {};
        for (Bytes input{block.data(), size}; !input.empty();) {
            KEEL_TRY(const StreamItem item, scanner.scan(input));
            if (item.stream_bytes == 0) continue;
            KEEL_TRY(visit(++number, keys.analyze(scanner.arguments())));
        }
        KEEL_TRY(progress.update(done += static_cast<std::int64_t>(size), static_cast<std::int64_t>(file_bytes)));
    }
}

}  // namespace keel::backup
