// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/encrypted_file_system.h"

#include <fmt/core.h>

#include <algorithm>
#include <cerrno>

#include "persistence/encryption/read_ahead_file.h"
#include "persistence/encryption/record_reader.h"
#include "persistence/encryption/record_writer.h"

namespace keel::encryption {
namespace {

using FileKind = FileKey::Kind;

// A file on disk whose header was read. A plain one is at position 0 again.
struct InspectedFile {
    std::unique_ptr<ReadFile> file;
    FileKind kind = FileKind::empty;
    FileHeader header{};           // if encrypted
    std::uint64_t torn_bytes = 0;  // if empty
};

// For a file without a valid header: whether it is the start of one, followed by nothing but zeros.
Result<bool> has_torn_header(ReadFile& file, Bytes start) {
    const Bytes data = start.substr(0, start.find_last_not_of('\0') + 1);
    if (data.empty() || !kFileMagic.starts_with(data.substr(0, kFileMagic.size()))) return false;
    KEEL_TRY(const std::uint64_t size, file.size());
    KEEL_TRY(const std::uint64_t data_bytes, size_without_zeros(file, size));
    return data_bytes < kFileHeaderBytes;
}

Result<InspectedFile> inspect(FileSystem& disk, const std::string& path) {
    InspectedFile found;
    KEEL_TRY(found.file, disk.open_read(path));
    KEEL_TRY(const std::size_t count, read_fully(*found.file, found.header.bytes));
    if (count == 0) return found;
    const bool has_magic = found.header.view().starts_with(kFileMagic);
    const bool has_checksum = found.header.has_valid_checksum();
    if (has_magic && has_checksum) {
        if (found.header.version() != kFileVersion) {
            return Error{fmt::format("Can't decrypt {}: version {} of the encryption format needs a newer keel", path,
                                     found.header.version())};
        }
        found.kind = FileKind::encrypted;
        return found;
    }
    KEEL_TRY(const bool is_torn, has_torn_header(*found.file, found.header.view()));
    if (is_torn) {
        KEEL_TRY(found.torn_bytes, found.file->size());
        return found;
    }
    if (has_magic || has_checksum) return corruption_error(path, 0);
    KEEL_TRY(found.file->seek(0));
    found.kind = FileKind::plain;
    return found;
}

Result<Key> master_key_of(const InspectedFile& found, const KeyRing& keys) {
    if (const Key* const key = keys.find(found.header.key_id())) return *key;
    return Error{fmt::format("Can't open {}, which is encrypted with the key {}: {}", found.file->path(),
                             key_id_text(found.header.key_id()), kMissingKeyReason)};
}

// Stays empty if another process appends, since those bytes may be encrypted.
class EmptyReadFile final : public ReadFile {
  public:
    EmptyReadFile(std::string path, std::uint64_t torn_bytes) : path_(std::move(path)), torn_bytes_(torn_bytes) {}

    Result<std::size_t> read(std::span<char>) override { return std::size_t{0}; }
    Status seek(std::uint64_t) override { return {}; }
    Result<std::uint64_t> size() override { return std::uint64_t{0}; }
    std::uint64_t torn_bytes() const override { return torn_bytes_; }
    const std::string& path() const override { return path_; }

  private:
    std::string path_;
    std::uint64_t torn_bytes_;
};

Status copy_start(FileSystem& disk, const std::string& path, std::uint64_t bytes, AppendFile& to) {
    KEEL_TRY(auto file, disk.open_read(path));
    ReadWindow window{std::move(file), bytes};
    for (std::uint64_t position = 0; position < bytes;) {
        KEEL_TRY(const Bytes piece, window.view(position, kMaxTransferBytes));
        if (piece.empty()) return corruption_error(path, position);
        KEEL_TRY(append_all(to, piece));
        position += piece.size();
    }
    return {};
}

// Replaces a file by its bytes up to the writer's end and an append of `rest`, and returns the new file. In place, a
// crash or a full disk between the truncation and the append would lose `rest`.
Result<std::unique_ptr<AppendFile>> replace_by_prefix(FileSystem& disk, const std::string& path, RecordWriter& writer,
                                                      Bytes rest) {
    const std::string temporary = std::string{path}.insert(path.rfind('/') + 1, kTruncationPrefix);
    static_cast<void>(disk.remove(temporary));  // if a crash left it
    KEEL_TRY(auto copy, disk.create(temporary));
    const auto replace = [&]() -> Status {
        KEEL_TRY(disk.give_access_of(path, temporary));
        KEEL_TRY(copy_start(disk, path, writer.end().position, *copy));
        KEEL_TRY(writer.append(*copy, {&rest, 1}));
        KEEL_TRY(copy->sync());
        return disk.rename(temporary, path);
    };
    if (Status replaced = replace(); !replaced) {
        static_cast<void>(disk.remove(temporary));
        return std::move(replaced).error();
    }
    return copy;
}

}  // namespace

// A file that is open for appending, of any kind. sync(), release_cache() and reopen() may run on other threads, and
// use only the handle and the atomics.
class EncryptedFileSystem::Appender final : public AppendFile {
  public:
    // What follows the last complete append.
    enum class Tail : std::uint8_t { none, torn, corrupt };

