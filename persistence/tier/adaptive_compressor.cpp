// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/adaptive_compressor.h"

#include <algorithm>

namespace keel::tier {

namespace {
constexpr std::size_t kProbedBytes = 1024;
constexpr std::size_t kMaxLearnedImageBytes = std::size_t{64} << 10;  // a dictionary does little for larger ones
constexpr std::size_t kMaxDictionariesInUse = 24;
constexpr double kMinSuitableCoverage = 0.1;
constexpr std::size_t kUnsuitedUrgency = 8;
}  // namespace

bool AdaptiveCompressor::compress(Bytes image, std::string& out) {
    find_grams(image.substr(0, kProbedBytes), grams_);
    const Choice choice = choose();
    const std::size_t start = out.size();
    compress_with(choice, image, out);
    const std::size_t bytes = out.size() - start;
    if (image.size() <= kMaxLearnedImageBytes) {
        const bool is_suited = choice.coverage >= kMinSuitableCoverage;
        seen_bytes_ += image.size();
        // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): without a dictionary, the coverage is 0
        if (is_suited) choice.dictionary->last_use = seen_bytes_;
        advance_training(is_suited ? choice.dictionary : nullptr, image);
        advance_trial(
            {image, grams_, bytes != 0 ? bytes : image.size(), image.size() * (is_suited ? 1 : kUnsuitedUrgency)});
    }
    return bytes != 0;
}

AdaptiveCompressor::Choice AdaptiveCompressor::choose() {
    Choice best;
    for (InUse& dictionary : in_use_) {
        const double coverage = dictionary.sketch.coverage(grams_);
        if (coverage >= best.coverage) best = {&dictionary, coverage};
    }
    return best;
}

// The entropy tables of a dictionary for other data can make the result larger than it is without any.
void AdaptiveCompressor::compress_with(const Choice& choice, Bytes image, std::string& out) {
    const std::size_t start = out.size();
    const bool has_shrunk = choice.dictionary != nullptr && compressor_.compress(image, choice.dictionary->codec, out);
    if (has_shrunk && choice.coverage >= kMinSuitableCoverage) return;
    const std::size_t middle = out.size();
    if (!compressor_.compress(image, {}, out) || !has_shrunk) return;
    if (out.size() - middle < middle - start)
        out.erase(start, middle - start);
    else
        out.resize(middle);
}

void AdaptiveCompressor::advance_training(InUse* used, Bytes image) {
    constexpr std::uint64_t kMaxSampleGapBytes = std::uint64_t{1} << 20;
    if (!trainer_) {
        if (used == nullptr || used->is_trained) return;
        trainer_.emplace(memory_limit_bytes_);
        training_codec_ = used->codec.id;
    }
    if (trainer_->has_started()) {
        // Beyond that it waits, or a fast load would end before the training.
        if (trainer_->is_done() || seen_bytes_ - last_sample_ > max_memory_bytes_ / 8) finish_training();
    } else if (used != nullptr && used->codec.id == training_codec_) {
        trainer_->add_sample(image);
        last_sample_ = seen_bytes_;
    } else if (seen_bytes_ - last_sample_ > kMaxSampleGapBytes) {
        trainer_.reset();
    }
}

void AdaptiveCompressor::finish_training() {
    const std::string content = trainer_->take_dictionary();
    trainer_.reset();
    const auto find_untrained = [this] {
        return std::ranges::find(in_use_, training_codec_, [](const InUse& one) { return one.codec.id; });
    };
    if (find_untrained() == in_use_.end()) return;
    find_untrained()->is_trained = true;  // a failure is not repeated
    if (!content.empty() && adopt(content, true) && find_untrained() != in_use_.end()) retire(find_untrained());
}

void AdaptiveCompressor::advance_trial(const DictionaryTrial::Sample& sample) {
    if (!trial_) {
        until_trial_ -= std::min<std::uint64_t>(until_trial_, sample.urgency);
        if (until_trial_ != 0 || spare_.empty()) return;
        // Data that drifts must not use up the codecs that a new kind of data will need.
        trial_.emplace(sample, is_trial_selective_, 0.1 + 0.3 * dictionaries_.used_share());
    }
    const DictionaryTrial::Outcome outcome = trial_->offer(sample, compressor_);
    if (outcome == DictionaryTrial::Outcome::open) return;
    if (outcome == DictionaryTrial::Outcome::failed || !adopt(trial_->content(), false)) {
        is_trial_selective_ = !is_trial_selective_;
        until_trial_ = std::clamp<std::uint64_t>(max_memory_bytes_ / 64, 128 << 10, 4 << 20);
    }
    trial_.reset();
}

bool AdaptiveCompressor::adopt(Bytes content, bool is_trained) {
    if (spare_.empty() || !dictionaries_.install(spare_.back(), content)) return false;
    if (in_use_.size() == kMaxDictionariesInUse) retire(std::ranges::min_element(in_use_, {}, &InUse::last_use));
    std::vector<std::uint32_t> grams;
    find_grams(content, grams);
    in_use_.push_back({std::move(spare_.back()), GramSketch{grams}, is_trained, seen_bytes_});
    spare_.pop_back();
    ++learned_count_;
    return true;
}

void AdaptiveCompressor::retire(std::vector<InUse>::iterator dictionary) {
    if (dictionary->codec.id == training_codec_) training_codec_ = 0;
    retired_.push_back(std::move(dictionary->codec));
    in_use_.erase(dictionary);
}

}  // namespace keel::tier
