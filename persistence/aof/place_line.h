// SPDX-License-Identifier: BSD-3-Clause
//
// Lines in the AOF that say where in the replication stream its commands are. They begin with '#', so that Redis and older
// versions of keel skip them.
//
//     #REPL:2f0:<history> CRLF      what follows begins at offset 0x2f0 of this history (replication/history.h)
//     *3 CRLF $3 CRLF SET ...       each byte of a command is a byte of the stream
//     #REPL+e CRLF                  0xe bytes of the stream are not here: only replicas need them (PING, PUBLISH)
//     #REPL-17 CRLF                 the next 0x17 bytes of commands are not in the stream: a SELECT, or a replica's own writes
//     #REPL:0: CRLF                 up to the next position, the replicas received other commands (redis.set_repl)
//
// Always true: a line stands in front of the first command that it is about, so that a file that lost its end is right up
// to there.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/base/bytes.h"

namespace keel::aof {

// Where a log ends in the replication stream.
struct StreamPlace {
    std::string history;
    std::uint64_t offset = 0;
    bool differs_from_stream = false;  // the replicas received another version of a script in this AOF
};

[[nodiscard]] std::string place_line(const StreamPlace& place);
[[nodiscard]] std::string skip_line(std::uint64_t bytes);
[[nodiscard]] std::string local_line(std::uint64_t bytes);

// What such lines say, for a reader.
class PlaceReader {
  public:
    static constexpr Bytes kPrefix = "#REPL";

    // `log_offset`: bytes of commands in front of the line.
    void read(Bytes line, std::uint64_t log_offset);
    // The place behind so many bytes of commands; nothing if no line said one.
    [[nodiscard]] std::optional<StreamPlace> at(std::uint64_t log_offset) const;
    // How much of the last local range is in front of this offset. A truncated file lacks the rest.
    [[nodiscard]] std::uint64_t local_bytes_before(std::uint64_t log_offset) const;

  private:
    std::string history_;
    std::uint64_t ahead_ = 0;  // the stream's offset less the log's, modulo 2^64
    std::uint64_t local_begin_ = 0;
    std::uint64_t local_bytes_ = 0;
    bool differs_from_stream_ = false;
};

}  // namespace keel::aof
