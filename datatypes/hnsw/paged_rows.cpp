// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/hnsw/paged_rows.h"

#include <algorithm>
#include <cstring>
#include <limits>

#include "datatypes/encodings/relocate.h"
#include "protocol/base/check.h"
#include "protocol/base/size_class.h"

namespace keel::hnsw {

namespace {
constexpr std::size_t kMinPageBytes = std::size_t{256} * 1024;
constexpr std::size_t kMinRowsPerPage = 4;
constexpr std::size_t kMinPageSlots = kMinSizeClassStep / sizeof(void*);  // so that memory() is exact
// The last page grows by this fraction of all rows.
constexpr std::size_t kGrowthDivisor = 128;
}  // namespace

PagedRows::PagedRows(std::size_t row_bytes)
    : row_bytes_(static_cast<std::uint32_t>(row_bytes)),
      rows_per_page_(static_cast<std::uint32_t>(std::max(kMinPageBytes / row_bytes, kMinRowsPerPage))),
      reciprocal_(std::numeric_limits<std::uint64_t>::max() / rows_per_page_ + 1) {
    pages_.reserve(kMinPageSlots);
}

PagedRows::PagedRows(PagedRows&& other) noexcept
    : pages_(std::move(other.pages_)),
      row_bytes_(other.row_bytes_),
      rows_per_page_(other.rows_per_page_),
      reciprocal_(other.reciprocal_),
      size_(std::exchange(other.size_, 0)),
      last_page_bytes_(other.last_page_bytes_) {}

std::size_t PagedRows::page_bytes() const { return round_to_size_class(std::size_t{rows_per_page_} * row_bytes_); }

std::size_t PagedRows::memory() const {
    return vector_allocation_size(pages_) +
           (pages_.empty() ? 0 : (pages_.size() - 1) * page_bytes() + last_page_bytes_);
}

// Leaves space for at least one more row.
void PagedRows::resize_last_page() {
    const std::size_t used = rows_in_last_page();
    const std::size_t bytes =
        std::min(page_bytes(), round_to_size_class((used + 1 + size_ / kGrowthDivisor) * row_bytes_));
    auto page = std::make_unique_for_overwrite<char[]>(bytes);
    std::copy_n(pages_.back().get(), used * row_bytes_, page.get());
    pages_.back() = std::move(page);
    last_page_bytes_ = static_cast<std::uint32_t>(bytes);
}

char* PagedRows::push_back() {
    KEEL_CHECK(size_ < std::numeric_limits<std::uint32_t>::max());
    if (size_ == pages_.size() * rows_per_page_) {
        pages_.emplace_back();
        last_page_bytes_ = 0;
    }
    if ((rows_in_last_page() + 1) * row_bytes_ > last_page_bytes_) resize_last_page();
    return find(size_++);
}

void PagedRows::remove(std::uint32_t index) {
    KEEL_CHECK(index < size_);
    if (index != --size_) std::memcpy(find(index), find(size_), row_bytes_);
    if (rows_in_last_page() == 0) {
        pages_.pop_back();
        last_page_bytes_ = static_cast<std::uint32_t>(page_bytes());
        if (pages_.size() >= kMinPageSlots && pages_.size() < pages_.capacity() / 4) pages_.shrink_to_fit();
    } else if (2 * (std::size_t{size_} + 1) * row_bytes_ < last_page_bytes_) {
        resize_last_page();
    }
}

void PagedRows::relocate() {
    relocate_vector(pages_);
    if (!pages_.empty()) relocate_bytes(pages_.back(), last_page_bytes_);
}

}  // namespace keel::hnsw
