// SPDX-License-Identifier: BSD-3-Clause
//
// Makes values cold.
//
//     hot ── cool(): serialized at once ──> blob ── on a thread ──> compressed blob ── with tier-mode disk ──> `to_disk`
//
// The entry is cold from the first step on, and a blob never changes. So the thread needs no lock, and commands need no
// hook: a write replaces the blob, and the thread's result is then dropped.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "persistence/tier/dictionary_trainer.h"
#include "persistence/tier/segments.h"
#include "protocol/base/background.h"
#include "server/tier/shared.h"

namespace keel::tier {

class Cooler {
  public:
    Cooler(Shared& shared, const Segments& segments, std::function<void(PendingValue)> to_disk)
        : shared_(shared), segments_(segments), to_disk_(std::move(to_disk)), thread_(shared.wake, "tier_compress") {}

    // An estimate of the memory that cooling the entry frees. 0 if it cannot be cooled.
    [[nodiscard]] std::size_t coolable_bytes(const Entry& entry) const;
    // Requires coolable_bytes(). Returns false if the value is too large after all; otherwise the entry may have moved.
    bool cool(Database& db, Entry& entry);
    // Starts compressing what cool() has collected.
    void flush();
    void update_dictionary();

    [[nodiscard]] std::uint64_t pending_bytes() const { return pending_bytes_; }
    // What a cold key takes besides its blob, on average.
    [[nodiscard]] double bytes_per_key() const { return bytes_per_key_; }
    [[nodiscard]] const DictionaryTrainer& trainer() const { return trainer_; }
    [[nodiscard]] Background& thread() { return thread_; }

  private:
    struct Batch {
        std::vector<PendingValue> values;
        Codec codec;
        bool may_skip;
        std::string envelopes{};
        std::vector<std::size_t> ends{};  // in `envelopes`, where an incompressible value has no bytes
    };
    void compress(Batch& batch);
    void on_compressed(Batch& batch);

    Shared& shared_;
    const Segments& segments_;
    std::function<void(PendingValue)> to_disk_;
    std::vector<PendingValue> collected_;
    std::string envelope_;
    std::uint64_t pending_bytes_ = 0;
    std::uint64_t cooled_count_ = 0;
    double bytes_per_key_ = 0;
    DictionaryTrainer trainer_;
    Codec codec_;
    // Only for the thread.
    Compressor compressor_;
    std::uint64_t incompressible_run_ = 0;
    Background thread_;
};

}  // namespace keel::tier
