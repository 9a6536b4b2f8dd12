// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/dictionary_trainer.h"

#define ZDICT_STATIC_LINKING_ONLY  // for the size of its tables
#include <zdict.h>

#include <algorithm>
#include <bit>
#include <chrono>
#include <system_error>

namespace keel::tier {

namespace {
constexpr std::size_t kSampleCount = 2000;
constexpr std::size_t kMaxTrainingBytes = std::size_t{1536} << 10;

// Those of ZDICT_trainFromBuffer(), but with smaller tables under a small limit. The training can begin at any moment, also
// during a load or a script, so they must fit in the limit's reserve.
ZDICT_fastCover_params_t parameters_for(std::uint64_t memory_limit_bytes) {
    constexpr std::uint64_t kBytesPerSlot = 10;
    constexpr std::uint64_t kShareOfLimit = 128;
    constexpr std::uint64_t kMinSlots = std::uint64_t{1} << 16;
    constexpr std::uint64_t kMaxSlots = std::uint64_t{1} << 20;
    const std::uint64_t slots =
        memory_limit_bytes == 0 ? kMaxSlots : memory_limit_bytes / kShareOfLimit / kBytesPerSlot;
    ZDICT_fastCover_params_t parameters{};
    parameters.d = 8;
    parameters.steps = 4;
    parameters.f = static_cast<unsigned>(std::bit_width(std::clamp(slots, kMinSlots, kMaxSlots))) - 1;
    parameters.zParams.compressionLevel = 3;
    return parameters;
}
}  // namespace

DictionaryTrainer::DictionaryTrainer(std::uint64_t memory_limit_bytes)
    : memory_limit_bytes_(memory_limit_bytes), memory_(kMaxTrainingBytes) {
    samples_.reserve(kMaxTrainingBytes);
}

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
            ZDICT_fastCover_params_t parameters = parameters_for(memory_limit_bytes_);
            return ZDICT_optimizeTrainFromBuffer_fastCover(dictionary_.data(), dictionary_.size(), samples_.data(),
                                                           sample_sizes_.data(),
                                                           static_cast<unsigned>(sample_sizes_.size()), &parameters);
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
