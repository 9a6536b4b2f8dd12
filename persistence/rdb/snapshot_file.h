// SPDX-License-Identifier: BSD-3-Clause
//
// Snapshots as files on the disk.
//
//     save:  temp-<pid>.rdb, written and synced -> before_name -> renamed over the old one -> the folder synced
//
// Always true: under its name there is a whole file at any instant, the old one or the new one.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "persistence/file_system.h"
#include "persistence/rdb/reader.h"
#include "persistence/rdb/snapshot_writer.h"

namespace keel::rdb {

// Called with the name of the temporary file, when that is whole and on the disk, and before it takes the place of the
// old one. An error ends the save: the old one stays.
using BeforeName = std::function<Status(const std::string& temporary)>;

// Writes the snapshot in place of `path`, by way of `temporary`, which lies in the same folder and is gone afterwards
// in any case. Returns the bytes written. The error says what could not be done to which file, or names the key.
Result<std::uint64_t> save_snapshot(FileSystem& files, const std::string& path, const std::string& temporary,
                                    SnapshotStream& stream, bool incremental_sync,
                                    const BeforeName& before_name = {});

// Writes the snapshot to an open file, which is synced on the way if `incremental_sync`, at its end in any case.
Result<std::uint64_t> write_snapshot_file(AppendFile& file, SnapshotStream& stream, bool incremental_sync);

// The name of the file that a process, or a task of the SnapshotSource, writes to in the folder of `path`.
[[nodiscard]] std::string temporary_for(const std::string& path, int id);
// The same for what a replica receives.
[[nodiscard]] std::string temporary_of_replica(const std::string& folder, int pid);

// Removes what saves left in the folder of `path`, the snapshot itself, that did not come to their end: the process was killed, or the machine stopped.
// Those of processes that run are left alone, except those of a killed server's child.
void remove_left_over_snapshots(FileSystem& files, const std::string& path);

// Tells a snapshot from every other one: its size, beginning (when it was made) and end (the checksum).
[[nodiscard]] Result<std::uint64_t> fingerprint(FileSystem& files, const std::string& path);

// Whether the file is a snapshot, or begins with one as the base of an AOF may: else it is commands. Reads its
// beginning and returns to it.
[[nodiscard]] Result<bool> is_snapshot(ReadFile& file);

// A file as a source of bytes.
class FileSource final : public ByteSource {
  public:
    static Result<FileSource> open(FileSystem& files, const std::string& path);
    Result<std::size_t> read(char* to, std::size_t room) override { return file_->read({to, room}); }
    [[nodiscard]] std::uint64_t size() const { return size_; }

  private:
    FileSource(std::unique_ptr<ReadFile> file, std::uint64_t size) : file_(std::move(file)), size_(size) {}
    std::unique_ptr<ReadFile> file_;
    std::uint64_t size_;
};

}  // namespace keel::rdb
