// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/commands.h"

#include <charconv>

namespace keel::array {

namespace {
constexpr ErrorText kInvalidIndex{"ERR invalid array index"};
}  // namespace

// Redis accepts and propagates every spelling that strtoull() does, except a negative 64-bit integer.
Result<Index> parse_index(Bytes text, Index max) {
    bool is_negated = false;
    if (!text.empty() && text.front() < '0') [[unlikely]] {
        if (parse_integer(text)) return kInvalidIndex;
        text.remove_prefix(std::min(text.find_first_not_of(" \t\n\v\f\r"), text.size()));
        is_negated = text.starts_with('-');
        if (is_negated || text.starts_with('+')) text.remove_prefix(1);
    }
    Index index = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), index);
    if (is_negated) index = 0 - index;
    if (error != std::errc{} || (end != text.end() && *end != '\0') || index > max) return kInvalidIndex;
    return index;
}

Status parse_indexes(std::span<const Bytes> arguments, std::size_t step, Indexes& indexes) {
    for (std::size_t i = 0; i < arguments.size(); i += step) {
        KEEL_TRY(const Index index, parse_index(arguments[i]));
        indexes.push_back(index);
    }
    return {};
}

Result<Range> next_range(Args& args) {
    KEEL_TRY(const Index start, parse_index(args.next<Bytes>()));
    KEEL_TRY(const Index end, parse_index(args.next<Bytes>()));
    return Range{start, end};
}

const Array* array_in(const Entry* entry) {
    return entry != nullptr && entry->type() == Type::array ? static_cast<const Array*>(entry->payload()) : nullptr;
}

void reply_unsigned(Reply& reply, std::uint64_t number) {
    if (std::in_range<std::int64_t>(number)) return reply.integer(static_cast<std::int64_t>(number));
    Digits digits{};
    reply.big_number({digits.data(), write_unsigned(digits.data(), number)});
}

void reply_element(Reply& reply, const Element& element) {
    if (element.integer) return reply.bulk(*element.integer);
    if (element.block != nullptr) return reply.bulk(*element.block);
    reply.bulk(element.text);
}

}  // namespace keel::array
