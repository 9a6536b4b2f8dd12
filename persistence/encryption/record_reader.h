// SPDX-License-Identifier: BSD-3-Clause
//
// Reads the plaintext of an encrypted file (file_format.h). Opening scans back from the end of the file to the last
// commit, and seeking is a binary search, so neither reads the whole file.
//
//     | header | ... | record that commits | continued records | start of a record | zeros |
//                                          `- end()            the torn tail: each part is optional
//
// Invariants:
//   1. A tail of any other form is corrupt. size() is then the size on disk, which exceeds the plaintext, so a caller
//      that reads to the end gets an error.
//   2. The records before the last commit are authenticated when they are read.
#pragma once

#include "persistence/encryption/file_format.h"
#include "persistence/encryption/read_window.h"

namespace keel::encryption {

// An error for which is_corruption() is true.
[[nodiscard]] Error corruption_error(Bytes path, std::uint64_t position);

class RecordReader final : public ReadFile {
  public:
    // A prefix of the plaintext: the file up to the boundary, and `rest` if that is not a whole number of appends.
    struct Prefix {
        Boundary boundary;
        std::string rest;
    };

    [[nodiscard]] static Result<std::unique_ptr<RecordReader>> open(std::unique_ptr<ReadFile> file,
                                                                    const FileHeader& header, const Key& master);

    [[nodiscard]] Result<std::size_t> read(std::span<char> to) override;
    [[nodiscard]] Status seek(std::uint64_t offset) override;
    [[nodiscard]] Result<std::uint64_t> size() override { return end_ ? end_->offset : disk_bytes_; }
    [[nodiscard]] std::uint64_t torn_bytes() const override { return end_ ? disk_bytes_ - end_->position : 0; }
    [[nodiscard]] const std::string& path() const override { return window_.path(); }

    // Empty if the tail is corrupt.
    [[nodiscard]] const std::optional<Boundary>& end() const { return end_; }
    // `size` is not 0. Corruption after the prefix does not matter.
    [[nodiscard]] Result<Prefix> prefix(std::uint64_t size);

  private:
    RecordReader(ReadWindow window, std::uint64_t disk_bytes, const Key& file_key);

    [[nodiscard]] Status find_end();
    [[nodiscard]] Result<std::size_t> read_record(std::span<char> to, bool may_buffer);
    [[nodiscard]] Result<Record> next_record();
    [[nodiscard]] Status buffer_record_with(std::uint64_t offset);
    [[nodiscard]] Result<bool> buffer_first_record(std::uint64_t from, std::uint64_t to);
    [[nodiscard]] Result<bool> buffer_record(const Record& record);
    [[nodiscard]] Result<bool> decrypt(const Record& record, char* out);
    [[nodiscard]] Result<std::vector<Record>> scan(std::uint64_t from, std::uint64_t to);
    [[nodiscard]] Result<Boundary> boundary_at(std::uint64_t position, std::uint64_t offset);
    [[nodiscard]] bool is_buffered(std::uint64_t offset) const {
        return offset >= buffered_.offset && offset < buffered_.end_offset();
    }

    ReadWindow window_;
    std::uint64_t disk_bytes_;  // with zeros at the end
    Cipher cipher_;
    std::optional<Boundary> end_;
    std::uint64_t offset_ = 0;                        // of the next read
    std::uint64_t next_position_ = kFileHeaderBytes;  // of the record after the one that was last read
    std::uint64_t next_offset_ = 0;
    Record buffered_;        // authentic, or of length 0
    std::string plaintext_;  // of buffered_
};

}  // namespace keel::encryption
