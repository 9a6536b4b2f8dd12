// SPDX-License-Identifier: BSD-3-Clause
//
// What the AR* commands share: parsing of indexes, replies, and the common part of their definitions.
#pragma once

#include <absl/container/inlined_vector.h>

#include <span>

#include "datatypes/array/array.h"
#include "datatypes/command/precomputation.h"
#include "datatypes/extension/extension.h"

namespace keel::array {

extern const std::span<const CommandSpec> kWriteCommands;
extern const std::span<const CommandSpec> kReadCommands;
extern const std::span<const CommandSpec> kRangeCommands;
extern const std::span<const CommandSpec> kAggregateCommands;
extern const std::span<const CommandSpec> kInfoCommands;

constexpr CommandSpec array_command(CommandSpec spec) {
    spec.categories = Category::array;
    if (has(spec.flags, Flag::write)) spec.needs_release = Release::v0_2;
    spec.group = Group::array;
    spec.since = "8.8.0";
    return spec;
}

using Indexes = absl::InlinedVector<Index, 16>;

Result<Index> parse_index(Bytes text, Index max = kMaxIndex);
// Parses every `step`th argument.
Status parse_indexes(std::span<const Bytes> arguments, std::size_t step, Indexes& indexes);
Result<Range> next_range(Args& args);

// Null if the entry is null or has another type.
[[nodiscard]] const Array* array_in(const Entry* entry);

// A number from 2^63 on is a big number in RESP3, and a string in RESP2.
void reply_unsigned(Reply& reply, std::uint64_t number);
void reply_element(Reply& reply, const Element& element);

}  // namespace keel::array
