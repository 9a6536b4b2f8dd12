// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/cooler.h"

#include <algorithm>

#include "datatypes/keyspace/key_sizes.h"
#include "datatypes/string/string_value.h"
#include "persistence/tier/value_image.h"
#include "protocol/base/check.h"

namespace keel::tier {

namespace {
// Together, a record stays below three quarters of a segment.
constexpr std::size_t kMaxColdKeyBytes = std::size_t{64} << 10;
constexpr std::size_t kMaxImageBytes = std::size_t{2816} << 10;
constexpr std::size_t kMaxBatchValues = 256;
constexpr std::size_t kIndexBytesPerKey = 11;  // of the hash table, and again of the expiry index
}  // namespace

std::size_t Cooler::coolable_bytes(const Entry& entry) const {
    const TierSettings& settings = shared_.settings.tier;
    if (entry.is_cold()) {
        if (settings.mode != TierMode::disk) return 0;
        const cold::View view{entry.payload()};
        return view.is_on_disk() || view.is_shared() ? 0 : view.stored_bytes();
    }
    const ValueRef value = entry.value();
    if (!has_image(value) || entry.key().size() > kMaxColdKeyBytes) return 0;
    const std::size_t bytes = entry.is_string() ? value.text.size() : estimated_bytes(value);
    if (bytes > settings.max_value_bytes) return 0;
    if (settings.always) return bytes + 1;
    return bytes >= settings.min_value_bytes ? bytes : 0;
}

bool Cooler::cool(Database& db, Entry& entry) {
    PendingValue pending{&db, std::string{entry.key()}, hash_key(entry.key()), {}};
    if (entry.is_cold()) {
        pending.blob = cold::Ref{cold::View{entry.payload()}};
        KEEL_CHECK(!pending.blob.is_on_disk());  // coolable_bytes()
        to_disk_(std::move(pending));
        return true;
    }
    const ValueRef value = entry.value();
    const TypeOps& ops = type_ops(value.type);
    if (!entry.is_string() && ops.memory(value, 0) > shared_.settings.tier.max_value_bytes) return false;
    envelope_.assign(1, static_cast<char>(cold::kUncompressedCodec));
    append_image(value, envelope_);
    if (envelope_.size() > kMaxImageBytes) return false;

    trainer_.offer_sample(Bytes{envelope_}.substr(1));
    const std::size_t size = entry.is_string() ? string::length(entry) : ops.count(value);
    pending.blob = cold::Ref::in_memory(envelope_, static_cast<unsigned>(KeySizes::class_of(size)));
    // Freed at once, which takes less time than serializing did. make_room_now() could not see lazy freeing end.
    const bool frees_lazily = std::exchange(shared_.keyspace.lazy_overwrite, false);
    const Entry& cooled = *db.change_form({pending.key, pending.hash}, entry, pending.blob.make_value(value.type));
    shared_.keyspace.lazy_overwrite = frees_lazily;
    const std::size_t key_bytes = cooled.allocated_bytes() + kIndexBytesPerKey * (cooled.has_deadline() ? 2 : 1);
    cooled_count_ = std::min(cooled_count_ + 1, cold::usage.keys());
    bytes_per_key_ += (static_cast<double>(key_bytes) - bytes_per_key_) / static_cast<double>(cooled_count_);
    ++shared_.counters.cooled;
    pending_bytes_ += pending.bytes();
    collected_.push_back(std::move(pending));
    if (collected_.size() == kMaxBatchValues) flush();
    return true;
}

void Cooler::update_dictionary() {
    const std::optional<std::string> content = trainer_.take_dictionary(shared_.clock.steady_us());
    if (content) codec_ = shared_.storage->dictionaries.add(*content, segments_.codecs()).value_or(codec_);
}

void Cooler::flush() {
    if (envelope_.capacity() > kMaxColdKeyBytes) std::string{}.swap(envelope_);
    if (collected_.empty()) return;
    update_dictionary();
    const bool may_skip = shared_.settings.tier.mode == TierMode::disk;
    const auto batch = std::make_shared<Batch>(Batch{std::exchange(collected_, {}), codec_, may_skip});
    thread_.submit([this, batch] { compress(*batch); }, [this, batch] { on_compressed(*batch); });
}

// For the disk, a long run of incompressible values is only sampled: time matters more there than a few missed values.
void Cooler::compress(Batch& batch) {
    constexpr std::uint64_t kLongRun = 256;
    constexpr std::uint64_t kSampleInterval = 16;
    for (const PendingValue& value : batch.values) {
        const bool skips =
            batch.may_skip && incompressible_run_ > kLongRun && incompressible_run_ % kSampleInterval != 0;
        const Bytes image = value.blob.envelope().substr(1);
        const bool has_shrunk = !skips && compressor_.compress(image, batch.codec, batch.envelopes);
        incompressible_run_ = has_shrunk ? 0 : incompressible_run_ + 1;
        batch.ends.push_back(batch.envelopes.size());
    }
}

void Cooler::on_compressed(Batch& batch) {
    KEEL_CHECK(batch.ends.size() == batch.values.size());
    std::size_t image_bytes = 0;
    std::size_t stored_bytes = 0;
    for (std::size_t i = 0, start = 0; i < batch.values.size(); start = batch.ends[i++]) {
        PendingValue& value = batch.values[i];
        const Bytes envelope = Bytes{batch.envelopes}.substr(start, batch.ends[i] - start);
        KEEL_CHECK(pending_bytes_ >= value.bytes());
        pending_bytes_ -= value.bytes();
        image_bytes += value.blob.envelope().size();
        stored_bytes += envelope.empty() ? value.blob.envelope().size() : envelope.size();
        if (!envelope.empty()) {
            cold::Ref compressed = cold::Ref::in_memory(envelope, value.blob.size_class());
            if (!value.replace_with(compressed)) continue;
            value.blob = std::move(compressed);
        }
        if (shared_.settings.tier.mode == TierMode::disk && value.blob.is_shared()) to_disk_(std::move(value));
    }
    if (batch.codec.id == codec_.id)
        trainer_.note_compressed(batch.values.size(), image_bytes, stored_bytes, shared_.clock.steady_us());
}

}  // namespace keel::tier
