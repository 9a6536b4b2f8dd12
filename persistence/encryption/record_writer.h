// SPDX-License-Identifier: BSD-3-Clause
//
// Encrypts appends into the records of one file (file_format.h).
//
// Invariant: nonces start at a random value for each writer and only count up, also when an append fails. They do not
// depend on the file, so a crash, a truncation or a copy of the file does not repeat one.
#pragma once

#include "persistence/encryption/file_format.h"
#include "persistence/file_system.h"

namespace keel::encryption {

class RecordWriter {
  public:
    RecordWriter(const FileHeader& header, const Key& master, const Boundary& end);

    // Writes all pieces as one append to a file that ends at end(), and returns their size. After an error, end() is
    // unchanged, and the caller truncates the file there before the next append.
    [[nodiscard]] Result<std::size_t> append(AppendFile& file, std::span<const Bytes> pieces);

    [[nodiscard]] const FileHeader& header() const { return header_; }
    [[nodiscard]] const Boundary& end() const { return end_; }

  private:
    class Pieces;

    void encrypt_record(Pieces& plaintext, std::size_t length, Boundary& end);
    [[nodiscard]] Nonce next_nonce();
    [[nodiscard]] char* claim(std::size_t bytes);
    [[nodiscard]] Status flush(AppendFile& file);

    FileHeader header_;
    Cipher cipher_;
    Nonce nonce_{};
    Boundary end_;
    std::vector<char> buffer_;  // grows to at most kMaxTransferBytes
    std::size_t used_ = 0;
};

}  // namespace keel::encryption
