// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/snapshot_receiver.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "persistence/crc64.h"
#include "persistence/rdb/snapshot_file.h"
#include "protocol/base/background.h"
#include "protocol/base/check.h"
#include "protocol/base/memory_use.h"
#include "protocol/base/string_memory.h"

namespace keel {

namespace {
constexpr std::size_t kWriteBytes = 1 << 20;
constexpr std::size_t kMaxWaiting = 32 << 20;
constexpr std::size_t kMinWaiting = 128 << 10;
constexpr ErrorText kDamaged{"the snapshot that the primary sent is corrupt: its checksum does not match"};

// For the disk. The old data may have filled the memory.
std::uint64_t max_waiting_bytes() {
    return std::clamp<std::uint64_t>(allocatable_bytes() / 4, kMinWaiting, kMaxWaiting);
}
}  // namespace

// The file, as the background thread writes it. The last 8 bytes of a snapshot are the checksum of all before; 0 if it has
// none.
struct SnapshotReceiver::CheckedFile {
    std::unique_ptr<AppendFile> file;
    std::uint64_t checksum = 0;
    std::string last{};

    Status write(Bytes bytes) {
        constexpr std::size_t kChecksumBytes = sizeof(checksum);
        last += bytes;
        const std::size_t before = last.size() - std::min(last.size(), kChecksumBytes);
        checksum = crc64(Bytes{last}.substr(0, before), checksum);
        last.erase(0, before);
        return append_all(*file, bytes);
    }
    Status finish() {
        const std::uint64_t said =
            last.size() == sizeof(said) ? load_le<std::uint64_t>(last.data()) : ~std::uint64_t{0};
        if (said != 0 && said != checksum) return kDamaged;
        return file->sync();
    }
};

// Shared with the jobs of the background thread. `checked` is theirs, the rest the loop's.
struct SnapshotReceiver::File {
    std::shared_ptr<CheckedFile> checked;
    std::size_t waiting_bytes = 0;
    Status failed;
};

SnapshotReceiver::SnapshotReceiver(Background& background, FileSystem& files)
    : background_(background), files_(files) {}

SnapshotReceiver::~SnapshotReceiver() { discard(); }

Status SnapshotReceiver::begin(const std::string& folder) {
    discard();
    path_ = rdb::temporary_of_replica(folder, getpid());
    KEEL_TRY(const bool left_over, files_.exists(path_));
    if (left_over) {
        KEEL_TRY(files_.remove(path_));
    }
    KEEL_TRY(std::unique_ptr<AppendFile> file, files_.create(path_));
    file_ = std::make_shared<File>();
    file_->checked = std::make_shared<CheckedFile>(CheckedFile{.file = std::move(file)});
    return {};
}

void SnapshotReceiver::write_out() {
    if (gathered_.empty()) return;
    const std::size_t size = gathered_.size();
    file_->waiting_bytes += size;
    background_.submit(
        [checked = file_->checked, bytes = std::exchange(gathered_, {})] { return checked->write(bytes); },
        [file = file_, size](Status written) {
            KEEL_CHECK(file->waiting_bytes >= size);
            file->waiting_bytes -= size;
            if (!written) file->failed = std::move(written);
        });
}

Status SnapshotReceiver::store(Bytes bytes) {
    KEEL_CHECK(file_ != nullptr);
    if (!file_->failed) return Error{file_->failed.error()};
    gathered_ += bytes;
    if (gathered_.size() >= std::min<std::uint64_t>(kWriteBytes, max_waiting_bytes())) write_out();
    return {};
}

bool SnapshotReceiver::is_full() const { return file_ != nullptr && file_->waiting_bytes >= max_waiting_bytes(); }

void SnapshotReceiver::finish(std::function<void(Status)> done) {
    KEEL_CHECK(file_ != nullptr);
    write_out();
    background_.submit([checked = file_->checked] { return checked->finish(); },
                       [file = std::weak_ptr<File>{file_}, done = std::move(done)](Status synced) {
                           const auto there = file.lock();
                           if (there == nullptr) return;            // it was discarded meanwhile
                           KEEL_DCHECK(there->waiting_bytes == 0);  // the checksum covers every byte
                           done(there->failed ? std::move(synced) : Status{there->failed.error()});
                       });
}

void SnapshotReceiver::discard() {
    if (file_ == nullptr) return;
    static_cast<void>(files_.remove(path_));
    release();
}

void SnapshotReceiver::release() {
    file_.reset();
    clear_and_free(gathered_);
}

}  // namespace keel
