// SPDX-License-Identifier: BSD-3-Clause
//
// Shared by the commands of count-min, top-k and t-digest, whose keys must be created before they are used.
#pragma once

#include <initializer_list>
#include <utility>

#include "datatypes/extension/extension.h"
#include "protocol/base/number.h"

namespace keel::sketch {

// Turns the null result of extension::read() or extension::write() into an error.
template <typename T>
Result<T*> require(Result<T*> found, const ErrorText& if_missing) {
    if (found && *found == nullptr) return if_missing;
    return found;
}

inline Result<std::uint64_t> next_positive(Args& args, const ErrorText& if_invalid) {
    const std::int64_t value = parse_integer(args.next<Bytes>()).value_or(0);
    if (value < 1) return if_invalid;
    return static_cast<std::uint64_t>(value);
}

// Looks up the sources of a merge. Look up the destination first: cx.write() may replace a pinned payload by a copy.
template <typename T>
Result<std::vector<const T*>> read_sources(Context& cx, std::span<const Bytes> keys, const ErrorText& if_missing) {
    std::vector<const T*> sources;
    for (const Bytes key : keys) {
        KEEL_TRY(const T* const source, require(extension::read<T>(cx, Key{key}), if_missing));
        sources.push_back(source);
    }
    return sources;
}

// Replies with a map of integers. The caller appends `more_fields` further pairs.
inline void reply_info(Reply& reply, std::initializer_list<std::pair<Bytes, std::uint64_t>> fields,
                       std::size_t more_fields = 0) {
    reply.map(fields.size() + more_fields);
    for (const auto& [name, value] : fields) {
        reply.simple(name);
        reply.integer(static_cast<std::int64_t>(value));
    }
}

}  // namespace keel::sketch
