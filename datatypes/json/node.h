// SPDX-License-Identifier: BSD-3-Clause
//
// Node: a read-only view of a JSON value, the size of a pointer. Any change to its document invalidates it.
//
//     for (const Child& child : node) ...        the elements or members, in order; none for a scalar
#pragma once

#include <iterator>
#include <optional>
#include <span>

#include "datatypes/json/encoding.h"
#include "protocol/base/bytes.h"

namespace keel::json {

// The child indexes that lead from the root to a value.
using Location = std::span<const std::uint32_t>;

struct Child;
class ChildIterator;
class PagedContainer;

class Node {
  public:
    // JSON null.
    Node() = default;
    explicit Node(const char* encoded) : at_(encoded) {}

    // Kind::integer is what fits int64. Kind::number is a finite double, or an integer from 2^63 to 2^64 - 1.
    [[nodiscard]] Kind kind() const { return encoding::kTags[tag()].kind; }
    [[nodiscard]] bool is_numeric() const { return kind() == Kind::integer || kind() == Kind::number; }
    [[nodiscard]] bool is_container() const { return kind() >= Kind::array; }

    // Each of these requires the matching kind. number() also converts integers.
    [[nodiscard]] bool boolean() const { return tag() == encoding::kTrue; }
    [[nodiscard]] std::int64_t integer() const;
    [[nodiscard]] double number() const;
    // Without escapes. Valid UTF-8, unless it came from Valkey.
    [[nodiscard]] Bytes string() const { return tag() < encoding::kSmallInteger ? Bytes{at_ + 1, tag()} : long_text(); }
    // The value, if it is an integer of at least 2^63.
    [[nodiscard]] std::optional<std::uint64_t> large_unsigned() const;

    // The number of children; 0 for a scalar. O(1).
    [[nodiscard]] std::uint32_t size() const;
    // An element or a member's value; index < size(). Like find(), it scans at most one page of 255 entries.
    [[nodiscard]] Node at(std::uint32_t index) const;
    // Empty if this is not an object, or has no such member.
    [[nodiscard]] std::optional<Child> find(Bytes name) const;

    [[nodiscard]] ChildIterator begin() const;
    [[nodiscard]] static std::default_sentinel_t end() { return {}; }

    // ---- For the storage code

    [[nodiscard]] const char* address() const { return at_; }
    [[nodiscard]] Bytes encoded() const { return {at_, encoding::skip(at_)}; }
    // The entries of a packed container.
    [[nodiscard]] Bytes body() const { return encoded().substr(encoding::kTags[tag()].fixed_bytes); }
    // Null unless this is a paged container.
    [[nodiscard]] PagedContainer* paged() const {
        return tag() < encoding::kPagedArray ? nullptr : static_cast<PagedContainer*>(encoding::field_of<void*>(at_));
    }

  private:
    static constexpr char kEncodedNull[16] = {static_cast<char>(encoding::kNull)};

    [[nodiscard]] unsigned tag() const { return encoding::tag_of(at_); }
    [[nodiscard]] Bytes long_text() const;

    const char* at_ = kEncodedNull;
};

struct Child {
    std::uint32_t index = 0;
    Bytes name;  // empty in an array
    Node value;
};

class ChildIterator {
  public:
    // Starts at child `first`, or at the end if there is none.
    ChildIterator(Node container, std::uint32_t first);

    const Child& operator*() const { return child_; }
    const Child* operator->() const { return &child_; }
    ChildIterator& operator++();
    bool operator==(std::default_sentinel_t) const { return child_.index >= size_; }

  private:
    void seek();
    void read_entry(const char* entry);

    Node container_;
    std::uint32_t size_;
    std::uint32_t page_end_ = 0;  // the index of the first child of the next page
    Child child_;
};

inline ChildIterator Node::begin() const { return {*this, 0}; }

// Searches the entries of an object, the first of which has the index `first`.
[[nodiscard]] std::optional<Child> find_member(Bytes entries, std::uint32_t first, Bytes name);

// Whether 1 equals 1.0.
enum class NumberEquality : std::uint8_t { by_value, by_kind_and_value };

// Deep equality. The order of members is ignored.
[[nodiscard]] bool equal(Node a, Node b, NumberEquality numbers = NumberEquality::by_value);

// The number of nested containers: 0 for a scalar. Visits the whole value.
[[nodiscard]] std::size_t depth_of(Node node);

}  // namespace keel::json
