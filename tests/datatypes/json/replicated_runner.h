// SPDX-License-Identifier: BSD-3-Clause
//
// Runs commands on a primary with three replicas, which apply the rules of keel, Redis and Valkey.
#pragma once

#include <catch2/catch.hpp>
#include <sstream>

#include "tests/support/dump_runner.h"

namespace keel::test {

class ReplicatedRunner {
  public:
    ReplicatedRunner() {
        for (CommandRunner& replica : replicas_) replica.caller.is_obeyed = true;
        replicas_[1].caller.replays_peer = replicas_[2].caller.replays_peer = true;
        replicas_[2].caller.replays_valkey = true;
    }

    // Splits the command at spaces only. Returns the lines of the reply, without bulk lengths, joined by spaces.
    std::string operator()(const std::string& command) {
        Strings arguments;
        std::istringstream in{command};
        for (std::string argument; in >> argument;) arguments.push_back(argument);
        const std::string reply = primary.run(arguments);
        for (const Rewrite& rewrite : primary.effects.rewrites()) replay(rewrite.words);
        if (primary.dirty() > 0 && primary.effects.rewrites().empty()) replay(arguments);
        return flatten(reply);
    }

    // The text of a document, on which the replicas must agree.
    std::string document(Bytes key) {
        const std::string reply = primary.run({"JSON.GET", key});
        for (CommandRunner& replica : replicas_) {
            REQUIRE(replica.run({"JSON.GET", key}) == reply);
            REQUIRE(replica.run({"PEXPIRETIME", key}) == primary.run({"PEXPIRETIME", key}));
        }
        return flatten(reply);
    }

    DumpRunner primary;

  private:
    static std::string flatten(const std::string& reply) {
        std::string flat;
        std::istringstream in{reply};
        for (std::string line; std::getline(in, line);) {
            line.back() = ' ';
            if (line == "$-1 ") line = "nil ";
            if (line[0] != '$') flat += line;
        }
        flat.pop_back();
        return flat;
    }

    void replay(const Strings& arguments) {
        for (CommandRunner& replica : replicas_) REQUIRE(replica.run(arguments)[0] != '-');
    }

    CommandRunner replicas_[3];
};

inline std::string nested_arrays(std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); }

}  // namespace keel::test
