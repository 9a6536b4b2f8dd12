// SPDX-License-Identifier: BSD-3-Clause
//
// PagedContainer: an array or object that is too large to be packed, or has an external child. Its entries are stored
// in order in pages, and a change rewrites only the pages that it touches.
//
//     front_: | page 0 | page 1 | page 2 |         back_: | page 5 | page 4 | page 3 |
//                                 `- the current page, where changes are made
//
// The two stacks form a gap buffer. Pages in front_ record their distance from the first entry and pages in back_
// their distance from the end, so a change renumbers no page. Moving the gap costs O(distance in pages), so changes
// in ascending or descending order take linear time in total.
//
// Invariants:
//   1. No page is empty. A page with several entries is within the limits of encoding.h.
//   2. In an object, the label of a page exceeds that of the previous page by at least the previous page's number of
//      entries. A split therefore always finds unused labels. This holds because members are added only at the end.
//   3. memory() is current, provided that every change within a child is reported to account_for_child().
#pragma once

#include <memory>
#include <vector>

#include "datatypes/json/external.h"

namespace keel::json {

class MemberIndex;

struct PageView {
    Entries entries;
    std::uint32_t first;  // the index of the first entry
};

class PagedContainer {
  public:
    PagedContainer(Kind kind, Entries entries);
    PagedContainer(const PagedContainer& other);
    PagedContainer(PagedContainer&&) noexcept = default;
    PagedContainer& operator=(const PagedContainer&) = delete;
    ~PagedContainer();

    [[nodiscard]] std::uint32_t size() const { return size_; }
    // Includes all descendants. O(1).
    [[nodiscard]] std::size_t memory() const;
    // Whether it has shrunk to half the limits of a packed container. The margin avoids repeated conversions.
    [[nodiscard]] bool should_be_packed() const;

    [[nodiscard]] PageView page_of(std::uint32_t index) const { return view(page_number_of(index)); }
    [[nodiscard]] std::optional<Child> find(Bytes name) const;

    // The container must not be empty. For an object, `index` must be size() and the names must be new.
    void insert(std::uint32_t index, Entries entries);
    void erase(std::uint32_t index, std::uint32_t count);
    // `old` is the value of child `index`. Takes ownership of `encoded`.
    void replace(std::uint32_t index, Node old, Bytes encoded);
    void account_for_child(std::size_t memory_before, std::size_t memory_after) {
        child_memory_ += memory_after - memory_before;
    }
    // See compact_external().
    std::uint64_t compact(CompactionPart::Range range, CompactionPart& part);

  private:
    struct Page {
        std::unique_ptr<char[]> data;
        std::uint32_t distance;  // of the first entry
        std::uint32_t label;     // identifies the page in index_
        std::uint16_t size;      // of data
        std::uint8_t count;
        bool has_externals;

        [[nodiscard]] Bytes bytes() const { return {data.get(), size}; }
    };

    [[nodiscard]] std::size_t page_count() const { return front_.size() + back_.size(); }
    [[nodiscard]] const Page& page(std::size_t number) const;
    [[nodiscard]] PageView view(std::size_t number) const;
    [[nodiscard]] std::size_t page_number_of(std::uint32_t index) const;

    const Page& make_current(std::size_t number);
    void push_page(Entries entries, std::uint32_t first, std::uint32_t label);
    Page pop_page();
    void push_pages(Entries entries, std::uint32_t first, std::uint32_t label);
    void rewrite_current(Entries removed, Entries added);
    void merge_with_previous(std::size_t number);

    void build_index();
    void relabel(Bytes entries, std::uint32_t from, std::uint32_t to);
    std::uint64_t compact_children(PageView page, CompactionPart::Range first_child, CompactionPart& part);

    Kind kind_;
    std::uint32_t size_;
    std::size_t page_memory_ = 0;
    std::size_t child_memory_ = 0;
    std::vector<Page> front_;
    std::vector<Page> back_;
    std::unique_ptr<MemberIndex> index_;  // null for an array
};

// Returns `whole` with `part`, which points into it, replaced.
[[nodiscard]] std::string spliced(Bytes whole, Bytes part, Bytes replacement);
// The bytes of `count` entries, starting with entry `first`.
[[nodiscard]] Bytes entry_range(Kind kind, Bytes entries, std::uint32_t first, std::uint32_t count);

}  // namespace keel::json
