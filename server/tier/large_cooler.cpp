// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/large_cooler.h"

#include <algorithm>

#include "protocol/base/memory_use.h"
#include "protocol/base/overflow_file.h"

namespace keel::tier {

LargeCooler::Job::Job(LargeCooler& parent, Database& db, const Entry& entry, unsigned value_traits)
    : owner(parent),
      key{&db, std::string{entry.key()}, hash_key(entry.key()), {}},
      traits(value_traits),
      bytes(std::max(estimated_bytes(entry.value()), cold::kMaxSmallValueBytes)),
      steps(image->pieces.record(entry.value())) {
    pin(db.read_views(), entry.value());
}

void LargeCooler::Job::hurry() {
    if (!owner.is_over_limit_()) finish();
}

void LargeCooler::Job::finish() { owner.remove(*this); }

void LargeCooler::start(Database& db, const Entry& entry, unsigned traits) {
    if (std::ranges::any_of(jobs_, [&entry](const Job& job) { return job.has_value(entry.value()); })) return;
    pending_bytes_ += jobs_.emplace_back(*this, db, entry, traits).bytes;
}

// Jobs are recorded in order.
bool LargeCooler::has_steps() const { return !jobs_.empty() && !jobs_.back().is_recorded; }

void LargeCooler::step() {
    Job& job = *std::ranges::find(jobs_, false, &Job::is_recorded);
    if (!has_room_for(job)) return;
    job.is_recorded = !job.steps.step();
    Image& image = *job.image;
    if (image.pieces.copied_bytes() > image.pieces_memory.bytes())
        image.pieces_memory = UncountedBytes{image.pieces.copied_bytes()};
    if (!job.is_recorded) return;
    short_since_us_ = 0;
    compress(job.image, job.traits);
}

// The blob can be as large as the image. Most shortages are brief, so all jobs together wait for a second.
// If the data itself causes the shortage, only cooling can end it. One job at a time then uses the overflow file.
bool LargeCooler::has_room_for(Job& job) {
    constexpr std::int64_t kMaxWaitUs = 1'000'000;
    const std::size_t bytes = job.pinned_value().type == Type::string ? job.bytes : job.image->pieces.copied_bytes();
    if (bytes <= allocatable_with_reserve()) return true;
    const std::int64_t now_us = shared_.clock.steady_us();
    if (short_since_us_ == 0) short_since_us_ = now_us;
    return_freed_pages();
    if (now_us - short_since_us_ <= kMaxWaitUs) return false;
    if (overflow::is_available()) return &job == &jobs_.front();
    give_up(job);
    return false;
}

void LargeCooler::give_up(Job& job) {
    remember_incompressible(job.pinned_value(), job.key.key, job.bytes, Reason::no_memory);
    remove(job);
}

void LargeCooler::compress(const std::shared_ptr<Image>& image, unsigned traits) {
    return_freed_pages();
    thread_.submit(
        [image, traits, &compressor = compressor_] {
            const std::vector<Bytes> pieces = image->pieces.all();
            std::size_t bytes = 0;
            for (const Bytes piece : pieces) bytes += piece.size();
            image->blob_memory = UncountedBytes{bytes};
            image->blob = compressor.make_blob(pieces, traits);
            image->blob_memory = UncountedBytes{image->blob.stored_bytes()};
            image->pieces = {};
            image->pieces_memory = {};
        },
        [this, image] { on_compressed(*image); });
}

void LargeCooler::on_compressed(const Image& image) {
    const auto job = std::ranges::find(jobs_, &image, [](const Job& one) -> const Image* { return one.image.get(); });
    if (job == jobs_.end()) return;
    PendingValue value = std::move(job->key);
    Entry* const entry = value.db->table().find(value.key, value.hash);
    // The pin has kept the address from being reused.
    const bool is_current = entry != nullptr && !entry->is_cold() && job->has_value(entry->value());
    value.blob = std::move(job->image->blob);
    remove(*job);
    if (!is_current || !shared_.keyspace.may_cool(*value.db, *entry)) return;
    if (should_stay_hot(*entry, value.blob))
        return remember_incompressible(entry->value(), entry->key(), value.blob.stored_bytes(), Reason::no_gain);
    on_blob_(*entry, std::move(value));
}

// Smaller values fit into the default hot share. A collection of short elements shrinks by being serialized.
bool LargeCooler::should_stay_hot(const Entry& entry, const cold::Ref& blob) const {
    const TierSettings& settings = shared_.settings.tier;
    if (settings.mode != TierMode::compress || settings.always || blob.codec() != cold::kUncompressedCodec)
        return false;
    return blob.stored_bytes() > shared_.settings.memory.max_bytes / 16 &&
           blob.stored_bytes() > estimated_bytes(entry.value()) / 4 * 3;
}

// The interval grows with the size, so that further attempts take a small share of the time.
void LargeCooler::remember_incompressible(const ValueRef& value, Bytes key, std::size_t image_bytes, Reason reason) {
    constexpr std::int64_t kMinRetryUs = 10'000'000;
    constexpr std::size_t kBytesPerRetryUs = 10;
    const std::int64_t now_us = shared_.clock.steady_us();
    std::erase_if(incompressible_, [&](const Incompressible& one) { return one.expires_us <= now_us; });
    const std::int64_t expires_us = now_us + kMinRetryUs + static_cast<std::int64_t>(image_bytes / kBytesPerRetryUs);
    incompressible_.push_back({value.payload, std::string{key}, estimated_bytes(value), expires_us, reason});
}

bool LargeCooler::is_incompressible(const Entry& entry, std::size_t bytes) const {
    const bool needs_gain = shared_.settings.tier.mode == TierMode::compress && !shared_.settings.tier.always;
    return std::ranges::any_of(incompressible_, [&](const Incompressible& one) {
        if (one.reason == Reason::no_gain && !needs_gain) return false;
        return one.payload == entry.value().payload && one.key == entry.key() && bytes <= one.bytes + one.bytes / 4 &&
               shared_.clock.steady_us() < one.expires_us;
    });
}

// The thread frees the pieces.
void LargeCooler::remove(const Job& job) {
    const auto found = std::ranges::find(jobs_, &job, [](const Job& one) { return &one; });
    pending_bytes_ -= found->bytes;
    std::shared_ptr<Image> image = std::move(found->image);
    const bool is_recorded = found->is_recorded;
    jobs_.erase(found);
    if (!is_recorded) thread_.submit([unfinished = std::move(image)] {});
}

}  // namespace keel::tier
