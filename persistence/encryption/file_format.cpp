// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/file_format.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>

namespace keel::encryption {
namespace {

constexpr std::size_t kVersionAt = 8;
constexpr std::size_t kKeyIdAt = 16;
constexpr std::size_t kSaltAt = 24;
constexpr std::size_t kFileChecksumAt = 56;

constexpr std::size_t kOffsetAt = 4;
constexpr std::size_t kNonceAt = 12;
constexpr std::size_t kRecordChecksumAt = 24;
constexpr std::uint32_t kContinuedType = 0xE0;
constexpr std::uint32_t kCommitType = 0xE1;

std::uint64_t checksum_of(const FileHeader& header) {
    return XXH3_64bits(&header.bytes[kVersionAt], kFileChecksumAt - kVersionAt);
}

}  // namespace

FileHeader FileHeader::create(KeyId id) {
    FileHeader header;
    kFileMagic.copy(header.bytes.data(), kFileMagic.size());
    store_le(&header.bytes[kVersionAt], kFileVersion);
    store_le(&header.bytes[kKeyIdAt], id);
    fill_random({reinterpret_cast<unsigned char*>(&header.bytes[kSaltAt]), kFileChecksumAt - kSaltAt});
    store_le(&header.bytes[kFileChecksumAt], checksum_of(header));
    return header;
}

bool FileHeader::has_valid_checksum() const {
    return load_le<std::uint64_t>(&bytes[kFileChecksumAt]) == checksum_of(*this);
}

std::uint64_t FileHeader::version() const { return load_le<std::uint64_t>(&bytes[kVersionAt]); }

KeyId FileHeader::key_id() const { return load_le<KeyId>(&bytes[kKeyIdAt]); }

Key FileHeader::derive_file_key(const Key& master) const {
    Key key{};
    derive_bytes(master, view(), "keel-file 1", key);
    return key;
}

std::optional<Record> Record::parse(Bytes bytes, std::uint64_t position) {
    if (bytes.size() < kRecordHeaderBytes) return std::nullopt;
    const char* const header = bytes.data();
    const auto type_and_length = load_le<std::uint32_t>(header);
    const std::uint32_t type = type_and_length & 0xFF;
    const std::uint32_t length = type_and_length >> 8;
    if ((type != kContinuedType && type != kCommitType) || length == 0 || length > kMaxPlaintextBytes) {
        return std::nullopt;
    }
    if (load_le<std::uint64_t>(header + kRecordChecksumAt) != XXH3_64bits(header, kRecordChecksumAt)) {
        return std::nullopt;
    }
    return Record{.position = position,
                  .offset = load_le<std::uint64_t>(header + kOffsetAt),
                  .length = length,
                  .commits = type == kCommitType,
                  .nonce = load<Nonce>(header + kNonceAt)};
}

std::vector<Record> Record::find_all(Bytes bytes, std::uint64_t position) {
    std::vector<Record> records;
    for (const char type : {static_cast<char>(kContinuedType), static_cast<char>(kCommitType)}) {
        for (std::size_t at = bytes.find(type); at != Bytes::npos; at = bytes.find(type, at + 1)) {
            if (const auto record = parse(bytes.substr(at), position + at)) records.push_back(*record);
        }
    }
    std::ranges::sort(records, {}, &Record::position);
    return records;
}

void Record::store_header(char* out) const {
    store_le(out, static_cast<std::uint32_t>(length << 8) | (commits ? kCommitType : kContinuedType));
    store_le(out + kOffsetAt, offset);
    std::memcpy(out + kNonceAt, nonce.data(), nonce.size());
    store_le<std::uint64_t>(out + kRecordChecksumAt, XXH3_64bits(out, kRecordChecksumAt));
}

AssociatedData::AssociatedData(const char* previous, const char* record_header, std::uint64_t position) {
    std::memcpy(bytes_.data(), previous, kTrailerBytes);
    std::memcpy(&bytes_[kTrailerBytes], record_header, kRecordHeaderBytes);
    store_le(&bytes_[kTrailerBytes + kRecordHeaderBytes], position);
}

}  // namespace keel::encryption
