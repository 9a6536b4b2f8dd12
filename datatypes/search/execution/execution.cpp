// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/execution/execution.h"

namespace keel::search {

namespace {

constexpr ErrorText kBuildOutOfMemory{
    "OOM The index does not fit in 'maxmemory'. Its build continues when there is free memory"};
constexpr ErrorText kStillBuilding{"TRYAGAIN The index is still being built. Wait until FT.INFO shows 'indexing' 0"};

}  // namespace

bool Execution::may_continue() {
    is_waiting_ = false;
    if (status_ && reader_ != nullptr) status_ = reader_->status();
    if (index_->is_dropped()) fail(no_such_index(index_->definition().name));
    const std::int64_t now_us = clock_.steady_us();
    is_late_ = now_us >= limits_.truncates_at_us;
    if (now_us >= limits_.fails_at_us) fail(kQueryTimeout);
    return status_.has_value();
}

void Execution::abandon() {
    reader_.reset();
    status_ = {};
    statistics = nullptr;
    profile = nullptr;
    charged_bytes_ = complete_selections = 0;
    is_uninterrupted_ = is_partial_ = false;
}

bool Execution::may_wait() {
    if (may_continue() && is_late_) fail(kQueryTimeout);
    return status_.has_value();
}

Steps Execution::wait_for_index() {
    constexpr std::int64_t kMaxBlockingScanUs = 500'000;
    const std::int64_t started_us = clock_.steady_us();
    while (may_continue() && !index_->is_current()) {
        const bool is_scanning = index_->is_scanning();
        const MemoryState memory = catalog_.memory_for(*index_);
        // A build is left to the background task if possible, or its memory would count as this client's.
        const Result<Progress> progress = is_scanning && !limits_.blocks
                                              ? Progress::waiting
                                              : index_->catch_up(memory == MemoryState::available, limits_.blocks);
        catalog_.schedule(*index_);
        if (index_->is_current()) break;
        is_waiting_ = progress && *progress == Progress::waiting;
        if (!progress) fail(progress.error());
        if (memory == MemoryState::exhausted) fail(kBuildOutOfMemory);
        if (is_late_) fail(kQueryTimeout);
        if (limits_.blocks && is_scanning && (is_waiting_ || clock_.steady_us() - started_us > kMaxBlockingScanUs))
            fail(kStillBuilding);
        co_await kEndOfStep;
    }
}

Steps Execution::run(Attempt attempt) {
    constexpr int kMaxPausingAttempts = 4;
    if (!std::exchange(has_started_, true)) ++catalog_.counters.queries;
    for (int attempts = 0;; ++attempts) {
        const bool needs_reader = reader_ == nullptr && limits_.has_reader;
        if (needs_reader && !index_->is_current()) KEEL_AWAIT(wait_for_index());
        if (!may_continue()) break;
        if (needs_reader) reader_ = std::make_shared<Reader>(index_, attempts > 0);
        for (Steps steps = attempt(*this); steps.step() && status_;) {
            is_uninterrupted_ = attempts >= kMaxPausingAttempts && needs_reader && reader_->is_frozen();
            if (!is_uninterrupted_) co_await kEndOfStep;
            if (!may_continue()) break;
        }
        reader_.reset();
        if (status_ || !status_.error().is(kMustRestart)) break;
        ++catalog_.counters.restarts;
        status_ = {};
        charged_bytes_ = complete_selections = 0;
    }
    if (is_partial_ || (!status_ && status_.error().is(kQueryTimeout))) ++catalog_.counters.timeouts;
}

}  // namespace keel::search
