// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/record_writer.h"

#include <algorithm>
#include <utility>

namespace keel::encryption {

// The plaintext of an append that is not encrypted yet.
class RecordWriter::Pieces {
  public:
    explicit Pieces(std::span<const Bytes> pieces) : next_(pieces.data()) {
        for (const Bytes piece : pieces) size_ += piece.size();
    }

    [[nodiscard]] std::size_t size() const { return size_; }

    // Requires size() > 0.
    Bytes take(std::size_t max_bytes) {
        while (current_.empty()) current_ = *next_++;
        const Bytes taken = current_.substr(0, max_bytes);
        current_.remove_prefix(taken.size());
        size_ -= taken.size();
        return taken;
    }

  private:
    const Bytes* next_;
    Bytes current_;
    std::size_t size_ = 0;
};

RecordWriter::RecordWriter(const FileHeader& header, const Key& master, const Boundary& end)
    : header_(header), cipher_(header.derive_file_key(master)), end_(end) {
    fill_random(nonce_);
}

Result<std::size_t> RecordWriter::append(AppendFile& file, std::span<const Bytes> pieces) {
    Pieces plaintext{pieces};
    const std::size_t total = plaintext.size();
    Boundary end = end_;
    if (end.position == 0) {
        std::ranges::copy(header_.bytes, claim(kFileHeaderBytes));
        end = {kFileHeaderBytes, 0, load<Boundary::Previous>(&header_.bytes[kFileHeaderBytes - kTrailerBytes])};
    }
    while (plaintext.size() > 0) {
        const std::size_t length = std::min(plaintext.size(), kMaxPlaintextBytes);
        if (used_ + length + kRecordOverheadBytes > kMaxTransferBytes) {
            KEEL_TRY(flush(file));
        }
        encrypt_record(plaintext, length, end);
    }
    KEEL_TRY(flush(file));
    end_ = end;
    return total;
}

void RecordWriter::encrypt_record(Pieces& plaintext, std::size_t length, Boundary& end) {
    const Record record{.position = end.position,
                        .offset = end.offset,
                        .length = length,
                        .commits = length == plaintext.size(),
                        .nonce = next_nonce()};
    char* out = claim(length + kRecordOverheadBytes);
    record.store_header(out);
    cipher_.begin_message(record.nonce, AssociatedData{end.previous.data(), out, record.position}.view());
    out += kRecordHeaderBytes;
    while (length > 0) {
        const Bytes piece = plaintext.take(length);
        cipher_.encrypt_piece(piece, out);
        out += piece.size();
        length -= piece.size();
    }
    cipher_.end_message(out);
    out[kTagBytes] = kRecordEndMark;
    end = {record.end_position(), record.end_offset(), load<Boundary::Previous>(out)};
}

Nonce RecordWriter::next_nonce() {
    store_le(nonce_.data(), load_le<std::uint64_t>(nonce_.data()) + 1);
    return nonce_;
}

char* RecordWriter::claim(std::size_t bytes) {
    used_ += bytes;
    if (used_ > buffer_.size()) {
        buffer_.reserve(std::min(2 * used_, kMaxTransferBytes));
        buffer_.resize(buffer_.capacity());
    }
    return &buffer_[used_ - bytes];
}

Status RecordWriter::flush(AppendFile& file) { return append_all(file, {buffer_.data(), std::exchange(used_, 0)}); }

}  // namespace keel::encryption
