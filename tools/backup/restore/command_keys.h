// SPDX-License-Identifier: BSD-3-Clause
//
// Which keys a command of the replication stream reads and writes, according to the server's command definitions.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "datatypes/command/registry.h"
#include "tools/backup/archive/command_names.h"

namespace keel::backup {

struct KeyedCommand {
    enum class Kind : std::uint8_t {
        unknown,    // it may use any key: a renamed command, one of a module, or a whole script
        keyless,    // SELECT, MULTI, FLUSHALL, SWAPDB, FUNCTION, CLUSTER and the like
        separable,  // it is one independent command for each key, like DEL and MSET
        coupled,    // the result for each written key may depend on all its keys
    };
    Kind kind = Kind::unknown;
    std::span<const Bytes> arguments;  // the first one is the name
    const Command* definition = nullptr;
    std::span<const KeyPosition> keys{};
    std::span<const Bytes> script_call{};  // if keel has propagated the command as a script: that EVAL

    [[nodiscard]] std::span<const Bytes> as_propagated() const { return script_call.empty() ? arguments : script_call; }
    // The key specs of XREADGROUP call all its keys read-only.
    [[nodiscard]] bool writes(const KeyPosition& key) const {
        return !has(key.use, Use::ro) || definition->name() == "xreadgroup";
    }
    // Of a separable command: the key and its values.
    [[nodiscard]] std::span<const Bytes> arguments_of(const KeyPosition& key) const {
        return arguments.subspan(key.index, static_cast<std::size_t>(definition->key_step()));
    }
};

class CommandKeys {
  public:
    CommandKeys();

    // Valid until the next call.
    [[nodiscard]] KeyedCommand analyze(std::span<const Bytes> arguments);

  private:
    [[nodiscard]] KeyedCommand analyze_command(std::span<const Bytes> arguments);
    [[nodiscard]] bool unwrap_script(std::span<const Bytes> call);

    Registry registry_;
    KeyList keys_;
    std::vector<Bytes> unwrapped_;
    std::string id_count_;  // an argument in unwrapped_
};

using CommandVisitor = std::function<Status(std::uint64_t number, const KeyedCommand& command)>;

// Reads an incremental AOF. Commands are numbered from 1, and have their original names.
[[nodiscard]] Status walk_commands(const std::string& path, const CommandNames& names, const CommandVisitor& visit);

}  // namespace keel::backup
