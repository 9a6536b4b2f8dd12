// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/rdb/snapshot_file.h"

#include <fmt/core.h>
#include <sys/types.h>
#include <unistd.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <limits>
#include <span>

#include "conf/settings/snapshot.h"
#include "persistence/child_process.h"
#include "persistence/file_lock.h"
#include "persistence/rdb/format.h"
#include "persistence/task_id.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"

namespace keel::rdb {

namespace {

constexpr Bytes kTemporary = "temp-";
constexpr Bytes kReceived = "sync-";  // behind it: what a primary was sending
constexpr Bytes kEnding = ".rdb";

// A process that has ended and waits for its parent to notice (a zombie) has its number still.
bool runs(FileSystem& files, pid_t pid) {
    if (::kill(pid, 0) != 0 && errno != EPERM) return false;
    const auto file = files.underlying().open_read(fmt::format("/proc/{}/stat", pid));
    std::string text(512, '\0');
    const auto got = file ? (*file)->read(text) : Result<std::size_t>{0};
    text.resize(got ? *got : 0);
    // "7 (name) Z ...": the name may hold anything.
    const std::size_t name_end = text.rfind(") ");
    return name_end == std::string::npos || text[name_end + 2] != 'Z';
}

// To a file, which is synced on the way if that is wanted: so the disk is not flooded at the end, when all else waits.
class FileSink final : public ByteSink {
  public:
    FileSink(AppendFile& file, bool incremental_sync) : file_(file), incremental_sync_(incremental_sync) {}

    Status write(Bytes bytes) override {
        constexpr std::uint64_t kSyncEach = 4 << 20;
        KEEL_TRY(append_all(file_, bytes));
        unsynced_ += bytes.size();
        if (!incremental_sync_ || unsynced_ < kSyncEach) return {};
        unsynced_ = 0;
        return file_.sync();
    }

