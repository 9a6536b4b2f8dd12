// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/record.h"

#include <xxhash.h>

#include <algorithm>

#include "persistence/scratch_cipher.h"
#include "protocol/base/check.h"

namespace keel::tier {

namespace {

constexpr std::size_t kPlainPrefixBytes = sizeof(std::uint64_t);
constexpr std::size_t kUnitsAt = sizeof(ScratchCipher::Tag);
constexpr std::size_t kEncryptedPrefixBytes = kUnitsAt + sizeof(std::uint32_t);
// In the body, which follows the prefix.
constexpr std::size_t kLengthsAt = 4;
constexpr std::size_t kKeyAt = 12;
constexpr unsigned kKeyLengthBits = 24;
constexpr std::uint32_t kEncryptedGeneration = std::uint32_t{1} << 31;  // a bit of SegmentUsage::generation
constexpr ErrorText kBadRecord{"the record has a wrong checksum"};

// One for the process, like cold::usage. A forked child only reads.
ScratchCipher& record_cipher() {
    static ScratchCipher cipher;
    return cipher;
}

std::size_t prefix_bytes(bool is_encrypted) { return is_encrypted ? kEncryptedPrefixBytes : kPlainPrefixBytes; }

std::uint64_t generation_at(std::uint64_t offset) {
    return cold::usage.segment(cold::Location{offset, 0}.segment()).generation;
}

bool is_encrypted_at(std::uint64_t offset) { return (generation_at(offset) & kEncryptedGeneration) != 0; }

std::uint64_t record_checksum(const char* record, cold::Location location) {
    return XXH3_64bits_withSeed(record + kPlainPrefixBytes, location.bytes - kPlainPrefixBytes,
                                generation_at(location.offset) << 44 | location.offset);
}

// The body is plaintext. More may follow the record.
Result<Record> parse_record(std::span<const char> bytes, std::uint64_t offset, bool is_encrypted) {
    if (bytes.size() < prefix_bytes(is_encrypted) + kKeyAt) return kBadRecord;
    const Bytes body = Bytes{bytes.data(), bytes.size()}.substr(prefix_bytes(is_encrypted));
    const auto lengths = load<std::uint64_t>(body.data() + kLengthsAt);
    const std::size_t key_bytes = lengths % (1U << kKeyLengthBits);
    const std::size_t envelope_bytes = lengths >> kKeyLengthBits;
    if (envelope_bytes == 0 || kKeyAt + key_bytes + envelope_bytes > body.size()) return kBadRecord;
    const Record record{load<std::uint32_t>(body.data()), body.substr(kKeyAt, key_bytes),
                        body.substr(kKeyAt + key_bytes, envelope_bytes), offset, is_encrypted};
    const cold::Location location = record.location();
    if (location.bytes > bytes.size()) return kBadRecord;
    if (!is_encrypted && load<std::uint64_t>(bytes.data()) != record_checksum(bytes.data(), location))
        return kBadRecord;
    return record;
}

// The length that an encrypted record states, or 0 if that is impossible.
std::size_t stated_bytes(std::span<const char> bytes) {
    if (bytes.size() < kEncryptedPrefixBytes) return 0;
    const std::size_t size = std::size_t{load<std::uint32_t>(bytes.data() + kUnitsAt)} * cold::kRecordAlignment;
    return size > kEncryptedPrefixBytes && size <= bytes.size() ? size : 0;
}

bool decrypt_record(std::span<char> record, std::uint64_t offset) {
    return !record.empty() && stated_bytes(record) == record.size() &&
           record_cipher().decrypt(record.subspan(kEncryptedPrefixBytes), {offset, generation_at(offset)},
                                   load<ScratchCipher::Tag>(record.data()));
}

// It works on a copy, because a corrupt length would destroy the records that follow.
Result<Record> decrypt_first_record(std::span<char> bytes, std::uint64_t offset, std::string& copy) {
    copy.assign(bytes.data(), stated_bytes(bytes));
    if (!decrypt_record(copy, offset)) return kBadRecord;
    copy.copy(bytes.data(), copy.size());
    return parse_record(bytes, offset, true);
}

}  // namespace

void begin_generation(std::uint32_t segment, bool is_encrypted) {
    std::atomic<std::uint32_t>& generation = cold::usage.segment(segment).generation;
    generation = (generation + 1) % kEncryptedGeneration | (is_encrypted ? kEncryptedGeneration : 0);
}

cold::Location Record::location() const {
    const std::size_t bytes = prefix_bytes(is_encrypted) + kKeyAt + key.size() + envelope.size();
    return {offset, ((bytes - 1) / cold::kRecordAlignment + 1) * cold::kRecordAlignment};
}

void encode_record(const Record& record, char* to) {
    KEEL_CHECK(record.is_encrypted == is_encrypted_at(record.offset));
    const cold::Location location = record.location();
    char* const body = to + prefix_bytes(record.is_encrypted);
    store(body, record.database_id);
    store(body + kLengthsAt, std::uint64_t{record.envelope.size()} << kKeyLengthBits | record.key.size());
    char* end = std::copy(record.key.begin(), record.key.end(), body + kKeyAt);
    end = std::copy(record.envelope.begin(), record.envelope.end(), end);
    std::fill(end, to + location.bytes, '\0');
    if (!record.is_encrypted) return store(to, record_checksum(to, location));
    store(to, record_cipher().encrypt({body, to + location.bytes}, {record.offset, generation_at(record.offset)}));
    store(to + kUnitsAt, static_cast<std::uint32_t>(location.bytes / cold::kRecordAlignment));
}

Result<Record> decode_record(std::span<char> bytes, std::uint64_t offset) {
    const bool is_encrypted = is_encrypted_at(offset);
    if (is_encrypted && !decrypt_record(bytes, offset)) return kBadRecord;
    return parse_record(bytes, offset, is_encrypted);
}

std::vector<Record> decode_segment(std::span<char> bytes, std::uint64_t offset) {
    const bool is_encrypted = is_encrypted_at(offset);
    std::vector<Record> records;
    std::string copy;
    for (std::size_t at = 0; at < bytes.size();) {
        const Result<Record> record = is_encrypted ? decrypt_first_record(bytes.subspan(at), offset + at, copy)
                                                   : parse_record(bytes.subspan(at), offset + at, false);
        if (record) records.push_back(*record);
        at += record ? record->location().bytes : cold::kRecordAlignment;  // padding, or damage
    }
    return records;
}

}  // namespace keel::tier
