// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/block.h"

#include <algorithm>

#include "protocol/base/memory_use.h"
#include "protocol/base/size_class.h"

namespace keel {

namespace {

// The top bits of Block::owners.
constexpr std::uint32_t kIsBuffered = 1U << 31;       // the buffers are among the owners
constexpr std::uint32_t kIsLeftToBuffers = 1U << 30;  // they have been the only one
constexpr std::uint32_t kOwnerCountMask = kIsLeftToBuffers - 1;

std::atomic<std::int64_t> overcounted_block_bytes = 0;

std::int64_t signed_bytes(const Block& block) { return static_cast<std::int64_t>(BufferedBlock::memory_of(block)); }

}  // namespace

bool Block::release_shared(Block& block) noexcept {
    const std::int64_t bytes = signed_bytes(block);  // another thread may free the block after the exchange
    const std::atomic_ref owners{block.owners};
    std::uint32_t before = owners.load(std::memory_order_relaxed);
    constexpr std::uint32_t kBuffersAndOneMore = kIsBuffered | 2;
    const auto after = [](std::uint32_t value) {
        return (value - 1) | (value == kBuffersAndOneMore ? kIsLeftToBuffers : 0);
    };
    while (!owners.compare_exchange_weak(before, after(before), std::memory_order_acq_rel)) {
    }
    if (before == kBuffersAndOneMore) overcounted_block_bytes -= bytes;
    return (before & kOwnerCountMask) > 1;
}

std::size_t BufferedBlock::memory_of(const Block& block) noexcept { return allocation_size(block.memory_bytes()); }

BufferedBlock::BufferedBlock(Block& block) noexcept : block_(&block) {
    if (block.buffers++ == 0) std::atomic_ref{block.owners}.fetch_add(kIsBuffered + 1, std::memory_order_relaxed);
    overcounted_block_bytes += signed_bytes(block);
}

BufferedBlock::~BufferedBlock() {
    if (block_ == nullptr) return;
    overcounted_block_bytes -= signed_bytes(*block_);
    if (--block_->buffers != 0) return;
    const std::uint32_t before = std::atomic_ref{block_->owners}.fetch_and(kOwnerCountMask, std::memory_order_acq_rel);
    if ((before & kIsLeftToBuffers) != 0) overcounted_block_bytes += signed_bytes(*block_);
    Block::release(block_);
}

std::uint64_t BufferedBlock::overcounted_bytes() noexcept {
    return static_cast<std::uint64_t>(
        std::max<std::int64_t>(overcounted_block_bytes.load(std::memory_order_relaxed), 0));
}

void compact(Block*& block) noexcept {
    if (block->shared()) return;
    const std::size_t bytes = block->memory_bytes();
    void* const fresh = copy_if_sparse(block, bytes);
    if (fresh == nullptr) return;
    free_moved(block, bytes);
    block = static_cast<Block*>(fresh);
}

}  // namespace keel