  private:
    AppendFile& file_;
    bool incremental_sync_;
    std::uint64_t unsynced_ = 0;
};

Result<std::uint64_t> write_new(FileSystem& files, const std::string& path, SnapshotStream& stream,
                                bool incremental_sync) {
    KEEL_TRY(const bool left_over, files.exists(path));
    if (left_over) {
        KEEL_TRY(files.remove(path));
    }
    KEEL_TRY(const auto file, files.create(path));
    return write_snapshot_file(*file, stream, incremental_sync);
}

}  // namespace

Result<std::uint64_t> write_snapshot_file(AppendFile& file, SnapshotStream& stream, bool incremental_sync) {
    FileSink sink{file, incremental_sync};
    KEEL_TRY(const std::uint64_t bytes, write_snapshot(sink, stream));
    KEEL_TRY(file.sync());
    return std::uint64_t{bytes};
}

Result<std::uint64_t> save_snapshot(FileSystem& files, const std::string& path, const std::string& temporary,
                                    SnapshotStream& stream, bool incremental_sync, const BeforeName& before_name) {
    Result<std::uint64_t> bytes = write_new(files, temporary, stream, incremental_sync);
    Status done = bytes ? Status{} : Status{bytes.error()};
    const auto publish = [&]() -> Status {
        KEEL_TRY(before_name ? before_name(temporary) : Status{});
        return files.rename(temporary, path);
    };
    if (done) done = stream.commit(publish);
    if (!done) {
        static_cast<void>(files.remove(temporary));  // what stays is removed by the next try
        return std::move(done).error();
    }
    KEEL_TRY(files.sync_folder(folder_of(path)));
    return bytes;
}

std::string temporary_for(const std::string& path, int id) {
    return join_path(folder_of(path), fmt::format("{}{}{}", kTemporary, task_file_label(id), kEnding));
}

std::string temporary_of_replica(const std::string& folder, int pid) {
    return join_path(folder, fmt::format("{}{}{}{}", kTemporary, kReceived, pid, kEnding));
}

// Whether the file ends as a snapshot does: an end mark, and the checksum.
static bool is_whole(FileSystem& files, const std::string& path) {
    constexpr std::uint64_t kEnd = 9;
    constexpr char kEndMark = '\xFF';
    const auto file = files.open_read(path);
    if (!file || !is_snapshot(**file).value_or(false)) return false;
    const std::uint64_t size = (*file)->size().value_or(0);
    char mark = 0;
    return size > kEnd && (*file)->seek(size - kEnd) && (*file)->read({&mark, 1}).value_or(0) == 1 && mark == kEndMark;
}

static bool lacks_key(FileSystem& files, const std::string& path) {
    const auto file = files.open_read(path);
    return !file && is_missing_key(file.error());
}

void remove_left_over_snapshots(FileSystem& files, const std::string& snapshot) {
    constexpr std::int64_t kMostPid = 1 << 22;  // proc(5), pid_max; larger numbers are dates, perhaps, of a backup
    const std::string folder = folder_of(snapshot);
    const auto names = files.list(folder);
    if (!names) return;
    for (Bytes name : *names) {
        const std::string path = join_path(folder, name);
        if (!name.starts_with(kTemporary) || !name.ends_with(kEnding) || path == snapshot) continue;
        name.remove_prefix(kTemporary.size());
        const bool received = name.starts_with(kReceived);
        if (received) name.remove_prefix(kReceived.size());
        name.remove_suffix(std::min(name.size(), kEnding.size()));
        const auto pid = pid_in_file_label(name);
        if (!pid || *pid <= 0 || *pid > kMostPid) continue;
        // Its signal handler would remove the file, but a pending rename would first replace our newer snapshots.
        const bool of_orphan = !received && is_blocked_orphan(static_cast<pid_t>(*pid));
        // In a container numbers are few: that of an earlier life may be ours.
        if (!of_orphan && *pid != getpid() && runs(files, static_cast<pid_t>(*pid))) continue;
        if (FileLock::held_alone(path)) continue;  // by a process of another container
        if (!of_orphan && !received && lacks_key(files, path)) {
            log_notice("Keeping {}: it may be a complete snapshot, and its encryption key is missing", path);
            continue;
        }
        if (!of_orphan && !received && is_whole(files, path)) {
            log_notice("{} looks like a file that a save left, but is a whole snapshot: it stays", path);
            continue;
        }
        const Status removed = files.remove(path);
        if (removed)
            log_notice("Removed {}, which a save left that did not come to its end", path);
        else
            log_warning("A save that did not come to its end left a file: {}", removed.error().text());
    }
}

Result<std::uint64_t> fingerprint(FileSystem& files, const std::string& path) {
    constexpr std::uint64_t kEnds = 4096;
    KEEL_TRY(const auto file, files.open_read(path));
    KEEL_TRY(const std::uint64_t size, file->size());
    std::string looked_at(sizeof(size), '\0');
    store_le(looked_at.data(), size);
    const auto add = [&](std::uint64_t from, std::uint64_t bytes) -> Status {
        KEEL_TRY(file->seek(from));
        std::size_t filled = looked_at.size();
        looked_at.resize(filled + bytes);
        while (filled < looked_at.size()) {
            KEEL_TRY(const std::size_t got, file->read(std::span{looked_at}.subspan(filled)));
            if (got == 0) return Error{fmt::format("Can't read {}: it became shorter", path)};
            filled += got;
        }
        return {};
    };
    const std::uint64_t part = std::min(size, kEnds);
    KEEL_TRY(add(0, part));
    KEEL_TRY(add(size - part, part));
    return XXH3_64bits(looked_at.data(), looked_at.size());
}

Result<bool> is_snapshot(ReadFile& file) {
    std::array<char, std::max(kRedisMagic.size(), kValkeyMagic.size())> start;
    std::size_t filled = 0;
    for (bool more = true; more && filled < start.size();) {
        KEEL_TRY(const std::size_t got, file.read(std::span{start}.subspan(filled)));
        filled += got;
        more = got > 0;
    }
    KEEL_TRY(file.seek(0));
    return !magic_of({start.data(), filled}).empty();
}

Result<FileSource> FileSource::open(FileSystem& files, const std::string& path) {
    KEEL_TRY(std::unique_ptr<ReadFile> file, files.open_read(path));
    KEEL_TRY(const std::uint64_t size, file->size());
    if (size == 0 && file->torn_bytes() > 0) {
        return Error{
            fmt::format("Can't read {}: the encrypted file is truncated after {} bytes", path, file->torn_bytes())};
    }
    return FileSource{std::move(file), size};
}

}  // namespace keel::rdb