    // Shared with the handles of reopen().
    struct State {
        FileKind kind = FileKind::empty;
        Tail tail = Tail::none;
        Key master{};                                            // if encrypted
        std::optional<RecordWriter> writer;                      // likewise
        std::atomic<std::uint64_t> overhead_bytes = 0;           // position minus offset, at the end of the file
        std::atomic<std::uint64_t> released_overhead_bytes = 0;  // the same at the last release_cache()
    };

    Appender(EncryptedFileSystem& files, std::string path, std::unique_ptr<AppendFile> file,
             std::shared_ptr<State> state = std::make_shared<State>())
        : files_(files), path_(std::move(path)), file_(std::move(file)), state_(std::move(state)) {}

    // For a file that may have contents. Changes nothing on disk.
    Status load_state() {
        KEEL_TRY(InspectedFile found, inspect(files_.disk_, path_));
        state_->kind = found.kind;
        if (found.torn_bytes > 0) state_->tail = Tail::torn;
        if (found.kind != FileKind::encrypted) return {};
        KEEL_TRY(state_->master, master_key_of(found, files_.keys()));
        KEEL_TRY(const auto reader, RecordReader::open(std::move(found.file), found.header, state_->master));
        state_->writer.emplace(found.header, state_->master, reader->end().value_or(Boundary{}));
        if (reader->torn_bytes() > 0) state_->tail = Tail::torn;
        if (!reader->end()) state_->tail = Tail::corrupt;
        return {};
    }

    Result<std::size_t> append(Bytes bytes) override {
        if (state_->kind == FileKind::plain) return file_->append(bytes);
        if (bytes.empty()) return std::size_t{0};
        KEEL_TRY(prepare_append());
        return state_->writer ? encrypt({&bytes, 1}) : file_->append(bytes);
    }

    Result<std::size_t> append_pieces(std::span<const Bytes> pieces) override {
        KEEL_TRY(prepare_append());
        return state_->writer ? encrypt(pieces) : file_->append_pieces(pieces);
    }

    Status truncate(std::uint64_t size) override {
        if (size == 0) {
            KEEL_TRY(truncate_at_position(0));
            state_->kind = FileKind::empty;
            state_->writer.reset();
            return {};
        }
        if (state_->kind == FileKind::plain) return file_->truncate(size);
        if (size == end().offset) return truncate_at_position(end().position);
        if (size > end().offset && state_->tail != Tail::corrupt) return io_error("Can't truncate", path_, EINVAL);
        return truncate_committed(size);
    }

    Status sync() override { return file_->sync(); }

    // Approximate: both ends may be late by the overhead of the appends during a sync.
    void release_cache(std::uint64_t from, std::uint64_t to) override {
        const std::uint64_t overhead = state_->overhead_bytes.load(std::memory_order_relaxed);
        file_->release_cache(from + state_->released_overhead_bytes.exchange(overhead), to + overhead);
    }

    const std::string& path() const override { return path_; }

    Result<std::unique_ptr<AppendFile>> reopen() const override {
        KEEL_TRY(auto file, file_->reopen());
        return std::unique_ptr<AppendFile>{std::make_unique<Appender>(files_, path_, std::move(file), state_)};
    }

  private:
    [[nodiscard]] Boundary end() const { return state_->writer ? state_->writer->end() : Boundary{}; }

    Status prepare_append() {
        if (state_->tail == Tail::corrupt) return Error{fmt::format("Can't write to {}: {}", path_, kCorruptionReason)};
        if (state_->tail == Tail::torn) {
            KEEL_TRY(truncate(end().offset));
        }
        if (state_->kind == FileKind::empty) choose_key();
        return {};
    }

