// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/fingerprints.h"

#include <algorithm>
#include <utility>

#include "datatypes/encodings/hash.h"
#include "datatypes/vector_set/json_fields.h"
#include "protocol/base/size_class.h"

namespace keel::vector_set {

void Fingerprints::Column::set(hnsw::NodeId node, std::uint64_t fingerprint) {
    if (node / kPageNodes >= pages_.size()) pages_.resize(node / kPageNodes + 1);
    CountedPage& page = pages_[node / kPageNodes];
    if (page.used == 0) {
        page.cells = std::make_unique<Page>();
        ++allocated_pages_;
    }
    std::uint64_t& cell = (*page.cells)[node % kPageNodes];
    if (cell != 0) return;  // invariant 1
    cell = std::max<std::uint64_t>(fingerprint, 1);
    ++page.used;
}

void Fingerprints::Column::clear(hnsw::NodeId node) {
    if (page_of(node) == nullptr) return;
    CountedPage& page = pages_[node / kPageNodes];
    if (std::exchange((*page.cells)[node % kPageNodes], 0) == 0 || --page.used > 0) return;
    page.cells.reset();
    --allocated_pages_;
    while (!pages_.empty() && pages_.back().used == 0) pages_.pop_back();
    if (pages_.size() < pages_.capacity() / 4) pages_.shrink_to_fit();
}

const Fingerprints::Column* Fingerprints::find(Bytes field) const {
    const auto found = std::ranges::find(columns_, hash_bytes(field), &Column::name_hash_);
    return found == columns_.end() ? nullptr : &*found;
}

std::size_t Fingerprints::memory() const {
    std::size_t bytes = vector_allocation_size(columns_);
    for (const Column& column : columns_)
        bytes += vector_allocation_size(column.pages_) + column.allocated_pages_ * allocation_size(sizeof(Page));
    return bytes;
}

void Fingerprints::set(hnsw::NodeId node, Bytes attributes) {
    if (node < kPageNodes) return;
    for (Column& column : columns_) column.clear(node);
    std::erase_if(columns_, [](const Column& column) { return column.allocated_pages_ == 0; });
    for (JsonItems items = JsonItems::of_object(attributes); const auto item = items.next();) {
        const std::uint64_t name_hash = hash_bytes(item->name);
        auto column = std::ranges::find(columns_, name_hash, &Column::name_hash_);
        if (column == columns_.end()) {
            if (columns_.size() == kMaxColumns) continue;
            column = columns_.emplace(column);
            column->name_hash_ = name_hash;
        }
        column->set(node, hash_bytes(item->value));
    }
}

}  // namespace keel::vector_set
