// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/top_k/heap.h"

#include <algorithm>

#include "datatypes/encodings/relocate.h"
#include "protocol/base/size_class.h"
#include "protocol/base/string_memory.h"

namespace keel::top_k {

Heap::Heap(const Heap& other) : slots_(other.slots_.size()) {
    for (const auto& [item, count] : other.slots_) {
        if (item) fill(item->position, item->text, item->fingerprint, count);
    }
}

std::unique_ptr<Heap::Item> Heap::offer(Bytes text, std::uint32_t fingerprint, std::uint32_t count) {
    if (count == 0 || count < slots_.front().count) return nullptr;
    if (const auto found = index_.find(text); found != index_.end()) {
        const std::uint32_t position = found->second->position;
        slots_[position].count = std::max(slots_[position].count, count);
        sift_down(position);
        return nullptr;
    }
    std::unique_ptr<Item> expelled = std::move(slots_.front().item);
    if (expelled) {
        index_.erase(expelled->text);
        text_bytes_ -= allocation_size(expelled->text);
    }
    fill(0, text, fingerprint, count);
    sift_down(0);
    return expelled;
}

void Heap::fill(std::uint32_t position, Bytes text, std::uint32_t fingerprint, std::uint32_t count) {
    auto item = std::make_unique<Item>(Item{std::string{text}, fingerprint, position});
    index_[item->text] = item.get();
    text_bytes_ += allocation_size(item->text);
    slots_[position] = {std::move(item), count};
}

// An item passes a child with an equal count in its first step only. That gives the expelled items and the list order
// of Redis' documentation and of its clients' tests.
void Heap::sift_down(std::uint32_t start) {
    const std::uint32_t count = slots_[start].count;
    for (std::uint32_t position = start; 2 * position + 1 < slots_.size();) {
        std::uint32_t child = 2 * position + 1;
        if (child + 1 < slots_.size() && slots_[child + 1].count < slots_[child].count) ++child;
        if (slots_[child].count > count || (slots_[child].count == count && position != start)) return;
        std::swap(slots_[position], slots_[child]);
        if (slots_[position].item) slots_[position].item->position = position;
        slots_[child].item->position = child;
        position = child;
    }
}

std::vector<const Heap::Slot*> Heap::ranking() const {
    std::vector<const Slot*> ranked;
    ranked.reserve(item_count());
    for (const Slot& slot : slots_) {
        if (slot.item) ranked.push_back(&slot);
    }
    std::sort(ranked.begin(), ranked.end(),
              [](const Slot* a, const Slot* b) { return a->count != b->count ? a->count > b->count : a < b; });
    return ranked;
}

std::size_t Heap::memory() const {
    constexpr std::size_t kNodeBytes = sizeof(Index::value_type) + 2 * sizeof(void*);  // with a link and the hash
    constexpr std::size_t kItemBytes = allocation_size(sizeof(Item)) + allocation_size(kNodeBytes);
    const std::size_t buckets = index_.bucket_count() == 1 ? 0 : index_.bucket_count();  // a single one is inline
    return vector_allocation_size(slots_) + allocation_size(buckets * sizeof(void*)) + item_count() * kItemBytes +
           text_bytes_;
}

std::uint64_t Heap::compact(std::uint64_t cursor) {
    constexpr std::size_t kMaxCopiedItems = 128;
    constexpr std::size_t kMaxHashedBytes = std::size_t{16} * 1024;
    if (cursor == 0) relocate_vector(slots_);
    if (cursor == 0 && index_.size() <= kMaxCopiedItems) index_ = Index{index_};  // the only way to move its buckets
    return compact_some(cursor, slots_.size(), [this](std::size_t position) {
        std::unique_ptr<Item>& item = slots_[position].item;
        if (!item || item->text.size() > kMaxHashedBytes) return;
        const auto node = index_.extract(item->text);  // it is freed last, so that the new node has another address
        relocate_object(item);
        relocate_text(item->text);
        index_.emplace(item->text, item.get());
    });
}

}  // namespace keel::top_k
