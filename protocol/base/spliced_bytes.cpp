// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/spliced_bytes.h"

namespace keel {

void SplicedBytes::append(Block& block) {
    splices_.push_back({size(), BufferedBlock{block}});
    block_bytes_ += block.size;
    block_memory_bytes_ += BufferedBlock::memory_of(block);
}

void SplicedBytes::insert(std::size_t at, Bytes bytes) {
    std::size_t earlier_block_bytes = block_bytes_;
    for (auto splice = splices_.rbegin(); splice != splices_.rend() && splice->at >= at; ++splice) {
        splice->at += bytes.size();
        earlier_block_bytes -= splice->block->size;
    }
    text_.insert(at - earlier_block_bytes, bytes);
}

void SplicedBytes::truncate(std::size_t size) {
    for (; !splices_.empty() && splices_.back().at >= size; splices_.pop_back()) {
        block_bytes_ -= splices_.back().block->size;
        block_memory_bytes_ -= BufferedBlock::memory_of(*splices_.back().block);
    }
    text_.resize(size - block_bytes_);
}

void SplicedBytes::drop_blocks() {
    splices_ = std::vector<Splice>{};
    block_bytes_ = block_memory_bytes_ = 0;
}

}  // namespace keel
