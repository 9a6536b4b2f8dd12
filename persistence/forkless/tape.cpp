// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/forkless/tape.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "protocol/base/check.h"

namespace keel::forkless {

namespace {

// A number below kLongNumber is one byte. Any other follows that byte.
constexpr std::uint8_t kLongNumber = 255;
constexpr std::size_t kNumberBytes = 1 + sizeof(std::uint64_t);
constexpr std::size_t kMinSharedBytes = std::size_t{16} * 1024;

char* write_number(char* to, std::uint64_t number) {
    if (number < kLongNumber) {
        *to = static_cast<char>(number);
        return to + 1;
    }
    *to = static_cast<char>(kLongNumber);
    store(to + 1, number);
    return to + kNumberBytes;
}

char* write_text(char* to, Bytes text) {
    to = write_number(to, text.size());
    copy_short(to, text);
    return to + text.size();
}

}  // namespace

inline char* TapeWriter::put(TapeOp op, std::size_t most) {
    if (capacity_ - chunk_.size <= most) [[unlikely]] {
        flush();
        capacity_ = std::max(chunk_bytes_, most + 1);
        chunk_.data = std::make_unique_for_overwrite<char[]>(capacity_);
        chunk_.memory_bytes = capacity_;
    }
    chunk_.data[chunk_.size++] = static_cast<char>(op);
    return chunk_.data.get() + chunk_.size;
}

void TapeWriter::flush() {
    if (chunk_.size == 0) return;
    recorded_bytes_ += chunk_.size;
    capacity_ = 0;
    emit_(std::exchange(chunk_, {}));
}

void TapeWriter::put_key(TapeOp op, const rdb::SavedKey& key) {
    char* const to = put(op, sizeof(key.header) + 2 * kNumberBytes + key.name.size() + key.active_times.size());
    std::memcpy(to, &key.header, sizeof(key.header));
    commit(write_text(write_text(to + sizeof(key.header), key.name), key.active_times));
}

void TapeWriter::add_cold_key(const rdb::SavedKey& key, cold::View value, const cold::Store& store) {
    put_key(TapeOp::cold, key);
    if (!chunk_.cold_reader) chunk_.cold_reader = store.bulk_reader();
    chunk_.cold_values.emplace_back(value);
    chunk_.memory_bytes += sizeof(value) + (value.is_on_disk() ? 0 : value.stored_bytes());
    if (chunk_.memory_bytes >= 4 * chunk_bytes_) flush();
}

void TapeWriter::add_field(Bytes name, Bytes value) {
    commit(write_text(write_text(put(TapeOp::field, 2 * kNumberBytes + name.size() + value.size()), name), value));
    if (value.size() > chunk_bytes_) flush();
}

void TapeWriter::end_value() { put(TapeOp::end_of_value, 0); }

void TapeWriter::end_tape() {
    put(TapeOp::end, 0);
    flush();
}

void TapeWriter::put_text(TapeOp op, Bytes text) {
    commit(write_text(put(op, kNumberBytes + text.size()), text));
    // Until it is emitted, a chunk counts against maxmemory.
    if (text.size() > chunk_bytes_) [[unlikely]]
        flush();
}

void TapeWriter::length(std::uint64_t value) { commit(write_number(put(TapeOp::length, kNumberBytes), value)); }

void TapeWriter::integer_string(std::int64_t integer) {
    commit(write_number(put(TapeOp::integer, kNumberBytes), static_cast<std::uint64_t>(integer)));
}

void TapeWriter::squeezed_string(Bytes lzf, std::size_t bytes) {
    commit(write_text(write_number(put(TapeOp::squeezed, 2 * kNumberBytes + lzf.size()), bytes), lzf));
}

void TapeWriter::shareable_string(Block& block) {
    if (block.size < kMinSharedBytes) return string(block.bytes());
    put(TapeOp::block, 0);
    chunk_.blocks.emplace_back(block.share());
    chunk_.memory_bytes += block.size;
    recorded_bytes_ += block.size;
    if (chunk_.memory_bytes >= 4 * chunk_bytes_) flush();
}

std::uint64_t TapeReader::read_number() {
    const auto first = static_cast<std::uint8_t>(*at_++);
    return first < kLongNumber ? first : load<std::uint64_t>(std::exchange(at_, at_ + sizeof(std::uint64_t)));
}

Bytes TapeReader::read_text() {
    const std::size_t size = read_number();
    return {std::exchange(at_, at_ + size), size};
}

rdb::SavedKey TapeReader::read_key() {
    rdb::SavedKey key{};
    std::memcpy(&key.header, std::exchange(at_, at_ + sizeof(key.header)), sizeof(key.header));
    key.name = read_text();
    if (const Bytes times = read_text(); !times.empty()) key.active_times = times;
    return key;
}

void TapeReader::replay(TapeOp op, Saver& out) {
    switch (op) {
        case TapeOp::length: return out.length(read_number());
        case TapeOp::string: return out.string(read_text());
        case TapeOp::integer: return out.integer_string(static_cast<std::int64_t>(read_number()));
        case TapeOp::raw: return out.raw(read_text());
        case TapeOp::block:
            KEEL_CHECK(block_ != nullptr);  // only a chunk has blocks
            return out.string((*block_++)->bytes());
        case TapeOp::squeezed: {
            const std::size_t bytes = read_number();
            return out.squeezed_string(read_text(), bytes);
        }
        default: KEEL_CHECK(false && "a tape operation outside a value");
    }
}

}  // namespace keel::forkless
