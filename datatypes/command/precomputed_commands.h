// SPDX-License-Identifier: BSD-3-Clause
//
// PrecomputedCommands: the commands that a Precomputation propagates instead of its request. They are encoded in its steps,
// so that the handler only passes a few blocks to the AOF and the replicas.
//
// Invariant: a block has one command, unless the commands are independent. The stream counts blocks when it adds MULTI.
#pragma once

#include <absl/functional/function_ref.h>

#include <span>
#include <string>
#include <vector>

#include "datatypes/command/context.h"

namespace keel {

class PrecomputedCommands {
  public:
    // `independent`: each prefix of the commands leaves valid data, so a replica may serve clients between them.
    enum class Unit : std::uint8_t { transaction, independent };

    PrecomputedCommands(const Context& cx, Unit unit) : unit_(unit), is_heard_(cx.effects.heard()) {}

    // If not, nothing has to be added.
    [[nodiscard]] bool is_heard() const { return is_heard_; }
    // False if the first replica or the AOF has come since the plan.
    [[nodiscard]] bool is_complete(const Context& cx) const { return is_heard_ || !cx.effects.heard(); }

    void add(std::span<const Bytes> words);
    void send(Context& cx);

  private:
    void end_block();

    const Unit unit_;
    const bool is_heard_;
    std::string open_;
    std::vector<BlockPtr> blocks_;
};

// Divides a long list of arguments among several commands that begin with the same words, such as SREM key.
class CommandSeries {
  public:
    CommandSeries(PrecomputedCommands& out, Bytes name, Bytes key) : out_(out), name_(name), key_(key) {}

    // These arguments stay in one command.
    void add(std::initializer_list<Bytes> arguments);
    void flush();

  private:
    PrecomputedCommands& out_;
    const std::string name_;
    const std::string key_;
    std::string text_;  // of all arguments
    std::vector<std::size_t> sizes_;
};

// Calls `visit` for each command of a Rewrite, whether it is encoded or not.
void each_command(const Rewrite& rewrite, absl::FunctionRef<void(std::span<const Bytes>)> visit);

}  // namespace keel
