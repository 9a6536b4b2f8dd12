// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/dictionary_trial.h"

#include <algorithm>

#include "persistence/tier/dictionary_trainer.h"

namespace keel::tier {

DictionaryTrial::DictionaryTrial(const Sample& first, bool is_selective, double min_saving)
    : min_saving_(min_saving), memory_(kDictionaryBytes) {
    if (is_selective) first_.emplace(first.grams);
    content_.reserve(kDictionaryBytes);
}

DictionaryTrial::Outcome DictionaryTrial::offer(const Sample& sample, Compressor& compressor) {
    constexpr double kMinSimilarity = 0.1;
    constexpr std::size_t kMaxSkipped = std::size_t{256} << 10;
    if (first_ && first_->coverage(sample.grams) < kMinSimilarity) {
        skipped_ += sample.urgency;
        return skipped_ > kMaxSkipped ? Outcome::failed : Outcome::open;
    }
    skipped_ = 0;
    if (candidate_.dictionary) return test(sample, compressor);
    content_ += sample.image.substr(0, std::min(kMaxSampleBytes, kDictionaryBytes - content_.size()));
    if (content_.size() < kDictionaryBytes) return Outcome::open;
    candidate_.dictionary = std::make_shared<WriteDictionary>();
    return candidate_.dictionary->load(content_) ? Outcome::open : Outcome::failed;
}

DictionaryTrial::Outcome DictionaryTrial::test(const Sample& sample, Compressor& compressor) {
    constexpr std::size_t kMinTestedBytes = std::size_t{32} << 10;
    constexpr std::size_t kMinTestedValues = 16;
    std::string envelope;
    if (compressor.compress(sample.image, candidate_, envelope) && envelope.size() < sample.stored_bytes)
        saved_bytes_ += sample.stored_bytes - envelope.size();
    stored_bytes_ += sample.stored_bytes;
    tested_bytes_ += sample.image.size();
    if (++tested_values_ < kMinTestedValues || tested_bytes_ < kMinTestedBytes) return Outcome::open;
    const bool pays = static_cast<double>(saved_bytes_) > min_saving_ * static_cast<double>(stored_bytes_);
    return pays ? Outcome::passed : Outcome::failed;
}

}  // namespace keel::tier
