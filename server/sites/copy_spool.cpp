// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/copy_spool.h"

namespace keel::sites {

namespace {
constexpr ErrorText kCancelledCopy{"the transfer has ended"};
}

Status CopySpool::push(Bytes frame) {
    if (!file_) {
        KEEL_TRY(TempFile created, TempFile::create(directory_));
        file_.emplace(std::move(created));
    }
    KEEL_TRY(file_->append(frame));
    const std::scoped_lock lock{mutex_};
    if (is_cancelled_) return kCancelledCopy;
    unread_sizes_.push_back(frame.size());
    has_changed_.notify_one();
    return {};
}

void CopySpool::finish() {
    const std::scoped_lock lock{mutex_};
    is_finished_ = true;
    has_changed_.notify_one();
}

Result<std::string> CopySpool::pop() {
    std::unique_lock lock{mutex_};
    has_changed_.wait(lock, [this] { return is_cancelled_ || is_finished_ || !unread_sizes_.empty(); });
    if (is_cancelled_) return kCancelledCopy;
    if (unread_sizes_.empty() || !file_) return std::string{};
    const std::size_t size = unread_sizes_.front();
    unread_sizes_.pop_front();
    lock.unlock();

    std::string frame(size, '\0');
    KEEL_TRY(const std::size_t count, file_->read(read_offset_, frame.data(), size));
    if (count != size) return Error{"the temporary file of the copy is truncated"};
    read_offset_ += size;
    return frame;
}

void CopySpool::cancel() {
    const std::scoped_lock lock{mutex_};
    is_cancelled_ = true;
    has_changed_.notify_one();
}

}  // namespace keel::sites