    void choose_key() {
        const KeySet& keys = *files_.current_.load();
        state_->kind = keys.encrypts ? FileKind::encrypted : FileKind::plain;
        if (!keys.encrypts) return;
        state_->master = keys.ring.keys().front();
        state_->writer.emplace(FileHeader::create(keys.ring.ids().front()), state_->master, Boundary{});
    }

    Result<std::size_t> encrypt(std::span<const Bytes> pieces) {
        RecordWriter& writer = *state_->writer;
        Result<std::size_t> written = writer.append(*file_, pieces);
        if (!written) state_->tail = Tail::torn;
        state_->overhead_bytes.store(writer.end().position - writer.end().offset, std::memory_order_relaxed);
        return written;
    }

    Status truncate_at_position(std::uint64_t position) {
        KEEL_TRY(file_->truncate(position));
        state_->tail = Tail::none;
        return {};
    }

    Status truncate_committed(std::uint64_t size) {
        KEEL_TRY(InspectedFile found, inspect(files_.disk_, path_));
        if (found.header.bytes != state_->writer->header().bytes) {
            return Error{fmt::format("Can't truncate {}: the file was replaced while it was open", path_)};
        }
        KEEL_TRY(const auto reader, RecordReader::open(std::move(found.file), found.header, state_->master));
        KEEL_TRY(const RecordReader::Prefix prefix, reader->prefix(size));
        RecordWriter writer{found.header, state_->master, prefix.boundary};
        const bool is_in_place = prefix.rest.empty();
        if (is_in_place) {
            KEEL_TRY(file_->truncate(prefix.boundary.position));
        } else {
            KEEL_TRY(file_, replace_by_prefix(files_.disk_, path_, writer, prefix.rest));
        }
        state_->writer = std::move(writer);
        state_->tail = Tail::none;
        return is_in_place ? Status{} : files_.disk_.sync_folder(folder_of(path_));
    }

    EncryptedFileSystem& files_;
    std::string path_;
    std::unique_ptr<AppendFile> file_;
    std::shared_ptr<State> state_;
};

EncryptedFileSystem::EncryptedFileSystem(FileSystem& disk) : disk_(disk), current_(&key_sets_.emplace_front()) {}

void EncryptedFileSystem::set_keys(KeyRing keys, NewFiles new_files) {
    const bool encrypts = !keys.empty() && new_files == NewFiles::encrypted;
    const auto known = std::ranges::find_if(
        key_sets_, [&](const KeySet& set) { return set.encrypts == encrypts && set.ring.keys() == keys.keys(); });
    current_ = known != key_sets_.end() ? &*known : &key_sets_.emplace_front(KeySet{std::move(keys), encrypts});
}

Result<FileKey> EncryptedFileSystem::key_of(const std::string& path) {
    KEEL_TRY(const InspectedFile found, inspect(disk_, path));
    return FileKey{found.kind, found.kind == FileKind::encrypted ? found.header.key_id() : 0};
}

Result<std::unique_ptr<AppendFile>> EncryptedFileSystem::open_append(const std::string& path) {
    KEEL_TRY(auto file, disk_.open_append(path));
    auto appender = std::make_unique<Appender>(*this, path, std::move(file));
    KEEL_TRY(appender->load_state());
    return std::unique_ptr<AppendFile>{std::move(appender)};
}

Result<std::unique_ptr<AppendFile>> EncryptedFileSystem::create(const std::string& path) {
    KEEL_TRY(auto file, disk_.create(path));
    return std::unique_ptr<AppendFile>{std::make_unique<Appender>(*this, path, std::move(file))};
}

Result<std::unique_ptr<ReadFile>> EncryptedFileSystem::open_read(const std::string& path) {
    KEEL_TRY(InspectedFile found, inspect(disk_, path));
    if (found.kind == FileKind::plain) return std::move(found.file);
    if (found.kind == FileKind::empty) {
        return std::unique_ptr<ReadFile>{std::make_unique<EmptyReadFile>(path, found.torn_bytes)};
    }
    KEEL_TRY(const Key master, master_key_of(found, keys()));
    KEEL_TRY(auto reader, RecordReader::open(std::move(found.file), found.header, master));
    return std::unique_ptr<ReadFile>{std::make_unique<ReadAheadFile>(std::move(reader))};
}

Result<std::uint64_t> EncryptedFileSystem::size(const std::string& path) {
    if (keys().empty()) return disk_.size(path);
    KEEL_TRY(const auto file, open_read(path));
    return file->size();
}

}  // namespace keel::encryption
