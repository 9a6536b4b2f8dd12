// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/dictionary_trainer.h"

#include <zdict.h>

#include <chrono>
#include <system_error>

namespace keel::tier {

namespace {
constexpr std::size_t kSampleCount = 2000;
constexpr std::size_t kMaxTrainingBytes = std::size_t{1536} << 10;
}  // namespace

DictionaryTrainer::DictionaryTrainer() : memory_(kMaxTrainingBytes) { samples_.reserve(kMaxTrainingBytes); }

void DictionaryTrainer::add_sample(Bytes image) {
    const Bytes sample = image.substr(0, kMaxSampleBytes);
    samples_.insert(samples_.end(), sample.begin(), sample.end());
    sample_sizes_.push_back(sample.size());
    if (sample_sizes_.size() == kSampleCount || samples_.size() + kMaxSampleBytes > kMaxTrainingBytes) start();
}

// Not a Background thread, whose allocations count in used_memory: zstd's temporary tables would cause evictions.
void DictionaryTrainer::start() {
    dictionary_.resize(kDictionaryBytes);
    try {
        training_ = std::async(std::launch::async, [this] {
            return ZDICT_trainFromBuffer(dictionary_.data(), dictionary_.size(), samples_.data(), sample_sizes_.data(),
                                         static_cast<unsigned>(sample_sizes_.size()));
        });
#ifndef KEEL_JEMALLOC
        training_
            .wait();  // other allocators count the memory of every thread; no key is evicted while values are pending
#endif
    } catch (const std::system_error&) {  // no thread is available
        training_ = std::async(std::launch::deferred, [] { return std::size_t{0}; });
    }
}

bool DictionaryTrainer::is_done() const {
    return training_.wait_for(std::chrono::seconds{0}) != std::future_status::timeout;
}

std::string DictionaryTrainer::take_dictionary() {
    const std::size_t bytes = training_.get();
    return ZDICT_isError(bytes) != 0 ? std::string{} : dictionary_.substr(0, bytes);
}

}  // namespace keel::tier
