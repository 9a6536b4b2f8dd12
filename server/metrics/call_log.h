// SPDX-License-Identifier: BSD-3-Clause
//
// Commands worth a second look, the newest first: those that took long (commandlog-execution-slower-than), that were
// large themselves (commandlog-request-larger-than), and whose replies were (commandlog-reply-larger-than).
//
// Always true: the number and length of an entry's arguments are limited (then "... (N more ...)"), so that a
// log's size is bounded whatever clients send. A long log also drops its oldest entries beyond its share of the pool.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

class CallLog {
  public:
    struct Entry {
        std::uint64_t id;
        std::int64_t time_s;   // Unix time
        std::uint64_t figure;  // microseconds or bytes, whatever the log is about
        std::vector<std::string> words;
        std::string peer;
        std::string client_name;
    };

    void add(std::span<const Bytes> words, std::uint64_t figure, std::int64_t now_s, Bytes peer, Bytes client_name,
             std::uint64_t max_entries);
    // For new entries. `arguments` is at least 2.
    void set_entry_limits(std::size_t arguments, std::size_t argument_bytes) {
        max_arguments_ = arguments;
        max_argument_bytes_ = argument_bytes;
    }
    void reset() { trim(0); }
    void trim(std::uint64_t max_entries);
    void set_max_bytes(std::uint64_t bytes);
    [[nodiscard]] std::uint64_t memory_bytes() const { return bytes_; }
    [[nodiscard]] const std::deque<Entry>& entries() const { return entries_; }

  private:
    std::deque<Entry> entries_;
    std::uint64_t bytes_ = 0;
    std::uint64_t max_bytes_ = UINT64_MAX;
    std::uint64_t next_id_ = 0;
    std::size_t max_arguments_ = 32;
    std::size_t max_argument_bytes_ = 128;
};

struct CallLogs {
    CallLog slow;
    CallLog large_request;
    CallLog large_reply;

    // By the name that COMMANDLOG gives it; null if it gives none.
    [[nodiscard]] CallLog* find(Bytes name);
    // For each of them.
    void set_max_bytes(std::uint64_t bytes);
    [[nodiscard]] std::uint64_t memory_bytes() const;
};

}  // namespace keel
