// SPDX-License-Identifier: BSD-3-Clause
//
// What the V* commands share: arguments, errors and parts of replies.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "datatypes/command/slicer.h"
#include "datatypes/extension/extension.h"
#include "datatypes/vector_set/vector_set.h"

namespace keel::vector_set {

inline constexpr ErrorText kInvalidVector{"ERR invalid vector specification"};

// FP32 blob | VALUES count value ...
Result<std::vector<float>> read_vector(Args& args);
Result<std::size_t> read_bounded(Args& args, std::int64_t min, std::int64_t max, const ErrorText& error);
// The argument of EF.
Result<std::size_t> read_width(Args& args);

[[nodiscard]] Error dimension_mismatch(const VectorSet& set, std::size_t given);
[[nodiscard]] Error input_dimension_mismatch(const VectorSet& set, std::size_t given);
// Projects the values if they have the set's input dimension. Fails for a client's vector that is not finite.
Result<std::string> encode_vector(const Context& cx, const VectorSet& set, std::vector<float> values);

[[nodiscard]] inline double score_of(float distance) { return 1 - double{distance} / 2; }
// Null if the element is null or has none.
void reply_with_attributes(Reply& reply, const Element* element);
// For commands that take long beside their size.
void yield_to_other_clients(const Context& cx);

void add_write_commands(Registry& registry);
void add_read_commands(Registry& registry);
void add_listing_commands(Registry& registry);
void add_similarity_command(Registry& registry);

}  // namespace keel::vector_set
