// SPDX-License-Identifier: BSD-3-Clause
#include "replication/backlog.h"

#include <algorithm>
#include <cstring>

#include "protocol/base/check.h"

namespace keel::repl {

void Backlog::begin(std::uint64_t offset, std::uint64_t size) {
    constexpr std::uint64_t kLeast = 4096;
    constexpr std::uint64_t kMax = 64 * 1024;
    clear();
    // The header counts, so that an allocation fills its size class.
    block_bytes_ = static_cast<std::size_t>(std::clamp(size / 8, kLeast, kMax)) - sizeof(Block) - 2;
    first_ = end_ = offset;
    active_ = true;
}

void Backlog::stop() {
    clear();
    active_ = false;
    first_ = end_;
}

void Backlog::clear() {
    parts_.clear();
    filling_.reset();
    memory_bytes_ = 0;
}

void Backlog::append(Bytes bytes, Block* block) {
    if (!active_) return;
    if (block != nullptr) {
        parts_.push_back({end_, 0, bytes.size(), nullptr, BufferedBlock{*block}});
        memory_bytes_ += BufferedBlock::memory_of(*block);
        end_ += bytes.size();
        return;
    }
    while (!bytes.empty()) {
        if (!filling_) {
            filling_.reset(Block::make(block_bytes_));
            memory_bytes_ += own_block_memory();
        }
        if (parts_.empty() || parts_.back().own != filling_)
            parts_.push_back({end_, filling_->size, 0, BlockPtr{filling_->share()}, std::nullopt});
        const std::size_t some = std::min<std::size_t>(bytes.size(), block_bytes_ - filling_->size);
        std::memcpy(filling_->data() + filling_->size, bytes.data(), some);
        filling_->size += some;
        parts_.back().size += some;
        end_ += some;
        bytes.remove_prefix(some);
        if (filling_->size == block_bytes_) filling_.reset();
    }
}

void Backlog::drop_before(std::uint64_t offset) {
    while (parts_.size() > 1 && parts_.front().end() <= offset) {
        const Part& part = parts_.front();
        if (part.argument) memory_bytes_ -= BufferedBlock::memory_of(part.block());
        if (part.own && part.at + part.size == block_bytes_) memory_bytes_ -= own_block_memory();  // its last part
        first_ = part.end();
        parts_.pop_front();
    }
}

void Backlog::shorten_first_argument(std::uint64_t offset) {
    constexpr std::uint64_t kMinFreedBytes = 4 << 20;
    if (parts_.empty() || !parts_.front().argument) return;
    Part& part = parts_.front();
    if (offset < part.offset + std::max<std::uint64_t>(kMinFreedBytes, part.size / 2) || offset >= part.end()) return;
    const Bytes rest = part.block().bytes().substr(offset - part.offset);
    const BlockPtr copy{Block::copy_of(rest, rest.size())};
    memory_bytes_ += BufferedBlock::memory_of(*copy) - BufferedBlock::memory_of(part.block());
    part = {offset, 0, rest.size(), nullptr, BufferedBlock{*copy}};
    first_ = offset;
}

Backlog::Piece Backlog::piece(std::uint64_t offset, std::size_t most) const {
    KEEL_DCHECK(offset >= first_ && offset < end_);
    const Part& part = offset >= parts_.back().offset
                           ? parts_.back()
                           : *std::prev(std::ranges::upper_bound(parts_, offset, {}, &Part::offset));
    const auto into = static_cast<std::size_t>(offset - part.offset);
    return {&part.block(), part.at + into, std::min(most, part.size - into), !part.own};
}

}  // namespace keel::repl
