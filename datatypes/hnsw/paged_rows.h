// SPDX-License-Identifier: BSD-3-Clause
//
// PagedRows: an array of equally long rows of bytes, which grows and shrinks at its end without a stall.
//
// A page holds as many rows as fill a size class of the allocator. The last page is smaller while the array is, so that
// neither a tiny nor a large array wastes more than a few percent.
//
// Invariants:
//   1. All pages but the last are full, and the last is not empty.
//   2. push_back() and remove() may move the rows of the last page.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace keel::hnsw {

class PagedRows {
  public:
    explicit PagedRows(std::size_t row_bytes);
    PagedRows(PagedRows&& other) noexcept;

    [[nodiscard]] std::uint32_t size() const { return size_; }
    [[nodiscard]] std::size_t memory() const;

    [[nodiscard]] const char* operator[](std::uint32_t index) const { return find(index); }
    [[nodiscard]] char* operator[](std::uint32_t index) { return find(index); }

    // The new row is not initialized.
    char* push_back();
    // The last row takes its place.
    void remove(std::uint32_t index);
    // Compaction: moves the last page, as only that one can be small.
    void relocate();

  private:
    [[nodiscard]] char* find(std::uint32_t index) const {
        __extension__ using Wide = unsigned __int128;
        const auto page = static_cast<std::size_t>(Wide{reciprocal_} * index >> 64);  // index / rows_per_page_
        return pages_[page].get() + (index - page * rows_per_page_) * row_bytes_;
    }
    [[nodiscard]] std::size_t page_bytes() const;
    [[nodiscard]] std::size_t rows_in_last_page() const { return size_ - (pages_.size() - 1) * rows_per_page_; }
    void resize_last_page();

    std::vector<std::unique_ptr<char[]>> pages_;
    std::uint32_t row_bytes_;
    std::uint32_t rows_per_page_;
    std::uint64_t reciprocal_;
    std::uint32_t size_ = 0;
    std::uint32_t last_page_bytes_ = 0;
};

}  // namespace keel::hnsw
