// SPDX-License-Identifier: BSD-3-Clause
//
// Finds and classifies the commands of a replication stream, or of a log's payload, which also has time marks:
//
//     #1772717530250 | SELECT 0 | SET a 1 | PING "keel1 time 1772717530251" | MULTI | INCR b | EXEC
//
// By default it keeps only the beginning of a command, so a value of any size passes in constant memory.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "protocol/base/result.h"
#include "tools/backup/archive/command_names.h"

namespace keel::backup {

struct StreamItem {
    enum class Kind : std::uint8_t {
        incomplete,
        line_end,      // a keepalive; not counted in offsets
        time_mark,     // when the following writes were received; not counted in offsets
        time_record,   // when they were executed; 0: unknown
        transient,     // does not belong in an AOF
        flush_begins,  // of a partial flush; transient too
        flush_ends,
        select,
        bookkeeping,  // belongs in an AOF, but changes no key
        write,
        flushdb,
        flushall,
    };
    Kind kind = Kind::incomplete;
    std::int64_t number = 0;        // the time or the database
    std::int64_t stream_bytes = 0;  // by how much it advances the replication offset
    bool is_migration = false;
    bool has_search_definitions = false;  // of a cluster

    [[nodiscard]] bool belongs_in_aof() const { return kind >= Kind::select; }
    [[nodiscard]] bool is_write() const { return kind >= Kind::write; }
};

class StreamScanner {
  public:
    enum class Keep : std::uint8_t { beginning, arguments };

    explicit StreamScanner(CommandNames names = {}, Keep keep = Keep::beginning)
        : names_(std::move(names)), keep_(keep) {}

    // Removes bytes from the front of `input`, at most up to the end of one item.
    [[nodiscard]] Result<StreamItem> scan(Bytes& input);
    // Neither inside a command nor inside a transaction.
    [[nodiscard]] bool at_boundary() const { return state_ == State::start && !in_transaction_; }
    // With Keep::arguments: the command that scan() has just returned, under its original name.
    [[nodiscard]] std::span<const Bytes> arguments() const { return arguments_; }

  private:
    enum class State : std::uint8_t { start, mark, count, dollar, length, argument };

    [[nodiscard]] Result<bool> advance(Bytes& input);
    [[nodiscard]] Result<bool> scan_number(Bytes& input);
    [[nodiscard]] bool scan_argument(Bytes& input);
    [[nodiscard]] StreamItem classify();

    CommandNames names_;
    Keep keep_;
    State state_ = State::start;
    std::int64_t number_ = 0;  // being read; in an argument: its remaining bytes, CR LF included
    std::size_t argument_count_ = 0;
    std::size_t argument_index_ = 0;
    std::int64_t item_bytes_ = 0;
    std::string kept_;               // all arguments, or the beginnings of the first two
    std::vector<std::size_t> ends_;  // of the complete ones, in kept_
    std::vector<Bytes> arguments_;
    bool in_transaction_ = false;
};

}  // namespace keel::backup
