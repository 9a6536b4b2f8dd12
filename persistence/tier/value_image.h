// SPDX-License-Identifier: BSD-3-Clause
//
// The serialized form of a cold value, before compression. The format is private to one process.
//
//     string   | RDB tag | StringForm | text |
//     others   | RDB tag | flags | order of its hash table, if any | its memory, if large | the calls of TypeOps::save, as a tape |
//
// It keeps the calls and not their RDB bytes, because a slot migration turns the calls into commands.
// The order keeps the cursors of HSCAN, SSCAN and ZSCAN valid.
#pragma once

#include <string>
#include <vector>

#include "datatypes/cold/store.h"
#include "datatypes/core/rdb_tags.h"
#include "persistence/forkless/tape.h"

namespace keel::tier {

// False for values that other structures refer to, or that determine the RDB version of a snapshot.
[[nodiscard]] bool has_image(const ValueRef& value);
void append_image(const ValueRef& value, std::string& out);

// The image of a large value, in pieces. It shares the text of a string.
class ImagePieces {
  public:
    // The value must not change until the steps have ended. They refer to this object.
    Steps record(const ValueRef& value);
    [[nodiscard]] std::vector<Bytes> all() const;
    // Not counting shared text.
    [[nodiscard]] std::size_t copied_bytes() const { return copied_bytes_; }

  private:
    Steps record_calls(ValueRef value);

    std::string header_;
    BlockPtr text_;
    std::vector<forkless::TapeChunk> chunks_;
    std::size_t copied_bytes_ = 0;
};

[[nodiscard]] inline RdbTag tag_of_image(Bytes image) { return static_cast<RdbTag>(image.front()); }
void save_image(Bytes image, Saver& out);
Result<cold::LoadedValue> load_image(Bytes image, const Encodings& settings);
// For a large value: an upper bound of the memory that load_image() takes.
[[nodiscard]] std::size_t bytes_to_load(Bytes image);
// The same as an estimate.
[[nodiscard]] std::size_t usual_bytes_to_load(Bytes image);
// For a large string: turns a block with its image into the value, in place.
[[nodiscard]] ValueRef string_from_image(BlockPtr image);

}  // namespace keel::tier
