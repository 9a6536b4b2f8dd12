// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/dictionary_trainer.h"

#include <zdict.h>

#include <chrono>
#include <system_error>
#include <utility>

namespace keel::tier {

namespace {
constexpr std::size_t kDictionaryBytes = std::size_t{64} << 10;
constexpr std::size_t kSampleCount = 2000;
constexpr std::size_t kMaxSampleBytes = 4096;
constexpr std::size_t kMaxTrainingBytes = std::size_t{1536} << 10;
constexpr std::size_t kWindowValues = 4000;
constexpr double kRatioTolerance = 0.8;
constexpr std::int64_t kMinTrainingIntervalUs = 10'000'000;
}  // namespace

void DictionaryTrainer::offer_sample(Bytes image) {
    if (state_ != State::sampling) return;
    const Bytes sample = image.substr(0, kMaxSampleBytes);
    samples_.insert(samples_.end(), sample.begin(), sample.end());
    sample_sizes_.push_back(sample.size());
    if (sample_sizes_.size() == kSampleCount || samples_.size() >= kMaxTrainingBytes) start_training();
}

// Not a Background thread, whose allocations count in used_memory: zstd's temporary tables would cause evictions.
void DictionaryTrainer::start_training() {
    state_ = State::training;
    dictionary_.resize(kDictionaryBytes);
    try {
        training_ = std::async(std::launch::async, [this] {
            return ZDICT_trainFromBuffer(dictionary_.data(), dictionary_.size(), samples_.data(), sample_sizes_.data(),
                                         static_cast<unsigned>(sample_sizes_.size()));
        });
#ifndef KEEL_JEMALLOC
        training_.wait();  // other allocators count the memory of every thread
#endif
    } catch (const std::system_error&) {  // no thread is available: the current dictionary stays
        training_ = {};
    }
}

std::optional<std::string> DictionaryTrainer::take_dictionary(std::int64_t now_us) {
    if (samples_.size() >= kDictionaryBytes && !std::exchange(has_first_dictionary_, true))
        return std::string{samples_.data(), kDictionaryBytes};
    if (state_ != State::training) return std::nullopt;
    if (training_.valid() && training_.wait_for(std::chrono::seconds{0}) != std::future_status::ready)
        return std::nullopt;
    const std::size_t bytes = training_.valid() ? training_.get() : 0;
    state_ = State::watching;
    samples_ = std::vector<char>{};
    sample_sizes_.clear();
    usual_ratio_ = 0;
    next_training_us_ = now_us + kMinTrainingIntervalUs;
    if (bytes == 0 || ZDICT_isError(bytes) != 0) return std::nullopt;
    ++trained_count_;
    has_first_dictionary_ = true;
    return std::exchange(dictionary_, {}).substr(0, bytes);
}

// A ratio that rises also means other data, for which there is a better dictionary.
void DictionaryTrainer::note_compressed(std::size_t values, std::size_t image_bytes, std::size_t stored_bytes,
                                        std::int64_t now_us) {
    if (state_ != State::watching) return;
    window_ = {window_.values + values, window_.image_bytes + image_bytes, window_.stored_bytes + stored_bytes};
    if (window_.values < kWindowValues) return;
    const double ratio = static_cast<double>(window_.image_bytes) / static_cast<double>(window_.stored_bytes);
    window_ = {};
    if (usual_ratio_ == 0) usual_ratio_ = ratio;
    const bool has_changed = ratio < usual_ratio_ * kRatioTolerance || usual_ratio_ < ratio * kRatioTolerance;
    if (has_changed && now_us >= next_training_us_) state_ = State::sampling;
}

}  // namespace keel::tier
