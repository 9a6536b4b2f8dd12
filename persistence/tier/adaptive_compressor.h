// SPDX-License-Identifier: BSD-3-Clause
//
// Compresses each value with the dictionary that resembles it most, and learns new dictionaries from the values it sees.
//
//     every so many bytes: a DictionaryTrial ── passed ──> in use ── a DictionaryTrainer, on its values ──> replaced
//
// Learning depends on the bytes that have passed, not on time. So data compresses about as well in a restart that takes
// a second as it did when it was written over days.
//
// It is for one thread, except where noted.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "persistence/tier/dictionary_trainer.h"
#include "persistence/tier/dictionary_trial.h"

namespace keel::tier {

class AdaptiveCompressor {
  public:
    explicit AdaptiveCompressor(Dictionaries& dictionaries) : dictionaries_(dictionaries) {}

    // The more memory there is, the more values may be stored with a poor dictionary, and the less time learning takes.
    void set_max_memory(std::uint64_t bytes) { max_memory_bytes_ = bytes; }
    void set_memory_limit(std::uint64_t bytes) { memory_limit_bytes_ = bytes; }
    // Each new dictionary takes a result of Dictionaries::reserve().
    void add_spare_codec(Codec codec) { spare_.push_back(std::move(codec)); }
    // As Compressor::compress().
    bool compress(Bytes image, std::string& out);
    // The codecs that it no longer uses. Keep them until their envelopes are blobs.
    [[nodiscard]] std::vector<Codec> take_retired() { return std::exchange(retired_, {}); }
    // On any thread.
    [[nodiscard]] std::uint64_t learned_count() const { return learned_count_; }

  private:
    struct InUse {
        Codec codec;
        GramSketch sketch;
        bool is_trained;
        std::uint64_t last_use;  // of seen_bytes_
    };
    struct Choice {
        InUse* dictionary = nullptr;
        double coverage = -1;
    };
    [[nodiscard]] Choice choose();
    void compress_with(const Choice& choice, Bytes image, std::string& out);
    void advance_training(InUse* used, Bytes image);
    void finish_training();
    void advance_trial(const DictionaryTrial::Sample& sample);
    bool adopt(Bytes content, bool is_trained);
    void retire(std::vector<InUse>::iterator dictionary);

    Dictionaries& dictionaries_;
    Compressor compressor_;
    std::uint64_t max_memory_bytes_ = 0;
    std::uint64_t memory_limit_bytes_ = 0;
    std::uint64_t seen_bytes_ = 0;
    std::vector<std::uint32_t> grams_;  // of the current value
    std::vector<InUse> in_use_;
    std::vector<Codec> spare_;
    std::vector<Codec> retired_;
    std::atomic<std::uint64_t> learned_count_ = 0;

    std::optional<DictionaryTrial> trial_;
    std::uint64_t until_trial_ = 0;  // in units of Sample::urgency
    bool is_trial_selective_ = false;

    std::optional<DictionaryTrainer> trainer_;
    std::uint8_t training_codec_ = 0;  // whose values it gets; 0 if that was retired
    std::uint64_t last_sample_ = 0;    // of seen_bytes_
};

}  // namespace keel::tier
