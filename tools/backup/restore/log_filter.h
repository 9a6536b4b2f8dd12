// SPDX-License-Identifier: BSD-3-Clause
//
// Turns the payloads of logs into an incremental AOF: from a base's offset up to a time or an offset, without the
// commands that only replicas need.
//
// A command is written before it is classified, and taken back if it does not belong, so its size does not matter.
// Invariant: the output ends between two transactions.
#pragma once

#include <optional>

#include "persistence/file_system.h"
#include "protocol/base/clock.h"
#include "tools/backup/archive/stream_scanner.h"

namespace keel::backup {

class LogFilter {
  public:
    struct Range {
        std::int64_t input_offset;  // where the first payload begins
        std::int64_t base_offset;
        std::int64_t database;  // selected at base_offset
        UnixMs end_time;
        std::optional<std::int64_t> end_offset;  // replaces end_time
        UnixMs definitions_end = INT64_MAX;      // as in ShardPlan
    };

    LogFilter(AppendFile& out, const Range& range);

    [[nodiscard]] Status write(Bytes input);
    // Further input is ignored.
    [[nodiscard]] bool has_reached_end() const { return is_past_time_ || range_.end_offset == unit_offset_; }
    // The end of the last complete transaction.
    [[nodiscard]] std::int64_t offset() const { return unit_offset_; }
    [[nodiscard]] Status flush();

  private:
    [[nodiscard]] Status end_item(const StreamItem& item);
    [[nodiscard]] Status take_back(std::uint64_t size);

    AppendFile& out_;
    Range range_;
    StreamScanner scanner_;
    std::string buffer_;
    std::uint64_t written_ = 0;     // before buffer_
    std::uint64_t item_begin_ = 0;  // positions in the output
    std::uint64_t unit_begin_ = 0;
    std::int64_t offset_;
    std::int64_t unit_offset_;
    UnixMs time_ = 0;
    bool is_past_time_ = false;
};

}  // namespace keel::backup
