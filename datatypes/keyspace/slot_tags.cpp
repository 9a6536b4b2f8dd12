// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/slot_tags.h"

#include <array>
#include <vector>

#include "datatypes/keyspace/slot.h"

namespace keel {

Bytes tag_of_slot(unsigned slot) {
    using Tag = std::array<char, 3>;
    static const std::vector<Tag> kTags = [] {
        constexpr Bytes kChars{"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"};
        constexpr std::size_t kBase = kChars.size();
        std::vector<Tag> tags(kSlotCount);
        for (std::size_t i = kBase * kBase * kBase; i-- > 0;) {
            const Tag tag{kChars[i / kBase / kBase], kChars[i / kBase % kBase], kChars[i % kBase]};
            tags[crc16({tag.data(), tag.size()}) % kSlotCount] = tag;
        }
        return tags;
    }();
    return {kTags[slot].data(), kTags[slot].size()};
}

}  // namespace keel
