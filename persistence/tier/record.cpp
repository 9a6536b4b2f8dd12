// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/record.h"

#include <xxhash.h>

#include <algorithm>

namespace keel::tier {

namespace {

constexpr std::size_t kDatabaseAt = 8;
constexpr std::size_t kLengthsAt = 12;
constexpr unsigned kKeyLengthBits = 24;
constexpr std::size_t kKeyAt = 20;
constexpr ErrorText kBadRecord{"the record has a wrong checksum"};

std::uint64_t record_checksum(const char* record, cold::Location location) {
    const std::uint64_t generation = cold::usage.segment(location.segment()).generation;
    return XXH3_64bits_withSeed(record + kDatabaseAt, location.bytes - kDatabaseAt, generation << 44 | location.offset);
}

}  // namespace

cold::Location Record::location() const {
    const std::size_t units = (kKeyAt + key.size() + envelope.size() - 1) / cold::kRecordAlignment + 1;
    return {offset, units * cold::kRecordAlignment};
}

void encode_record(const Record& record, char* to) {
    store(to + kDatabaseAt, record.database_id);
    store(to + kLengthsAt, std::uint64_t{record.envelope.size()} << kKeyLengthBits | record.key.size());
    char* end = std::copy(record.key.begin(), record.key.end(), to + kKeyAt);
    end = std::copy(record.envelope.begin(), record.envelope.end(), end);
    std::fill(end, to + record.location().bytes, '\0');
    store(to, record_checksum(to, record.location()));
}

Result<Record> decode_record(Bytes bytes, std::uint64_t offset) {
    if (bytes.size() < kKeyAt) return kBadRecord;
    const auto lengths = load<std::uint64_t>(bytes.data() + kLengthsAt);
    const std::size_t key_bytes = lengths % (1U << kKeyLengthBits);
    const std::size_t envelope_bytes = lengths >> kKeyLengthBits;
    if (envelope_bytes == 0 || kKeyAt + key_bytes + envelope_bytes > bytes.size()) return kBadRecord;
    const Record record{load<std::uint32_t>(bytes.data() + kDatabaseAt), bytes.substr(kKeyAt, key_bytes),
                        bytes.substr(kKeyAt + key_bytes, envelope_bytes), offset};
    const cold::Location location = record.location();
    if (location.bytes > bytes.size() || load<std::uint64_t>(bytes.data()) != record_checksum(bytes.data(), location))
        return kBadRecord;
    return record;
}

std::vector<Record> decode_segment(Bytes bytes, std::uint64_t offset) {
    std::vector<Record> records;
    for (std::size_t at = 0; at < bytes.size();) {
        const Result<Record> record = decode_record(bytes.substr(at), offset + at);
        if (record) records.push_back(*record);
        at += record ? record->location().bytes : cold::kRecordAlignment;  // padding, or damage
    }
    return records;
}

}  // namespace keel::tier
