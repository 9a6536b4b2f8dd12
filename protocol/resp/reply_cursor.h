// SPDX-License-Identifier: BSD-3-Clause
//
// Reads replies in their encoded form, for code that forwards most of what it receives. ReplyReader builds a tree instead.
//
//     ReplyCursor in{bytes};
//     for (std::size_t left = in.aggregate(); left != 0; --left) out.raw(in.raw());
//     if (in.has_failed()) ...
#pragma once

#include <cstddef>
#include <cstdint>

#include "protocol/base/bytes.h"

namespace keel {

// Finds the end of one reply in a stream.
class ReplyFramer {
  public:
    // Returns how many bytes belong to the reply. An unfinished line is left in the input.
    [[nodiscard]] std::size_t feed(Bytes input);
    [[nodiscard]] bool is_complete() const { return values_ == 0 && text_bytes_ == 0 && !has_failed_; }
    [[nodiscard]] bool has_failed() const { return has_failed_; }

  private:
    void begin_value(Bytes line);

    std::uint64_t values_ = 1;      // that have not begun
    std::uint64_t text_bytes_ = 0;  // the rest of a bulk string, with its CRLF
    bool has_failed_ = false;
};

// Invariant: after a value of an unexpected type or the end of the input, every call returns 0 or an empty text.
class ReplyCursor {
  public:
    explicit ReplyCursor(Bytes input) : rest_(input) {}

    // The first byte of the next value.
    [[nodiscard]] char type() const { return rest_.empty() ? '\0' : rest_.front(); }
    [[nodiscard]] Bytes rest() const { return rest_; }
    [[nodiscard]] bool has_failed() const { return has_failed_; }
    void fail();

    // Reads the header of an array, set or map, and returns the number of values in it: two for each pair. The rest of the
    // input is long enough for them.
    std::size_t aggregate();
    // These three accept strings, errors and numbers.
    Bytes text();
    std::int64_t integer();
    double number();
    bool accept_null();
    // The whole next value. O(its elements)
    Bytes raw();

  private:
    Bytes line();

    Bytes rest_;
    bool has_failed_ = false;
};

}  // namespace keel
