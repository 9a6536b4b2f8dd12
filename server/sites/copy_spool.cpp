// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/copy_spool.h"

#include <sys/statvfs.h>

#include "replication/sites/compression.h"

namespace keel::sites {

namespace {
constexpr ErrorText kCancelledCopy{"the transfer has ended"};
}

Status CopySpool::push(Bytes bytes) {
    Queued queued{{}, is_memory_full() ? try_spill(bytes) : nullptr};
    const bool is_in_memory = queued.spilled == nullptr;
    if (is_in_memory) queued.frame = compress(bytes);
    std::unique_lock lock{mutex_};
    has_changed_.wait(lock, [&] { return is_cancelled_ || !is_in_memory || frames_in_memory_ < kMaxFramesInMemory; });
    if (is_cancelled_) return kCancelledCopy;
    if (is_in_memory) ++frames_in_memory_;
    queue_.push_back(std::move(queued));
    has_changed_.notify_all();
    return {};
}

bool CopySpool::is_memory_full() {
    const std::scoped_lock lock{mutex_};
    return frames_in_memory_ == kMaxFramesInMemory;
}

// Null if there is no space.
std::shared_ptr<const SpilledChunk> CopySpool::try_spill(Bytes bytes) {
    struct statvfs disk {};
    if (::statvfs(directory_.c_str(), &disk) != 0) return nullptr;
    if (files_.disk_bytes() + 2 * bytes.size() > std::uint64_t{disk.f_bavail} * disk.f_frsize) return nullptr;
    Result<std::shared_ptr<const SpilledChunk>> spilled = files_.write(directory_, bytes);
    return spilled ? *std::move(spilled) : nullptr;
}

void CopySpool::finish() {
    const std::scoped_lock lock{mutex_};
    is_finished_ = true;
    has_changed_.notify_all();
}

Result<std::string> CopySpool::pop() {
    std::unique_lock lock{mutex_};
    has_changed_.wait(lock, [this] { return is_cancelled_ || is_finished_ || !queue_.empty(); });
    if (is_cancelled_) return kCancelledCopy;
    if (queue_.empty()) return std::string{};
    Queued queued = std::move(queue_.front());
    queue_.pop_front();
    if (queued.spilled == nullptr) {
        --frames_in_memory_;
        has_changed_.notify_all();
        return std::move(queued.frame);
    }
    lock.unlock();
    Result<std::string> frame = queued.spilled->read_compressed();
    if (!frame) return Error{"cannot read the copy from its scratch file. Check the disk of the other site"};
    return frame;
}

void CopySpool::cancel() {
    const std::scoped_lock lock{mutex_};
    is_cancelled_ = true;
    has_changed_.notify_all();
}

}  // namespace keel::sites
