// SPDX-License-Identifier: BSD-3-Clause
//
// Encryption on top of a FakeDisk, with numbered keys.
#pragma once

#include "persistence/encryption/encrypted_file_system.h"
#include "tests/support/fake_disk.h"

namespace keel {

// Each byte of a key is its number.
inline encryption::KeyRing numbered_keys(std::initializer_list<unsigned char> numbers) {
    encryption::KeyRing ring;
    for (const unsigned char number : numbers) {
        encryption::Key key;
        key.fill(number);
        ring.add(key);
    }
    return ring;
}

enum class Encryption { off, on, rotating };

class EncryptedDisk {
  public:
    explicit EncryptedDisk(Encryption mode = Encryption::on, std::uint64_t seed = 1)
        : disk(seed), mode_(mode), rotations_(seed) {
        if (mode == Encryption::on) files.set_keys(numbered_keys({1}));
        maybe_rotate();
    }

    // With Encryption::rotating, new files get key 1, key 2 and no key in turn.
    void maybe_rotate() {
        using NewFiles = encryption::EncryptedFileSystem::NewFiles;
        if (mode_ != Encryption::rotating) return;
        const std::uint64_t step = rotations_++ % 3;
        files.set_keys(step == 0 ? numbered_keys({1, 2}) : numbered_keys({2, 1}),
                       step == 2 ? NewFiles::plain : NewFiles::encrypted);
    }

    FakeDisk disk;
    encryption::EncryptedFileSystem files{disk};

  private:
    Encryption mode_;
    std::uint64_t rotations_;
};

// The bytes of a file up to its end or the first error.
struct Decrypted {
    std::string bytes;
    Status status;
    std::uint64_t torn_bytes = 0;

    [[nodiscard]] bool is_corrupt() const { return !status && is_corruption(status.error()); }
};

inline Decrypted decrypt_file(FileSystem& files, const std::string& path, std::uint64_t offset = 0,
                              std::size_t piece_bytes = 100) {
    Decrypted out;
    out.status = [&]() -> Status {
        KEEL_TRY(const auto file, files.open_read(path));
        out.torn_bytes = file->torn_bytes();
        KEEL_TRY(file->seek(offset));
        for (std::string piece(piece_bytes, '\0');;) {
            KEEL_TRY(const std::size_t count, file->read(piece));
            if (count == 0) return {};
            out.bytes.append(piece, 0, count);
        }
    }();
    return out;
}

}  // namespace keel
