// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/core/active_times.h"

#include <algorithm>

#include "datatypes/stream/stream.h"
#include "protocol/base/number.h"

namespace keel::stream {

std::string encode_active_times(const ValueRef& stream) {
    std::string encoded;
    const auto append = [&encoded](UnixMs time) { encoded.append(integer_text(time)).push_back(' '); };
    bool needed = false;
    for (const auto& [group_name, group] : static_cast<const Stream*>(stream.payload)->groups()) {
        if (group->released_count() != 0 && group->find(kPlaceholderConsumer) == nullptr) append(-1);
        for (const auto& [name, consumer] : group->consumers()) {
            append(consumer->active_at);
            needed = needed || consumer->active_at != consumer->seen_at;
        }
    }
    if (!needed) encoded.clear();
    return encoded;
}

void restore_active_times(const ValueRef& stream, Bytes encoded) {
    const Groups& groups = static_cast<const Stream*>(stream.payload)->groups();
    std::size_t consumers = 0;
    for (const auto& [name, group] : groups) consumers += group->consumers().size();
    if (static_cast<std::size_t>(std::ranges::count(encoded, ' ')) != consumers) return;
    for (const auto& [group_name, group] : groups) {
        for (const auto& [name, consumer] : group->consumers()) {
            const Bytes time = encoded.substr(0, encoded.find(' '));
            consumer->active_at = std::max<UnixMs>(parse_integer(time).value_or(consumer->seen_at), -1);
            encoded.remove_prefix(time.size() + 1);
        }
    }
}

}  // namespace keel::stream
