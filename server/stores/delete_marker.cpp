// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/delete_marker.h"

#include <vector>

#include "datatypes/keyspace/slot.h"
#include "protocol/base/number.h"

namespace keel::stores {

namespace {

std::vector<int> smallest_numbers_by_slot() {
    std::vector<int> numbers(kSlotCount, -1);
    for (int number = 0, left = kSlotCount; left > 0; ++number) {
        int& smallest = numbers[slot_of(std::to_string(number))];
        if (smallest != -1) continue;
        smallest = number;
        --left;
    }
    return numbers;
}

}  // namespace

std::string marker_of(Bytes key, Bytes prefix) {
    static const std::vector<int> tags = smallest_numbers_by_slot();
    char tag[kIntegerChars];
    const std::size_t tag_size = write_integer(tag, tags[slot_of(key)]);
    std::string name;
    name.reserve(prefix.size() + tag_size + 1 + key.size());
    (name.append(prefix).append(tag, tag_size) += '}').append(key);
    return name;
}

std::optional<Bytes> key_of_marker(Bytes name) {
    if (!has_marker_prefix(name)) return std::nullopt;
    const Bytes key = name.substr(name.find('}') + 1);
    return marker_of(key, name.substr(0, name.find('{') + 1)) == name ? std::optional{key} : std::nullopt;
}

}  // namespace keel::stores
