// SPDX-License-Identifier: BSD-3-Clause
//
// Cuts the stream of one connection into logs, and establishes the invariants of archive/header.h. A state machine
// without sockets or clocks: bytes, samples and the server's time go in, and logs come out.
//
// Invariants:
//   1. Samples are confirmed, and logs are closed, only between transactions.
//   2. All that must survive a reconnection or a restart of the program is in the header of the last log.
//   3. After an error the writer is discarded, and a new one continues from that header.
#pragma once

#include <functional>

#include "persistence/temp_file.h"
#include "tools/backup/archive/stream_scanner.h"
#include "tools/backup/run/sample.h"

namespace keel::backup {

class LogWriter {
  public:
    struct Config {
        std::string spool_directory;
        std::uint64_t object_bytes;  // a log is closed at this size
        std::function<void(std::int64_t number, const Header& header, TempFile payload)> emit;
        CommandNames command_names{};
    };

    // Continues after log `number`, which has this header. For a new timeline that is 0, with the starting position.
    LogWriter(Config config, std::int64_t number, Header previous);

    [[nodiscard]] Status receive(Bytes input, UnixMs now);
    // `then_close`: closes the log as soon as the stream has reached the sample.
    [[nodiscard]] Status observe(const Sample& sample, bool then_close, UnixMs now);
    // Closes the log at the end of the current transaction, unless it is empty.
    [[nodiscard]] Status request_close();
    // Drops an incomplete transaction, and closes the log if it has anything new.
    [[nodiscard]] Status finish();
    void set_last_base(std::int64_t number) { header_.last_base = number; }

    // The open log.
    [[nodiscard]] const Header& header() const { return header_; }

  private:
    void begin_log();
    [[nodiscard]] Status spool_buffer();
    [[nodiscard]] Status close_log();
    void mark_arrival(UnixMs now);
    void add_item(const StreamItem& item);
    void commit_unit();
    [[nodiscard]] Status at_boundary(UnixMs now);
    [[nodiscard]] Status confirm_sample(UnixMs now);
    void exclude(Exclusion::Reason reason, TimeRange times);
    [[nodiscard]] std::uint64_t payload_bytes() const { return (file_ ? file_->size() : 0) + buffer_.size(); }

    // The command or transaction that is being received.
    struct Unit {
        std::int64_t stream_bytes = 0;
        std::optional<std::int64_t> database;
        std::optional<std::int64_t> flushed_database;
        bool ends_earlier_flush = false;
        bool has_write = false;
        bool is_migration = false;
    };

    Config config_;
    std::int64_t number_;
    Header header_;
    Header previous_;
    StreamScanner scanner_{config_.command_names};
    Unit unit_;
    std::optional<TempFile> file_;
    std::string buffer_;                 // follows file_
    std::uint64_t committed_bytes_ = 0;  // of the payload, before unit_
    UnixMs mark_ms_ = 0;
    std::optional<Sample> sample_;  // which the stream has not reached yet
    bool close_after_sample_ = false;
    bool close_wanted_ = false;
    bool is_catching_up_;  // no sample has been confirmed since the reconnection
};

}  // namespace keel::backup
