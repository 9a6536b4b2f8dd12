// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/precomputation_job.h"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "datatypes/encodings/used_memory.h"
#include "datatypes/keyspace/unfreed_bytes.h"
#include "server/metrics/cycle_clock.h"

namespace keel {

PrecomputationJob::Input::Input(PrecomputationJob& job, Database& db, const PrecomputationInputs::Input& input)
    : job_(job), key_(input.key) {
    if (input.entry != nullptr) pin(db.read_views(), input.entry->value());
}

bool PrecomputationJob::Input::is_current(KeyReader find) const {
    const Entry* const entry = find(Key{key_});
    return is_pinned() ? entry != nullptr && entry->value().payload == pinned_value().payload : entry == nullptr;
}

PrecomputationJob::PrecomputationJob(Context& cx, const PrecomputationInputs& inputs,
                                     std::unique_ptr<Precomputation> computation, LazyFree& lazy_free)
    : views_(cx.keyspace.views),
      lazy_free_(lazy_free),
      protocol_(cx.reply().protocol()),
      computation_(std::move(computation)) {
    words_.reserve(cx.args.words().size());
    for (const Bytes word : cx.args.words()) {
        Block* const block = inputs.block_of(word);
        words_.push_back(block != nullptr ? Word{{}, BlockPtr{block->share()}} : Word{std::string{word}, nullptr});
    }
    std::unordered_set<Bytes> keys;  // unpinning takes time for each other pin on the value
    for (const PrecomputationInputs::Input& input : inputs.all()) {
        if (keys.insert(input.key).second) inputs_.emplace_back(*this, cx.db(), input);
    }
}

PrecomputationJob::~PrecomputationJob() {
    if (computation_) static_cast<void>(release());
}

void PrecomputationJob::run_slice(SlicePacer& pacer, std::int64_t wanted_us, std::int64_t guaranteed_us) {
    const auto step = [this] {
        const std::uint64_t started = CycleClock::ticks();
        if (!std::exchange(has_started_, true)) steps_ = computation_->compute();
        const bool has_more = steps_.step();
        ticks_ += CycleClock::ticks() - started;
        return has_more;
    };
    const std::int64_t idle_before = idle_balance_of_loop();
    if (!memory_.measure([&] { return pacer.run(step, wanted_us, guaranteed_us); })) state_ = State::done;
    if (state_ == State::done) share_.reset();
    memory_.add(idle_before - idle_balance_of_loop());
    views_.retained_bytes -= std::exchange(held_bytes_, memory_.bytes());
    views_.retained_bytes += held_bytes_;
}

bool PrecomputationJob::has_words(const Context& cx) const {
    return std::ranges::equal(words_, cx.args.words(), [](const Word& own, Bytes word) {
        const Bytes text = own.block ? own.block->bytes() : Bytes{own.copy};
        return text.size() == word.size() && (text.data() == word.data() || text == word);
    });
}

bool PrecomputationJob::is_for(const Context& cx, KeyReader find) const {
    return state_ != State::spoiled && state_ != State::too_large && protocol_ == cx.reply().protocol() &&
           has_words(cx) && std::ranges::all_of(inputs_, [find](const Input& input) { return input.is_current(find); });
}

bool PrecomputationJob::admit_slice(ReadBudget& budget, std::uint64_t session_id) {
    if (!share_) share_.emplace(budget, session_id);
    const ReadBudget::Verdict verdict = share_->ask({.bytes = held_bytes_, .delays_writer = has_waiting_writer_});
    if (verdict == ReadBudget::Verdict::fail) {
        static_cast<void>(release());
        state_ = State::too_large;
    }
    return verdict == ReadBudget::Verdict::run;
}

bool PrecomputationJob::has_given_up(const Context& cx) const { return state_ == State::too_large && has_words(cx); }

std::shared_ptr<Precomputation> PrecomputationJob::release() {
    spoil();
    views_.retained_bytes -= held_bytes_;
    const auto free_later = [&lazy_free = lazy_free_, steps = std::make_shared<Steps>(std::move(steps_)),
                             held_bytes = std::exchange(held_bytes_, 0)](Precomputation* computation) {
        const auto free_now = [steps, computation] {
            *steps = {};
            delete computation;
        };
        const std::uint64_t bytes = held_bytes + computation->garbage_bytes();
        lazy_free.submit(0, counted_as_unfreed(bytes, free_now), bytes);
    };
    return {computation_.release(), free_later};
}

bool PrecomputationJob::stop_delaying_writers() {
    if (std::exchange(delays_writers_, false)) views_.release();
    return has_waiting_writer_;
}

void PrecomputationJob::spoil() {
    state_ = State::spoiled;
    share_.reset();
    for (Input& input : inputs_) input.unpin();
}

}  // namespace keel
