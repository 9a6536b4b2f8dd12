// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/encodings/listpack_index.h"

#include <array>
#include <bit>

#include "datatypes/encodings/hash.h"

namespace keel {

ListpackView::Place ListpackIndex::find(const ListpackView& list, Bytes text, unsigned skip) {
    constexpr unsigned kLinearSearches = 4;
    constexpr std::size_t kMinEntries = 24;
    if (offsets_.empty()) {
        if (!is_allowed_ || ++searches_ <= kLinearSearches || list.count() < kMinEntries)
            return list.find(list.first(), text, skip);
        build(list, skip);
    }
    const std::size_t mask = offsets_.size() - 1;
    for (std::size_t slot = hash_bytes(text) & mask; offsets_[slot] != 0; slot = (slot + 1) & mask) {
        const ListpackView::Place at = list.data() + offsets_[slot];
        if (list.get(at) == text) return at;
    }
    return nullptr;
}

void ListpackIndex::build(const ListpackView& list, unsigned skip) {
    offsets_.resize(std::bit_ceil(4 * (list.count() / (skip + 1) + 1)));
    const std::size_t mask = offsets_.size() - 1;
    for (ListpackView::Place at = list.first(); at != nullptr;) {
        std::array<char, 24> digits;
        std::size_t slot = hash_bytes(list.get(at).as_text(digits)) & mask;
        while (offsets_[slot] != 0) slot = (slot + 1) & mask;
        offsets_[slot] = static_cast<std::uint32_t>(at - list.data());
        for (unsigned i = 0; i <= skip && at != nullptr; ++i) at = list.next(at);
    }
}

}  // namespace keel
