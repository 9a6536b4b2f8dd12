// SPDX-License-Identifier: BSD-3-Clause
//
// Makes values cold.
//
//     hot ── cool(): serialized at once ──> blob ── on a thread ──> compressed blob ── with tier-mode disk ──> `to_disk`
//
// The entry is cold from the first step on, and a blob never changes. So the thread needs no lock, and commands need no
// hook: a write replaces the blob, and the thread's result is then dropped. Large values take
// another way to their blob: see large_cooler.h.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "persistence/tier/adaptive_compressor.h"
#include "persistence/tier/segments.h"
#include "protocol/base/background.h"
#include "server/tier/large_cooler.h"

namespace keel::tier {

class Cooler {
  public:
    Cooler(Shared& shared, const Segments& segments, std::function<void(PendingValue)> to_disk,
           std::function<bool()> is_over_limit);

    // An estimate of the memory that cooling the entry frees. 0 if it cannot be cooled.
    [[nodiscard]] std::size_t coolable_bytes(const Entry& entry) const;
    // Requires coolable_bytes(). Returns false if the value is too large after all; otherwise the entry may have moved.
    bool cool(Database& db, Entry& entry);
    // Starts compressing what cool() has collected.
    void flush();

    [[nodiscard]] std::uint64_t pending_bytes() const { return pending_blob_bytes_ + large_.pending_bytes(); }
    [[nodiscard]] std::uint64_t pending_blob_bytes() const { return pending_blob_bytes_; }
    // What a cold key takes besides its blob, on average.
    [[nodiscard]] double bytes_per_key() const { return bytes_per_key_; }
    [[nodiscard]] std::uint64_t dictionary_count() const { return compressor_.learned_count(); }
    [[nodiscard]] LargeCooler& large() { return large_; }
    [[nodiscard]] const LargeCooler& large() const { return large_; }
    [[nodiscard]] Background& thread() { return thread_; }

  private:
    struct Batch {
        std::vector<PendingValue> values;
        std::vector<Codec> codecs;  // spare ones for the compressor; afterwards those that it has retired
        std::uint64_t max_memory_bytes;
        std::uint64_t memory_limit_bytes;
        bool may_skip;
        std::string envelopes{};
        std::vector<std::size_t> ends{};  // in `envelopes`, where an incompressible value has no bytes
    };
    void replace_value(Entry& entry, const PendingValue& value);
    void on_large_blob(Entry& entry, PendingValue value);
    [[nodiscard]] std::vector<Codec> reserve_codecs();
    void compress(Batch& batch);
    void on_compressed(Batch& batch);

    Shared& shared_;
    const Segments& segments_;
    std::function<void(PendingValue)> to_disk_;
    std::vector<PendingValue> collected_;
    std::string envelope_;
    std::uint64_t pending_blob_bytes_ = 0;
    std::uint64_t cooled_count_ = 0;
    double bytes_per_key_ = 0;
    std::uint64_t reserved_codecs_ = 0;
    std::int64_t next_reserve_us_ = 0;
    LargeCooler large_;
    // Only for the thread.
    AdaptiveCompressor compressor_;
    Compressor large_compressor_;
    std::uint64_t incompressible_run_ = 0;
    Background thread_;
};

}  // namespace keel::tier
