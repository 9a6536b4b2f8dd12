// SPDX-License-Identifier: BSD-3-Clause
//
// A RESP2 reply in one buffer, read item by item. For a batch, building a tree of ReplyValue would take about as long
// as writing the rows to SQLite.
//
// Invariant: a text is followed by a NUL, as libpq needs, and stays valid when the reply is moved.
#pragma once

#include "protocol/base/check.h"
#include "tools/client/connection.h"

namespace keel::connector {

class FlatReply {
  public:
    // An error reply is an Error.
    [[nodiscard]] Status receive(client::Connection& connection);
    // Takes the next bytes, and returns whether the reply is complete.
    [[nodiscard]] Result<bool> append(Bytes input);

    // ---- Reading in order. An item of another type reads as 0 or empty, and makes the reply invalid.

    [[nodiscard]] bool is_at_text() const { return next_ < items_.size() && items_[next_].type == '$'; }
    std::int64_t integer() { return take(':').number; }
    // The number of elements, which follow. Null reads as an empty array.
    std::size_t array() { return static_cast<std::size_t>(take('*').number); }
    Bytes text() {
        const Item item = take('$');
        KEEL_DCHECK(!is_valid_ || bytes_[item.offset + static_cast<std::size_t>(item.number)] == '\0');
        return {bytes_.data() + item.offset, static_cast<std::size_t>(item.number)};
    }
    [[nodiscard]] bool was_read_exactly() const { return is_valid_ && next_ == items_.size(); }
    [[nodiscard]] std::size_t item_count() const { return items_.size(); }

  private:
    struct Item {
        char type = 0;
        std::int64_t number = 0;  // the value, the length or the number of elements
        std::size_t offset = 0;   // of a text
    };

    Status scan();
    Item take(char type) {
        is_valid_ = is_valid_ && next_ < items_.size() && items_[next_].type == type;
        return is_valid_ ? items_[next_++] : Item{};
    }

    std::vector<char> bytes_;
    std::vector<Item> items_;
    std::size_t scanned_bytes_ = 0;
    std::size_t missing_items_ = 1;
    std::size_t next_ = 0;
    bool is_valid_ = true;
};

}  // namespace keel::connector
