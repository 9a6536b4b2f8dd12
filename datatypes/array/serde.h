// SPDX-License-Identifier: BSD-3-Clause
//
// The RDB format of an array: tag 28, from RDB version 14 on. All fields but the values are RDB lengths.
//
//     | count | has cursor | [cursor - 1] | index | kind | value | index | kind | value | ...
//
// The indexes ascend. Kinds: 0 a string, 1 a raw i64, 2 a raw double, 3 a string of at most 7 bytes.
// keel writes no doubles. persistence/rdb/command_writer.cpp translates what it writes into commands.
#pragma once

#include <memory>

#include "datatypes/core/rdb_tags.h"
#include "datatypes/core/serde.h"

namespace keel::array {

class Array;

Result<RdbTag> tag_in(const RdbDialect& dialect);
Steps save_array(const Array& array, Saver& out);
Result<std::unique_ptr<Array>> load_array(Loader& in);

}  // namespace keel::array
