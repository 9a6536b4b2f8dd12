// SPDX-License-Identifier: BSD-3-Clause
//
// The end of the replication stream, in memory once, however many replicas read it. A replica is an offset in it.
//
//     parts_:   | full block | start of a block | a large argument | rest of that block, filled so far | room
//               ^ first()                                                                              ^ end()
//
// A large argument stays in its own block, which the keyspace and the AOF share.
// Output buffers of replicas refer to the other blocks. A block that was dropped here is freed when the last of them was sent.
//
// Invariants:
//   1. Bytes from first() to end() are there without a gap.
//   2. Bytes that were appended never move nor change.
//
// Not here: how much is kept (replicas.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "protocol/base/block.h"
#include "protocol/base/bytes.h"

namespace keel::repl {

class Backlog {
  public:
    // Empties it. The next byte has this offset; `size` is how much will be kept, about.
    void begin(std::uint64_t offset, std::uint64_t size);
    // Frees it.
    void stop();
    [[nodiscard]] bool active() const { return active_; }

    // `block` consists of the bytes, or is null.
    void append(Bytes bytes, Block* block = nullptr);
    // Drops whole blocks in front of `offset`.
    void drop_before(std::uint64_t offset);
    // After that, replaces an argument that begins far in front of `offset` by a copy of its end.
    void shorten_first_argument(std::uint64_t offset);

    [[nodiscard]] std::uint64_t first() const { return first_; }
    [[nodiscard]] std::uint64_t end() const { return end_; }
    // Whether a reader that has `offset` bytes of the stream can go on from here.
    [[nodiscard]] bool can_read(std::uint64_t offset) const { return active_ && offset >= first_ && offset <= end_; }

    struct Piece {
        Block* block;
        std::size_t at;  // in the block
        std::size_t size;
        bool is_argument;  // the keyspace may share the block
    };
    // The bytes from `offset` on, as far as they lie in one block, at most `most`. offset < end().
    [[nodiscard]] Piece piece(std::uint64_t offset, std::size_t most) const;

    [[nodiscard]] std::uint64_t memory_bytes() const { return memory_bytes_; }

  private:
    // Bytes that are contiguous in one block.
    struct Part {
        std::uint64_t offset;
        std::size_t at;
        std::size_t size;
        BlockPtr own;                           // either a block of the backlog,
        std::optional<BufferedBlock> argument;  // or one that is shared

        [[nodiscard]] std::uint64_t end() const { return offset + size; }
        [[nodiscard]] Block& block() const { return own ? *own : **argument; }
    };

    void clear();
    [[nodiscard]] std::size_t own_block_memory() const { return block_bytes_ + sizeof(Block) + 2; }

    std::deque<Part> parts_;
    BlockPtr filling_;  // the block that takes the next copied bytes
    std::uint64_t memory_bytes_ = 0;
    std::size_t block_bytes_ = 0;
    std::uint64_t first_ = 0;  // where parts_ begins
    std::uint64_t end_ = 0;
    bool active_ = false;
};

}  // namespace keel::repl
