// SPDX-License-Identifier: BSD-3-Clause
//
// A tape records keys and the calls that their values make to a Saver, for another thread to replay. Recording only copies
// bytes; encoding, compression and checksums happen at replay.
//
//     key | header | name | active times | length 3 | string "a" | ... | end_of_value | key | ... | end
//
// The format is private to one process. An operation never spans two chunks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "datatypes/cold/store.h"
#include "datatypes/core/serde.h"
#include "persistence/rdb/snapshot_stream.h"

namespace keel::forkless {

enum class TapeOp : std::uint8_t { key, length, string, integer, squeezed, raw, block, cold, field, end_of_value, end };

struct TapeChunk {
    std::unique_ptr<char[]> data;
    std::size_t size = 0;
    std::vector<BlockPtr>
        blocks;  // large strings, which are shared instead of copied; in the order of their operations
    std::vector<cold::Ref> cold_values;  // likewise; the sink reads them
    std::shared_ptr<const cold::BulkReader> cold_reader;
    std::size_t memory_bytes = 0;  // including the blocks
};

class TapeWriter final : public Saver {
  public:
    // `emit` gets each chunk that is full or flushed.
    TapeWriter(std::size_t chunk_bytes, std::function<void(TapeChunk)> emit)
        : chunk_bytes_(chunk_bytes), emit_(std::move(emit)) {}

    void begin_key(const rdb::SavedKey& key) { put_key(TapeOp::key, key); }
    // A key with its value.
    void add_cold_key(const rdb::SavedKey& key, cold::View value, const cold::Store& store);
    void end_value();
    // In the place of a key: a value for SnapshotStream::stepped_sink.
    void add_field(Bytes name, Bytes value);
    // Also flushes.
    void end_tape();
    void flush();

    void length(std::uint64_t value) override;
    void string(Bytes text) override { put_text(TapeOp::string, text); }
    void integer_string(std::int64_t integer) override;
    void squeezed_string(Bytes lzf, std::size_t bytes) override;
    void raw(Bytes bytes) override { put_text(TapeOp::raw, bytes); }
    void shareable_string(Block& block) override;

    // All that was recorded so far.
    [[nodiscard]] std::uint64_t recorded_bytes() const { return recorded_bytes_ + chunk_.size; }

  private:
    // Appends `op`, and returns where up to `most` more bytes go. commit() takes their end.
    char* put(TapeOp op, std::size_t most);
    void commit(const char* end) { chunk_.size = static_cast<std::size_t>(end - chunk_.data.get()); }
    void put_key(TapeOp op, const rdb::SavedKey& key);
    void put_text(TapeOp op, Bytes text);

    const std::size_t chunk_bytes_;
    std::function<void(TapeChunk)> emit_;
    TapeChunk chunk_;
    std::size_t capacity_ = 0;
    std::uint64_t recorded_bytes_ = 0;  // except for the bytes in chunk_.data
};

// Reads one chunk.
class TapeReader {
  public:
    TapeReader() = default;
    explicit TapeReader(const TapeChunk& chunk)
        : at_(chunk.data.get()), end_(at_ + chunk.size), block_(chunk.blocks.data()), cold_(chunk.cold_values.data()) {}
    // For operations without blocks and cold values.
    explicit TapeReader(Bytes bytes) : at_(bytes.data()), end_(at_ + bytes.size()) {}

    [[nodiscard]] bool at_end() const { return at_ == end_; }
    [[nodiscard]] TapeOp next_op() { return static_cast<TapeOp>(*at_++); }
    // After TapeOp::key or cold. The name points into the chunk.
    [[nodiscard]] rdb::SavedKey read_key();
    [[nodiscard]] const cold::Ref& read_cold_value() { return *cold_++; }
    // After TapeOp::field: its name and its value.
    [[nodiscard]] std::pair<Bytes, Bytes> read_field() { return {read_text(), read_text()}; }
    // After an operation of a value.
    void replay(TapeOp op, Saver& out);

  private:
    std::uint64_t read_number();
    Bytes read_text();

    const char* at_ = nullptr;
    const char* end_ = nullptr;
    const BlockPtr* block_ = nullptr;
    const cold::Ref* cold_ = nullptr;
};

}  // namespace keel::forkless
