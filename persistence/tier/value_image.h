// SPDX-License-Identifier: BSD-3-Clause
//
// The serialized form of a cold value, before compression. The format is private to one process.
//
//     string   | RDB tag | StringForm | text |
//     others   | RDB tag | 0, or 1 and the order of its hash table | the calls of TypeOps::save, as a tape |
//
// It keeps the calls and not their RDB bytes, because a slot migration turns the calls into commands.
// The order keeps the cursors of HSCAN, SSCAN and ZSCAN valid.
#pragma once

#include <string>

#include "datatypes/cold/store.h"
#include "datatypes/core/rdb_tags.h"

namespace keel::tier {

// False for values that other structures refer to, or that determine the RDB version of a snapshot.
[[nodiscard]] bool has_image(const ValueRef& value);
void append_image(const ValueRef& value, std::string& out);

[[nodiscard]] inline RdbTag tag_of_image(Bytes image) { return static_cast<RdbTag>(image.front()); }
void save_image(Bytes image, Saver& out);
Result<cold::LoadedValue> load_image(Bytes image, const Encodings& settings);

}  // namespace keel::tier
