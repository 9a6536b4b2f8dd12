// SPDX-License-Identifier: BSD-3-Clause
//
// The layout of an encrypted file (docs/reference/file-formats.md). Integers are little-endian.
//
//     file:    | header | record | record | ...
//     header:  | magic 8 | version 8 | key id 8 | salt 32 | checksum 8 |
//     record:  | type 1 | length 3 | offset 8 | nonce 12 | checksum 8 | ciphertext | tag 16 | 0xFF |
//
// An *offset* counts plaintext, and a *position* counts bytes on disk.
//
// Invariants:
//   1. An append is one or more records. The type marks the last one, which commits the append.
//   2. A tag covers the record, its position and the previous tag, so records cannot be moved, dropped or exchanged.
//   3. The checksums protect against accidents only. They distinguish corruption from a wrong key and from a torn
//      tail, and let a reader find records from any position.
//   4. A record does not end with zero, so zeros at the end of a file are never part of a complete record.
#pragma once

#include <optional>

#include "persistence/encryption/key_ring.h"

namespace keel::encryption {

// The first byte is none that begins an RDB file, a command or an annotation, so other readers refuse the file.
inline constexpr Bytes kFileMagic = "\x89KEELENC";
inline constexpr std::uint64_t kFileVersion = 1;
inline constexpr std::size_t kFileHeaderBytes = 64;
inline constexpr std::size_t kRecordHeaderBytes = 32;
inline constexpr std::size_t kTrailerBytes = kTagBytes + 1;
inline constexpr std::size_t kRecordOverheadBytes = kRecordHeaderBytes + kTrailerBytes;
inline constexpr std::size_t kMaxPlaintextBytes = 64 * 1024;
inline constexpr char kRecordEndMark = '\xFF';
// Of one system call: a 256 KiB block of the RDB writer or reader fits.
inline constexpr std::size_t kMaxTransferBytes = kFileHeaderBytes + 4 * (kMaxPlaintextBytes + kRecordOverheadBytes);

struct FileHeader {
    // With a random salt.
    [[nodiscard]] static FileHeader create(KeyId id);

    [[nodiscard]] Bytes view() const { return {bytes.data(), bytes.size()}; }
    // The checksum leaves the magic out, so that a file with a corrupt magic is not taken for a plain one.
    [[nodiscard]] bool has_valid_checksum() const;
    [[nodiscard]] std::uint64_t version() const;
    [[nodiscard]] KeyId key_id() const;
    [[nodiscard]] Key derive_file_key(const Key& master) const;

    std::array<char, kFileHeaderBytes> bytes{};
};

// The header of a record, and where it is.
struct Record {
    // Empty unless `bytes` begins with a valid header. That does not make it authentic.
    [[nodiscard]] static std::optional<Record> parse(Bytes bytes, std::uint64_t position);
    // All valid headers within `bytes`, in order.
    [[nodiscard]] static std::vector<Record> find_all(Bytes bytes, std::uint64_t position);
    void store_header(char* out) const;

    [[nodiscard]] std::uint64_t end_position() const { return position + length + kRecordOverheadBytes; }
    [[nodiscard]] std::uint64_t end_offset() const { return offset + length; }

    std::uint64_t position = 0;
    std::uint64_t offset = 0;
    std::size_t length = 0;
    bool commits = false;
    Nonce nonce{};
};

// What a tag covers besides the ciphertext (invariant 2).
class AssociatedData {
  public:
    // `previous` is the kTrailerBytes before the record.
    AssociatedData(const char* previous, const char* record_header, std::uint64_t position);

    [[nodiscard]] Bytes view() const { return {bytes_.data(), bytes_.size()}; }

  private:
    std::array<char, kTrailerBytes + kRecordHeaderBytes + sizeof(std::uint64_t)> bytes_;
};

// Where a writer continues a file. The default is an empty file, which has no header yet.
struct Boundary {
    using Previous = std::array<char, kTrailerBytes>;

    std::uint64_t position = 0;
    std::uint64_t offset = 0;
    Previous previous{};  // the bytes before the position
};

}  // namespace keel::encryption
