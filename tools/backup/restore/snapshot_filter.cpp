// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/snapshot_filter.h"

#include <algorithm>

#include "datatypes/keyspace/shared_keys.h"
#include "persistence/crc64.h"
#include "persistence/rdb/format.h"
#include "persistence/rdb/reader.h"
#include "protocol/base/number.h"

namespace keel::backup {

namespace {

constexpr std::size_t kSnapshotBufferBytes = 1U << 20U;
constexpr std::size_t kRdbMagicBytes = 9;
constexpr std::size_t kRdbChecksumBytes = 8;
constexpr ErrorText kNotASnapshot{"the archived snapshot is not an RDB file"};

}  // namespace

Status SnapshotFilter::write(Bytes input) {
    pending_ += input;
    return pending_.size() >= kSnapshotBufferBytes ? flush(false) : Status{};
}

// Of the auxiliary fields at the start of the file, those that are complete.
Status SnapshotFilter::filter_fields(bool is_last) {
    constexpr auto kAux = static_cast<char>(rdb::Opcode::aux);
    if (!has_magic_ && (pending_.size() < kRdbMagicBytes || rdb::magic_of(pending_).empty())) return kNotASnapshot;
    std::string kept = pending_.substr(0, std::exchange(has_magic_, true) ? 0 : kRdbMagicBytes);
    Bytes rest = Bytes{pending_}.substr(kept.size());
    while (rest.starts_with(kAux)) {
        rdb::Reader field{rest.substr(1)};
        const std::string name{field.string().value_or("")};
        const Result<Bytes> value = field.string();
        if (name.empty() || !value) break;
        const std::size_t size = rest.size() - field.left();
        if (name == "repl-stream-db") database_ = std::max<std::int64_t>(parse_integer(*value).value_or(0), 0);
        if (!name.starts_with("repl-") && name != "keel-history" && name != kSiteField) kept += rest.substr(0, size);
        rest.remove_prefix(size);
    }
    has_filtered_ = is_last || (!rest.empty() && !rest.starts_with(kAux));
    const std::size_t parsed = pending_.size() - rest.size();
    input_checksum_ = crc64(Bytes{pending_}.substr(0, parsed), input_checksum_);
    output_checksum_ = crc64(kept, output_checksum_);
    pending_.erase(0, parsed);
    return append_all(out_, kept);
}

// Holds back what may be the checksum.
Status SnapshotFilter::flush(bool is_last) {
    KEEL_TRY(has_filtered_ ? Status{} : filter_fields(is_last));
    if (!has_filtered_) return {};
    const Bytes body = Bytes{pending_}.substr(0, std::max(pending_.size(), kRdbChecksumBytes) - kRdbChecksumBytes);
    input_checksum_ = crc64(body, input_checksum_);
    output_checksum_ = crc64(body, output_checksum_);
    KEEL_TRY(append_all(out_, body));
    pending_.erase(0, body.size());
    return {};
}

Result<std::int64_t> SnapshotFilter::finish() {
    KEEL_TRY(flush(true));
    if (pending_.size() != kRdbChecksumBytes) return kNotASnapshot;
    const auto stored = load_le<std::uint64_t>(pending_.data());
    if (stored != 0 && stored != input_checksum_) return Error{"the archived snapshot has a wrong RDB checksum"};
    store_le(pending_.data(), output_checksum_);
    KEEL_TRY(append_all(out_, pending_));
    return database_;
}

}  // namespace keel::backup
