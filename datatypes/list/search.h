// SPDX-License-Identifier: BSD-3-Clause
//
// An element that is looked for: its text, and the integer it stands for, worked out once. And the search for it.
#pragma once

#include <deque>
#include <limits>
#include <optional>
#include <string>

#include "datatypes/command/precomputation.h"
#include "datatypes/encodings/listpack.h"
#include "datatypes/list/list.h"

namespace keel::list {

class Wanted {
  public:
    explicit Wanted(Bytes text) : text_(text), integer_(listpack_integer(text)) {}
    [[nodiscard]] bool matches(const ListpackItem& item) const {
        return item.is_integer ? integer_ && *integer_ == item.integer : item.text == text_;
    }

  private:
    Bytes text_;
    std::optional<std::int64_t> integer_;
};

struct Search {
    static constexpr std::size_t kAll = std::numeric_limits<std::size_t>::max();

    std::size_t skip = 0;  // matches to pass over
    bool from_tail = false;
    bool counted = false;          // reply with a list of indices
    std::size_t most = 1;          // matches to report
    std::size_t looked_at = kAll;  // elements to look at
};

// A search in a long list, for LPOS, LINSERT and LREM.
class LongSearch final : public Precomputation {
  public:
    // `entry` may be null, or of another type.
    [[nodiscard]] static std::unique_ptr<Precomputation> plan(const Context& cx, const Entry* entry, Bytes value,
                                                              const Search& search);

    LongSearch(const Context& cx, const List& list, Bytes value, const Search& search)
        : reply(cx), list_(list), value_(value), search_(search) {}

    [[nodiscard]] std::uint64_t estimated_ns() const override;
    Steps compute() override;

    std::size_t matches = 0;
    PrecomputedReply reply;           // their indexes, if the search is `counted`
    std::deque<std::size_t> indexes;  // otherwise

  private:
    const List list_;
    const std::string value_;
    const Search search_;
};

}  // namespace keel::list
