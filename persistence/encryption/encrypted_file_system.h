// SPDX-License-Identifier: BSD-3-Clause
//
// A FileSystem that encrypts the files of another one. Callers see plaintext, and its offsets and sizes.
//
// Invariants:
//   1. A file is plain or has one key. Its first append decides, by the keys at that time. So an empty file needs no
//      key, even while it is open, and set_keys() changes no file that has contents.
//   2. Plain files can always be opened. Opening an encrypted file without its key fails with is_missing_key().
//   3. A read returns only authenticated bytes. It returns all bytes before a corrupt record, and then fails with
//      is_corruption(). If the end of a file is corrupt, its size is an upper bound.
//   4. An append to an encrypted file is atomic. What a crash leaves of it is not in size(), but in torn_bytes().
//   5. Truncating to the end of an append needs no free space. Truncating elsewhere replaces the file by a copy, in
//      one step; no other handle or thread may be using the file then.
//   6. No call takes a lock, so a forked child can use this object, with the keys at the time of the fork. Only
//      a long read does, for its thread (read_ahead_file.h).
//
// Not here: the bytes on disk (file_format.h).
#pragma once

#include <atomic>
#include <forward_list>

#include "persistence/encryption/key_ring.h"
#include "persistence/file_system.h"

namespace keel::encryption {

// Begins the name of the copy of invariant 5, which a crash can leave in the file's directory.
inline constexpr Bytes kTruncationPrefix = "temp-truncate-";

struct FileKey {
    enum class Kind : std::uint8_t { empty, plain, encrypted };

    Kind kind = Kind::empty;  // also for a torn header
    KeyId id = 0;             // if encrypted
};

class EncryptedFileSystem final : public FileSystem {
  public:
    enum class NewFiles : std::uint8_t { plain, encrypted };

    // Starts without keys. It must outlive the appends to its files.
    explicit EncryptedFileSystem(FileSystem& disk);

    // All keys decrypt. The first one, if any, encrypts new files unless they are to be plain.
    // For one thread; other threads may use the file system meanwhile.
    void set_keys(KeyRing keys, NewFiles new_files = NewFiles::encrypted);
    // Valid as long as this object.
    [[nodiscard]] const KeyRing& keys() const { return current_.load()->ring; }

    // Reads only the header, and needs no key.
    [[nodiscard]] Result<FileKey> key_of(const std::string& path);

    [[nodiscard]] Result<std::unique_ptr<AppendFile>> open_append(const std::string& path) override;
    [[nodiscard]] Result<std::unique_ptr<AppendFile>> create(const std::string& path) override;
    [[nodiscard]] Result<std::unique_ptr<ReadFile>> open_read(const std::string& path) override;
    // Without any key, this is the size on disk.
    [[nodiscard]] Result<std::uint64_t> size(const std::string& path) override;
    [[nodiscard]] FileSystem& underlying() override { return disk_; }

    Status rename(const std::string& from, const std::string& to) override { return disk_.rename(from, to); }
    Status link(const std::string& path, const std::string& second) override { return disk_.link(path, second); }
    Status give_access_of(const std::string& path, const std::string& other) override {
        return disk_.give_access_of(path, other);
    }
    Status remove(const std::string& path) override { return disk_.remove(path); }
    Status make_folder(const std::string& path) override { return disk_.make_folder(path); }
    Status sync_folder(const std::string& path) override { return disk_.sync_folder(path); }
    Result<std::vector<std::string>> list(const std::string& folder) override { return disk_.list(folder); }
    Result<bool> exists(const std::string& path) override { return disk_.exists(path); }

  private:
    class Appender;

    struct KeySet {
        KeyRing ring;
        bool encrypts = false;
    };

    FileSystem& disk_;
    std::forward_list<KeySet> key_sets_;  // earlier ones stay, since another thread may be reading them
    std::atomic<const KeySet*> current_;
};

}  // namespace keel::encryption
