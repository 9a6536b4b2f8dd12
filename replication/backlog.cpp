// SPDX-License-Identifier: BSD-3-Clause
#include "replication/backlog.h"

#include <algorithm>
#include <cstring>

#include "protocol/base/check.h"

namespace keel::repl {

void Backlog::begin(std::uint64_t offset, std::uint64_t size) {
    constexpr std::uint64_t kLeast = 4096;
    constexpr std::uint64_t kMax = 64 * 1024;
    blocks_.clear();
    // The header counts, so that an allocation fills its size class.
    block_bytes_ = static_cast<std::size_t>(std::clamp(size / 8, kLeast, kMax)) - sizeof(Block) - 2;
    first_ = end_ = offset;
    active_ = true;
}

void Backlog::stop() {
    blocks_.clear();
    active_ = false;
    first_ = end_;
}

void Backlog::append(Bytes bytes) {
    if (!active_) return;
    while (!bytes.empty()) {
        if (blocks_.empty() || blocks_.back()->size == block_bytes_) blocks_.emplace_back(Block::make(block_bytes_));
        Block& last = *blocks_.back();
        const std::size_t some = std::min<std::size_t>(bytes.size(), block_bytes_ - last.size);
        std::memcpy(last.data() + last.size, bytes.data(), some);
        last.size += some;
        end_ += some;
        bytes.remove_prefix(some);
    }
}

void Backlog::drop_before(std::uint64_t offset) {
    while (blocks_.size() > 1 && first_ + block_bytes_ <= offset) {
        blocks_.pop_front();
        first_ += block_bytes_;
    }
}

Backlog::Piece Backlog::piece(std::uint64_t offset, std::size_t most) const {
    KEEL_DCHECK(offset >= first_ && offset < end_);
    const std::uint64_t into = offset - first_;
    Block& block = *blocks_[static_cast<std::size_t>(into / block_bytes_)];
    const auto at = static_cast<std::size_t>(into % block_bytes_);
    return {&block, at, std::min<std::size_t>(most, block.size - at)};
}

}  // namespace keel::repl
