// SPDX-License-Identifier: BSD-3-Clause
//
// The JSON fields of an audit line.
//
// Invariants:
//   1. The output is printable ASCII. Any other byte, and the backslash, becomes the text \xNN, which is reversible.
//   2. The output is bounded. What is cut is marked with "truncated":true.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

// Each field begins with a comma, so that fields can be concatenated.
class AuditFields {
  public:
    static constexpr std::size_t kMaxStringBytes = 512;
    static constexpr std::size_t kMaxListBytes = 8192;  // of output; no element begins beyond it

    void clear() {
        text_.clear();
        is_truncated_ = false;
    }
    void add_string(Bytes name, Bytes value);
    void add_integer(Bytes name, std::int64_t value);
    void add_null(Bytes name);
    void add_list(Bytes name, std::span<const Bytes> values);
    // The last field.
    void add_outcome(Bytes outcome, Bytes error_code = {});

    [[nodiscard]] Bytes text() const { return text_; }

  private:
    void append_name(Bytes name);
    void append_string(Bytes value);

    std::string text_;
    bool is_truncated_ = false;
};

// Puts the sequence number and the time in front of the fields.
class AuditLineFormatter {
  public:
    // The result is valid until the next call.
    Bytes format(std::uint64_t sequence, std::int64_t unix_us, const AuditFields& fields);

  private:
    std::string line_;
    std::int64_t cached_second_ = -1;
    std::string cached_time_;
};

}  // namespace keel
