// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/lazy_free.h"

#include "datatypes/encodings/small_heap.h"
#include "datatypes/keyspace/unfreed_bytes.h"

namespace keel {

void LazyFree::free_now(const ValueRef& value) noexcept {
    if (value.payload != nullptr) type_ops(value.type).destroy(value);
}

void LazyFree::retire(const ValueRef& value) {
    if (value.payload == nullptr) return;
    const bool much = value.type == Type::string ? value.text.size() >= kBlockBytes
                                                 : type_ops(value.type).free_effort(value) > kEffort;
    if (!much || background_ == nullptr) return free_now(value);
    const std::uint64_t bytes = type_ops(value.type).memory(value);
    submit(1, counted_as_unfreed(bytes, [value] { free_now(value); }), bytes);
}

void LazyFree::submit(std::uint64_t objects, std::function<void()> job, std::uint64_t bytes) {
    if (background_ == nullptr) return job();
    pending_ += objects;
    pending_bytes_ += bytes;
    if (jobs_++ == 0) small_heap().share(true);
    auto batched = [job = std::move(job)] {
        const SmallHeap::FreeBatch batch{small_heap()};
        job();
    };
    background_->submit(std::move(batched), [this, objects, bytes] {
        pending_ -= objects;
        pending_bytes_ -= bytes;
        freed_ += objects;
        if (--jobs_ == 0) small_heap().share(false);
    });
}

}  // namespace keel
