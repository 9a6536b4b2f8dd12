// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/read_ahead_file.h"

#include <utility>

namespace keel::encryption {

Result<std::size_t> ReadAheadFile::read(std::span<char> to) {
    if (!thread_ && sequential_bytes_ >= kStartBytes) start();
    if (requested_.empty()) {
        KEEL_TRY(const std::size_t count, file_->read(to));
        sequential_bytes_ += count;
        return count;
    }
    if (unread_.empty()) {
        Chunk next = std::move(requested_.front());
        requested_.pop_front();
        request(std::exchange(current_, std::move(next.buffer)));
        KEEL_TRY(const std::size_t count, next.count.get());
        unread_ = {current_.data(), count};
    }
    const std::size_t count = unread_.copy(to.data(), to.size());
    unread_.remove_prefix(count);
    return count;
}

Status ReadAheadFile::seek(std::uint64_t offset) {
    thread_.reset();
    requested_.clear();
    unread_ = {};
    sequential_bytes_ = 0;
    return file_->seek(offset);
}

void ReadAheadFile::start() {
    constexpr int kChunks = 4;
    if (!thread_.emplace([] {}, "bio_decrypt").started()) return;
    for (int i = 0; i < kChunks; ++i) request({});
}

void ReadAheadFile::request(std::vector<char> buffer) {
    constexpr std::size_t kChunkBytes = 512 << 10;
    buffer.resize(kChunkBytes);
    std::packaged_task<Result<std::size_t>()> job{[this, to = std::span{buffer}] { return file_->read(to); }};
    requested_.push_back({std::move(buffer), job.get_future()});
    thread_->submit(std::move(job));
}

}  // namespace keel::encryption
