// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/record_reader.h"

#include <fmt/core.h>

#include <algorithm>

namespace keel::encryption {
namespace {

constexpr std::uint64_t kScanBytes = 16 * 1024;

}  // namespace

Error corruption_error(Bytes path, std::uint64_t position) {
    return Error{fmt::format("Can't decrypt {} at byte {} on disk: {}", path, position, kCorruptionReason)};
}

RecordReader::RecordReader(ReadWindow window, std::uint64_t disk_bytes, const Key& file_key)
    : window_(std::move(window)), disk_bytes_(disk_bytes), cipher_(file_key) {}

Result<std::unique_ptr<RecordReader>> RecordReader::open(std::unique_ptr<ReadFile> file, const FileHeader& header,
                                                         const Key& master) {
    KEEL_TRY(const std::uint64_t disk_bytes, file->size());
    KEEL_TRY(const std::uint64_t data_bytes, size_without_zeros(*file, disk_bytes));
    std::unique_ptr<RecordReader> reader{
        new RecordReader{ReadWindow{std::move(file), data_bytes}, disk_bytes, header.derive_file_key(master)}};
    KEEL_TRY(reader->find_end());
    return reader;
}

// Leaves end_ empty if the tail is corrupt.
Status RecordReader::find_end() {
    std::optional<std::uint64_t> following;  // the position of the record that was found last
    const auto leaves_no_gap = [&](std::uint64_t end) {
        return following ? end == *following : end + kRecordHeaderBytes > window_.size();
    };
    for (std::uint64_t to = window_.size(); to > kFileHeaderBytes;) {
        const std::uint64_t from = to - std::min(kScanBytes, to - kFileHeaderBytes);
        KEEL_TRY(const std::vector<Record> records, scan(from, to));
        for (auto record = records.rbegin(); record != records.rend(); ++record) {
            if (!leaves_no_gap(record->end_position())) return {};
            following = record->position;
            if (record->end_position() > window_.size()) continue;
            KEEL_TRY(const bool is_authentic, buffer_record(*record));
            if (!is_authentic) return {};
            if (!record->commits) continue;
            KEEL_TRY(end_, boundary_at(record->end_position(), record->end_offset()));
            return {};
        }
        to = from;
    }
    if (leaves_no_gap(kFileHeaderBytes)) end_ = Boundary{};
    return {};
}

Result<std::size_t> RecordReader::read(std::span<char> to) {
    const std::uint64_t end = *size();
    to = to.first(std::min<std::uint64_t>(to.size(), end - std::min(end, offset_)));
    std::size_t filled = 0;
    while (filled < to.size()) {
        Result<std::size_t> count = read_record(to.subspan(filled), filled == 0);
        if (!count && filled == 0) return count;
        if (!count || *count == 0) break;  // the next call starts with that record
        filled += *count;
        offset_ += *count;
    }
    return filled;
}

Status RecordReader::seek(std::uint64_t offset) {
    offset_ = offset;
    return {};
}

// A record that fits is decrypted directly into `to`. Another one is copied from the buffer, or left for later.
Result<std::size_t> RecordReader::read_record(std::span<char> to, bool may_buffer) {
    if (offset_ == next_offset_) {
        KEEL_TRY(const Record record, next_record());
        const bool fits = record.length <= to.size();
        if (!fits && !may_buffer) return std::size_t{0};
        KEEL_TRY(const bool is_authentic, fits ? decrypt(record, to.data()) : buffer_record(record));
        if (!is_authentic) return corruption_error(path(), record.position);
        next_position_ = record.end_position();
        next_offset_ = record.end_offset();
        if (fits) return record.length;
    } else {
        KEEL_TRY(buffer_record_with(offset_));
        next_position_ = buffered_.end_position();
        next_offset_ = buffered_.end_offset();
    }
    return plaintext_.copy(to.data(), to.size(), offset_ - buffered_.offset);
}

Result<Record> RecordReader::next_record() {
    // With the previous trailer, which decrypt() needs, so that the window only moves forward.
    KEEL_TRY(Bytes bytes, window_.view(next_position_ - kTrailerBytes, kTrailerBytes + kRecordHeaderBytes));
    bytes.remove_prefix(std::min(bytes.size(), kTrailerBytes));
    const auto record = Record::parse(bytes, next_position_);
    if (!record || record->offset != next_offset_) return corruption_error(path(), next_position_);
    return *record;
}

Result<RecordReader::Prefix> RecordReader::prefix(std::uint64_t size) {
    KEEL_TRY(buffer_record_with(size - 1));
    if (buffered_.commits && buffered_.end_offset() == size) {
        KEEL_TRY(const Boundary after, boundary_at(buffered_.end_position(), size));
        return Prefix{after, {}};
    }
    KEEL_TRY(const Boundary before, boundary_at(buffered_.position, buffered_.offset));
    return Prefix{before, plaintext_.substr(0, size - buffered_.offset)};
}

Status RecordReader::buffer_record_with(std::uint64_t offset) {
    // The record begins in [low, high), since each byte before it takes at most a record.
    std::uint64_t low = kFileHeaderBytes;
    std::uint64_t high = std::min(window_.size(), low + offset * (kRecordOverheadBytes + 1) + 1);
    while (!is_buffered(offset)) {
        if (low >= high) return corruption_error(path(), low);
        const std::uint64_t middle = low + (high - low) / 2;
        KEEL_TRY(const bool found, buffer_first_record(middle, high));
        if (found && buffered_.offset <= offset) {
            low = buffered_.end_position();
        } else {
            high = middle;
        }
    }
    return {};
}

// Returns whether an authentic record begins in [from, to).
Result<bool> RecordReader::buffer_first_record(std::uint64_t from, std::uint64_t to) {
    for (; from < to; from += kScanBytes) {
        KEEL_TRY(const std::vector<Record> records, scan(from, std::min(to, from + kScanBytes)));
        for (const Record& record : records) {
            KEEL_TRY(const bool is_authentic, buffer_record(record));
            if (is_authentic) return true;
        }
    }
    return false;
}

Result<bool> RecordReader::buffer_record(const Record& record) {
    buffered_ = {};
    plaintext_.resize(record.length);
    KEEL_TRY(const bool is_authentic, decrypt(record, plaintext_.data()));
    if (is_authentic) buffered_ = record;
    return is_authentic;
}

// Returns whether the record is complete and authentic.
Result<bool> RecordReader::decrypt(const Record& record, char* out) {
    const std::size_t size = kTrailerBytes + record.length + kRecordOverheadBytes;
    KEEL_TRY(const Bytes bytes, window_.view(record.position - kTrailerBytes, size));
    if (bytes.size() < size || bytes.back() != kRecordEndMark) return false;
    const AssociatedData associated{bytes.data(), &bytes[kTrailerBytes], record.position};
    const Bytes ciphertext = bytes.substr(kTrailerBytes + kRecordHeaderBytes, record.length);
    return cipher_.decrypt(record.nonce, associated.view(), ciphertext, out, &bytes[size - kTrailerBytes]);
}

// The valid record headers that begin in [from, to).
Result<std::vector<Record>> RecordReader::scan(std::uint64_t from, std::uint64_t to) {
    KEEL_TRY(const Bytes bytes, window_.view(from, to - from + kRecordHeaderBytes - 1));
    return Record::find_all(bytes, from);
}

Result<Boundary> RecordReader::boundary_at(std::uint64_t position, std::uint64_t offset) {
    KEEL_TRY(const Bytes previous, window_.view(position - kTrailerBytes, kTrailerBytes));
    if (previous.size() < kTrailerBytes) return corruption_error(path(), position);
    return Boundary{position, offset, load<Boundary::Previous>(previous.data())};
}

}  // namespace keel::encryption
