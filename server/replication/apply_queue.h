// SPDX-License-Identifier: BSD-3-Clause
//
// Commands of the replication stream that are in the backlog and the AOF, but have not run yet.
//
//     stream   | applied | queued | not received, or incomplete
//                        ^        ^ the replication offset: acknowledgements, votes, PSYNC
//                        ` visible(), or a little later: reads, WAIT
//
// Not here: when commands are queued and applied (stream_applier.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "protocol/resp/argument_list.h"
#include "protocol/resp/request_parser.h"

namespace keel {

class ApplyQueue {
  public:
    struct Position {
        std::uint64_t offset;
        std::int64_t fresh_us;  // replication/freshness.h
    };
    // Valid until the next parse() or pop().
    struct Parsed {
        ArgumentList& arguments;
        Request request;
        std::span<const Bytes> words;
        int db;
    };

    ApplyQueue();

    // The database of the next command that is pushed.
    void select(int db) { db_ = db; }
    // `before` does not cover the command.
    void push(Bytes raw, std::span<const Bytes> words, Position before);
    // Runs the action after the commands that are queued now.
    void run_in_order(std::function<void()> action);
    [[nodiscard]] Parsed parse(std::size_t index);
    // The first command has been applied.
    void pop();

    // What the data is known to include. None if the queue is empty.
    [[nodiscard]] std::optional<Position> visible() const;
    [[nodiscard]] bool empty() const { return commands_.empty(); }
    [[nodiscard]] std::size_t size() const { return commands_.size(); }
    [[nodiscard]] std::uint64_t memory_bytes() const { return memory_bytes_; }

  private:
    struct Queued {
        std::string raw;
        Position before;
        int db;
        std::vector<std::function<void()>> actions;

        // The allocator rounds sizes up by at most a quarter.
        [[nodiscard]] std::size_t memory_bytes() const { return (sizeof(Queued) + raw.size()) * 5 / 4; }
    };

    std::deque<Queued> commands_;
    RequestParser parser_;
    ArgumentList arguments_;
    std::uint64_t memory_bytes_ = 0;
    int db_ = 0;
};

}  // namespace keel
