// SPDX-License-Identifier: BSD-3-Clause
//
// SplicedBytes: a part of the command stream, in which large arguments are references to their blocks.
//
//     text_    *3 $3 SET $1 k $1000000 | CRLF *2 $3 DEL ...
//     splices_                         `─> Block, which the keyspace, the AOF and the backlog share
//
// Positions count the bytes of both. Those passed to insert() and truncate() are not inside a block.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/block.h"
#include "protocol/base/bytes.h"
#include "protocol/base/string_memory.h"

namespace keel {

// Shorter arguments are copied.
inline constexpr std::size_t kMinSplicedBytes = std::size_t{32} * 1024;

class SplicedBytes {
  public:
    SplicedBytes() = default;
    // Takes the string's memory.
    explicit SplicedBytes(std::string text) : text_(std::move(text)) {}

    [[nodiscard]] std::size_t size() const { return text_.size() + block_bytes_; }
    [[nodiscard]] bool empty() const { return size() == 0; }
    [[nodiscard]] std::size_t memory_bytes() const { return allocation_size(text_) + block_memory_bytes_; }

    // All bytes but those of the blocks. The caller may append to it.
    [[nodiscard]] std::string& text() { return text_; }
    [[nodiscard]] const std::string& text() const { return text_; }
    // The block must not be empty.
    void append(Block& block);
    void insert(std::size_t at, Bytes bytes);
    void truncate(std::size_t size);
    // Keeps the memory of the text, up to `max_capacity`.
    void clear(std::size_t max_capacity) {
        if (!splices_.empty()) [[unlikely]]
            drop_blocks();
        if (text_.capacity() > max_capacity) clear_and_free(text_);
        text_.clear();
    }

    // visit(Bytes, Block*) for each piece in order. The block is null for text. No piece is empty.
    template <typename Visit>
    void each_piece(Visit&& visit) const {
        Bytes text = text_;
        std::size_t at = 0;
        for (const Splice& splice : splices_) {
            if (splice.at > at) visit(text.substr(0, splice.at - at), static_cast<Block*>(nullptr));
            text.remove_prefix(splice.at - at);
            visit(splice.block->bytes(), &*splice.block);
            at = splice.at + splice.block->size;
        }
        if (!text.empty()) visit(text, static_cast<Block*>(nullptr));
    }

    void swap(SplicedBytes& other) noexcept {
        text_.swap(other.text_);
        splices_.swap(other.splices_);
        std::swap(block_bytes_, other.block_bytes_);
        std::swap(block_memory_bytes_, other.block_memory_bytes_);
    }

  private:
    struct Splice {
        std::size_t at;
        BufferedBlock block;
    };

    void drop_blocks();

    std::string text_;
    std::vector<Splice> splices_;
    std::size_t block_bytes_ = 0;
    std::size_t block_memory_bytes_ = 0;
};

}  // namespace keel
