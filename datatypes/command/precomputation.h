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
#include <utility>
#include <vector>

#include "datatypes/command/context.h"
#include "datatypes/core/steps.h"

namespace keel {

// A command that is estimated to take less runs at once.
inline constexpr std::uint64_t kMinPrecomputedNs = 1'000'000;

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

  private:
    const Context& cx_;
    std::vector<Input> inputs_;
};

// Either Context::read() or PrecomputationInputs::read(), for code that a handler shares with its plan.
using KeyReader = absl::FunctionRef<const Entry*(const Key&)>;

// The elements of a reply that is written ahead. It is muted with the client's reply, when it is sent.
class PrecomputedReply {
  public:
    explicit PrecomputedReply(const Context& cx) : reply_(elements_, cx.reply().protocol()) {}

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
