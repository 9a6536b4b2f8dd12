// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/cooler.h"

#include <algorithm>

#include "datatypes/keyspace/key_sizes.h"
#include "datatypes/string/string_value.h"
#include "persistence/tier/record.h"
#include "persistence/tier/value_image.h"
#include "protocol/base/check.h"

namespace keel::tier {

namespace {
constexpr std::size_t kMaxColdKeyBytes = std::size_t{64} << 10;
constexpr std::size_t kMaxBatchValues = 256;
constexpr std::size_t kIndexBytesPerKey = 11;  // of the hash table, and again of the expiry index
}  // namespace

Cooler::Cooler(Shared& shared, const Segments& segments, std::function<void(PendingValue)> to_disk,
               std::function<bool()> is_over_limit)
    : shared_(shared),
      segments_(segments),
      to_disk_(std::move(to_disk)),
      large_(
          shared, thread_, large_compressor_,
          [this](Entry& entry, PendingValue value) { on_large_blob(entry, std::move(value)); },
          std::move(is_over_limit)),
      compressor_(shared.storage->dictionaries),
      thread_(shared.wake, "tier_compress") {}

std::size_t Cooler::coolable_bytes(const Entry& entry) const {
    const TierSettings& settings = shared_.settings.tier;
    if (entry.is_cold()) {
        if (settings.mode != TierMode::disk) return 0;
        const cold::View view{entry.payload()};
        if (view.is_on_disk() || view.is_shared()) return 0;
        const std::size_t record_bytes = Record{0, entry.key(), view.envelope()}.location().bytes;
        return segments_.has_capacity_for(record_bytes) ? view.stored_bytes() : 0;
    }
    const ValueRef value = entry.value();
    if (!has_image(value) || entry.key().size() > kMaxColdKeyBytes) return 0;
    const std::size_t bytes = entry.is_string() ? value.text.size() : estimated_bytes(value);
    if (large_.is_incompressible(entry, bytes)) return 0;
    if (!settings.allows_value(bytes) || (value.payload != nullptr && value.payload == shared_.spared_value)) return 0;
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
    const TierSettings& settings = shared_.settings.tier;
    const std::size_t bytes = entry.is_string() ? value.text.size() : estimated_bytes(value);
    if (!settings.allows_value(bytes)) return false;
    const bool is_large = bytes > cold::kMaxSmallValueBytes;
    const std::size_t size = entry.is_string() ? string::length(entry) : ops.count(value);
    const unsigned traits = cold::make_traits(value.type, static_cast<unsigned>(KeySizes::class_of(size)), is_large);
    if (is_large) {
        large_.start(db, entry, traits);
        return true;
    }
    envelope_.assign(1, static_cast<char>(cold::kUncompressedCodec));
    append_image(value, envelope_);
    pending.blob = cold::Ref::in_memory(envelope_, traits);
    replace_value(entry, pending);
    pending_blob_bytes_ += pending.bytes();
    collected_.push_back(std::move(pending));
    if (collected_.size() == kMaxBatchValues) flush();
    return true;
}

// A small value is freed at once, which takes less time than serializing it did.
void Cooler::replace_value(Entry& entry, const PendingValue& value) {
    const Namespace* const space = shared_.keyspace.named_namespace(value.db->index(), value.key);
    const std::uint64_t hot_charge = space == nullptr ? 0 : charge_of(entry);
    const Entry& cooled = *shared_.change_form(*value.db, {value.key, value.hash}, entry,
                                               value.blob.make_value(entry.type()), value.blob.is_large());
    if (space != nullptr && charge_of(cooled) > hot_charge) shared_.allowances[space].note_tier_growth();
    const std::size_t key_bytes = cooled.allocated_bytes() + kIndexBytesPerKey * (cooled.has_deadline() ? 2 : 1);
    cooled_count_ = std::min(cooled_count_ + 1, cold::usage.keys());
    bytes_per_key_ += (static_cast<double>(key_bytes) - bytes_per_key_) / static_cast<double>(cooled_count_);
    ++shared_.counters.cooled;
}

void Cooler::on_large_blob(Entry& entry, PendingValue value) {
    replace_value(entry, value);
    if (shared_.settings.tier.mode == TierMode::disk) to_disk_(std::move(value));
}

// Enough for the batches that may be queued before the next call.
std::vector<Codec> Cooler::reserve_codecs() {
    constexpr std::uint64_t kSpareCodecs = 4;
    constexpr std::int64_t kRetryUs = 1'000'000;
    std::vector<Codec> codecs;
    while (reserved_codecs_ < compressor_.learned_count() + kSpareCodecs) {
        const std::int64_t now_us = shared_.clock.steady_us();
        if (now_us < next_reserve_us_) break;
        if (std::optional<Codec> codec = shared_.storage->dictionaries.reserve(segments_.codecs())) {
            codecs.push_back(*std::move(codec));
            ++reserved_codecs_;
        } else {
            next_reserve_us_ = now_us + kRetryUs;
        }
    }
    return codecs;
}

void Cooler::flush() {
    if (envelope_.capacity() > kMaxColdKeyBytes) std::string{}.swap(envelope_);
    if (collected_.empty()) return;
    const bool may_skip = shared_.settings.tier.mode == TierMode::disk;
    const auto batch = std::make_shared<Batch>(Batch{std::exchange(collected_, {}), reserve_codecs(),
                                                     shared_.settings.memory.max_bytes,
                                                     shared_.settings.memory.limit_bytes, may_skip});
    thread_.submit([this, batch] { compress(*batch); }, [this, batch] { on_compressed(*batch); });
}

// For the disk, a long run of incompressible values is only sampled: time matters more there than a few missed values.
void Cooler::compress(Batch& batch) {
    constexpr std::uint64_t kLongRun = 256;
    constexpr std::uint64_t kSampleInterval = 16;
    compressor_.set_max_memory(batch.max_memory_bytes);
    compressor_.set_memory_limit(batch.memory_limit_bytes);
    for (Codec& codec : batch.codecs) compressor_.add_spare_codec(std::move(codec));
    for (const PendingValue& value : batch.values) {
        const bool skips =
            batch.may_skip && incompressible_run_ > kLongRun && incompressible_run_ % kSampleInterval != 0;
        const Bytes image = value.blob.envelope().substr(1);
        const bool has_shrunk = !skips && compressor_.compress(image, batch.envelopes);
        incompressible_run_ = has_shrunk ? 0 : incompressible_run_ + 1;
        batch.ends.push_back(batch.envelopes.size());
    }
    batch.codecs = compressor_.take_retired();
}

void Cooler::on_compressed(Batch& batch) {
    KEEL_CHECK(batch.ends.size() == batch.values.size());
    for (std::size_t i = 0, start = 0; i < batch.values.size(); start = batch.ends[i++]) {
        PendingValue& value = batch.values[i];
        const Bytes envelope = Bytes{batch.envelopes}.substr(start, batch.ends[i] - start);
        KEEL_CHECK(pending_blob_bytes_ >= value.bytes());
        pending_blob_bytes_ -= value.bytes();
        if (!envelope.empty()) {
            cold::Ref compressed = cold::Ref::in_memory(envelope, value.blob.traits());
            if (!value.replace_with(compressed)) continue;
            value.blob = std::move(compressed);
        }
        if (shared_.settings.tier.mode == TierMode::disk && value.blob.is_shared()) to_disk_(std::move(value));
    }
}

}  // namespace keel::tier
