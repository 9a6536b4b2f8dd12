// SPDX-License-Identifier: BSD-3-Clause
//
// How a long command that reads several keys, or writes, avoids blocking the server. Its result is computed in slices
// before it starts, while its inputs are pinned. The handler then runs as usual, and finds its work done:
//
//     std::unique_ptr<Precomputation> plan_copy(Context& cx, PrecomputationInputs& inputs) {   // CommandSpec::precompute
//         const Entry* source = inputs.read(cx.next_key());
//         return source != nullptr ? std::make_unique<Copying>(source->value()) : nullptr;
//     }
//     const auto copying = take_precomputed<Copying>(cx);                                      // in the handler
//     const ValueRef copy = copying ? copying->release() : clone(entry->value());
//
// Invariants:
//   1. A result depends only on the request and on what PrecomputationInputs::read() has returned. A handler gets it only
//      if those keys still hold the same, unchanged values.
//   2. Planning has no effects and is cheap: the plan may be discarded. For an invalid request it returns null.
//   3. A Precomputation keeps no reference to the Context or to the arguments.
//   4. It is destroyed on another thread, also when it is unfinished, and must not read its inputs then.
//
// Not here: scheduling and pins (server/request/precomputations.h).
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "datatypes/command/context.h"
#include "datatypes/core/steps.h"
#include "protocol/base/number.h"

namespace keel {

// A command that is estimated to take less runs at once.
inline constexpr std::uint64_t kMinPrecomputedNs = 1'000'000;
// The same for a count of elements, if each of them takes little time.
inline constexpr std::int64_t kMinLongCount = 4096;

[[nodiscard]] inline bool is_long_count(Bytes word) {
    return word.size() > 3 && parse_integer(word).value_or(0) >= kMinLongCount;
}
// A CommandSpec::may_be_long.
[[nodiscard]] inline bool ends_with_long_count(std::span<const Bytes> words) {
    return words.size() > 2 && is_long_count(words.back());
}

class Precomputation {
  public:
    virtual ~Precomputation() = default;

    // How long the command would take at once, within a factor of about two.
    [[nodiscard]] virtual std::uint64_t estimated_ns() const = 0;
    // The steps are destroyed before this object.
    virtual Steps compute() = 0;
    // Memory that the handler has passed to this object, to be freed with it.
    [[nodiscard]] virtual std::uint64_t garbage_bytes() const { return 0; }
};

// For a command that usually ends early, such as a search. Returns make(), or null if that ends within its first steps.
template <typename Make>
[[nodiscard]] std::unique_ptr<Precomputation> unless_it_ends_early(const Make& make) {
    constexpr int kProbedSteps = 4;
    const std::unique_ptr<Precomputation> probe = make();
    if (!probe || probe->estimated_ns() < kMinPrecomputedNs) return nullptr;
    Steps steps = probe->compute();
    for (int i = 0; i < kProbedSteps; ++i) {
        if (!steps.step()) return nullptr;
    }
    return make();
}

// Finds the inputs without counting hits, refreshing ages or deleting expired keys.
class PrecomputationInputs {
  public:
    struct Input {
        Bytes key;
        const Entry* entry;
    };

    explicit PrecomputationInputs(const Context& cx) : cx_(cx) {}

    const Entry* read(const Key& key) {
        const Entry* entry = cx_.db().table().find(key.text, key.hash);
        if (entry != nullptr && entry->due(cx_.now()) && !cx_.caller->is_obeyed) entry = nullptr;
        return inputs_.emplace_back(Input{key.text, entry}).entry;
    }
    [[nodiscard]] const std::vector<Input>& all() const { return inputs_; }

    // For a plan that reads a large argument in its steps. It is copied only if it has no block yet.
    [[nodiscard]] BlockPtr share(Bytes word) {
        Block* const block = cx_.block_of(word);
        shared_word_ = word;
        shared_block_.reset(block != nullptr ? block->share() : Block::copy_of(word, word.size()));
        return BlockPtr{shared_block_->share()};
    }
    // Null unless share() was called for this word.
    [[nodiscard]] Block* block_of(Bytes word) const {
        return word.data() == shared_word_.data() ? shared_block_.get() : nullptr;
    }

  private:
    const Context& cx_;
    Bytes shared_word_;
    BlockPtr shared_block_;
    std::vector<Input> inputs_;
};

// Either Context::read() or PrecomputationInputs::read(), for code that a handler shares with its plan.
using KeyReader = absl::FunctionRef<const Entry*(const Key&)>;

// The elements of a reply that is written ahead. It is muted with the client's reply, when it is sent.
class PrecomputedReply {
  public:
    explicit PrecomputedReply(const Context& cx) : reply_(elements_, cx.reply().protocol()) {
        reply_.set_muted(cx.caller->is_obeyed);  // a primary reads no replies
    }

    [[nodiscard]] Reply& reply() { return reply_; }
    void send(Reply& out) {
        if (!out.muted()) out.output().append(std::move(elements_));
    }

  private:
    OutputBuffer elements_;
    Reply reply_;
};

class PrecomputedResults {
  public:
    // The finished Precomputation of the running request; null if it has none that is valid.
    [[nodiscard]] virtual std::shared_ptr<Precomputation> take(Context& cx) = 0;

  protected:
    ~PrecomputedResults() = default;
};

// `T` is the class that the command's plan returns. Call it before any lookup for writing, which would discard the result.
template <typename T>
[[nodiscard]] std::shared_ptr<T> take_precomputed(Context& cx) {
    return cx.precomputed == nullptr ? nullptr : std::static_pointer_cast<T>(cx.precomputed->take(cx));
}

}  // namespace keel
