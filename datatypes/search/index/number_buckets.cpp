// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/number_buckets.h"

#include <cmath>
#include <limits>

#include "datatypes/encodings/prefetch.h"
#include "protocol/base/check.h"

namespace keel::search {

std::size_t NumberBuckets::estimate(double min, double max, std::size_t limit) const {
    std::size_t count = 0;
    for (auto at = buckets_.lower_bound({min, 0}); at != buckets_.end() && at->first.value <= max && count <= limit;
         ++at)
        count += kCapacity * 2 / 3;
    return count;
}

Steps NumberBuckets::visit(double min, double max, absl::FunctionRef<void(double, DocId)> visitor) const {
    StepMeter meter;
    for (auto at = buckets_.lower_bound({min, 0}); at != buckets_.end(); ++at) {
        const Bucket& bucket = *at->second;
        for (std::uint32_t i = 0; i < bucket.size; ++i) {
            if (bucket.values[i] >= min && bucket.values[i] <= max) visitor(bucket.values[i], bucket.docs[i]);
        }
        if (at->first.value > max) break;
        if (meter.add(2 * sizeof(Bucket))) co_await kEndOfStep;
    }
}

// Growing values always go to the last bucket, so it leaves a fuller one behind.
void NumberBuckets::split(Bucket& full, bool is_last) {
    std::array<Pair, kCapacity> pairs;
    for (std::uint32_t i = 0; i < kCapacity; ++i) pairs[i] = {full.values[i], full.docs[i]};
    const std::uint32_t bound = is_last ? kCapacity * 7 / 8 : kCapacity / 2;
    std::nth_element(pairs.begin(), pairs.begin() + bound, pairs.end());
    auto lower = std::make_unique<Bucket>();
    full.size = 0;
    for (std::uint32_t i = 0; i < kCapacity; ++i) (i <= bound ? *lower : full).append(pairs[i]);
    KEEL_DCHECK(!buckets_.contains(pairs[bound]));  // invariant 1: the new bound is below the old one
    buckets_.emplace(pairs[bound], std::move(lower));
}

void NumberBuckets::insert(double value, DocId doc) {
    if (buckets_.empty())
        buckets_.emplace(Pair{std::numeric_limits<double>::infinity(), kNoDoc}, std::make_unique<Bucket>());
    const auto at = buckets_.lower_bound({value, doc});
    KEEL_DCHECK(at != buckets_.end() && !std::isnan(value));  // invariant 1
    KEEL_DCHECK(!at->second->contains({value, doc}));         // invariant 2
    at->second->append({value, doc});
    ++size_;
    if (at->second->size == kCapacity) split(*at->second, at->first.doc == kNoDoc);
}

// The cache misses of both buckets overlap.
void NumberBuckets::change(double from, double to, DocId doc) {
    const auto source = buckets_.lower_bound({from, doc});
    prefetch_between(source->second.get(), source->second->values);
    Bucket& target = *buckets_.lower_bound({to, doc})->second;
    KEEL_DCHECK(!std::isnan(to) && (from == to || !target.contains({to, doc})));  // invariants 1 and 2
    const bool has_room = target.size + 1 < kCapacity;
    if (has_room) target.append({to, doc});
    size_ += has_room ? 1 : 0;
    erase_from(source, from, doc);
    if (!has_room) insert(to, doc);
}

void NumberBuckets::erase(double value, DocId doc) { erase_from(buckets_.lower_bound({value, doc}), value, doc); }

void NumberBuckets::erase_from(Buckets::iterator at, double value, DocId doc) {
    Bucket& bucket = *at->second;
    const DocId* found = bucket.docs;
    for (const DocId* const end = found + bucket.size;; ++found) {
        found = std::find(found, end, doc);
        KEEL_CHECK(found != end);  // invariant 1
        if (bucket.values[found - bucket.docs] == value) break;
    }
    --size_;
    bucket.values[found - bucket.docs] = bucket.values[--bucket.size];
    bucket.docs[found - bucket.docs] = bucket.docs[bucket.size];
    if (bucket.size > kCapacity / 3 || at->first.doc == kNoDoc) return;
    Bucket& next = *std::next(at)->second;
    if (bucket.size != 0 && bucket.size + next.size > kCapacity * 7 / 8) return;
    for (std::uint32_t i = 0; i < bucket.size; ++i) next.append({bucket.values[i], bucket.docs[i]});
    buckets_.erase(at);
}

}  // namespace keel::search
