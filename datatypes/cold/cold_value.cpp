// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/cold/cold_value.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "datatypes/encodings/small_heap.h"
#include "datatypes/keyspace/entry.h"
#include "protocol/base/check.h"
#include "protocol/base/memory_use.h"

namespace keel::cold {

namespace {

// Not on the small heap, which other threads may not use.
struct Blob {
    std::atomic<std::uint32_t> references;
    std::uint32_t size_and_class;
};

Blob* blob_at(std::uintptr_t word) { return reinterpret_cast<Blob*>(word); }  // NOLINT(performance-no-int-to-ptr)

std::size_t occupied_bytes(View view) {
    return view.is_on_disk() ? view.stored_bytes() : SmallHeap::usable(view.stored_bytes());
}

Usage::Total& total_of(View view) {
    if (view.is_on_disk()) return usage.disk;
    return view.codec() == kUncompressedCodec ? usage.uncompressed : usage.compressed;
}

std::size_t memory(const ValueRef& value, std::size_t /*samples*/) {
    const View view{value.payload};
    return view.is_on_disk() ? 0 : occupied_bytes(view);
}

std::uint64_t defragment(Entry& entry, std::uint64_t /*cursor*/) {
    const View view{entry.payload()};
    if (view.is_on_disk() || view.is_shared()) return 0;
    if (void* const copy = copy_if_sparse(entry.payload(), view.stored_bytes())) {
        free_moved(entry.payload(), view.stored_bytes());
        entry.set_payload(entry.form(), copy);
    }
    return 0;
}

}  // namespace

unsigned View::size_class() const {
    return static_cast<unsigned>(is_on_disk() ? word_ >> 1 : blob_at(word_)->size_and_class) & kMaxSizeClass;
}

std::size_t View::stored_bytes() const { return is_on_disk() ? location().bytes : sizeof(Blob) + envelope().size(); }

Bytes View::envelope() const {
    const Blob* const blob = blob_at(word_);
    return {reinterpret_cast<const char*>(blob + 1), blob->size_and_class >> 8};
}

bool View::is_shared() const { return blob_at(word_)->references > 1; }

Ref::Ref(View view) : View(view) {
    if (word_ != 0) ++(is_on_disk() ? usage.segment(location().segment()).references : blob_at(word_)->references);
}

Ref::~Ref() {
    if (is_on_disk()) {
        --usage.segment(location().segment()).references;
    } else if (word_ != 0 && --blob_at(word_)->references == 0) {
        --usage.blobs_by_codec[codec()];
        std::free(blob_at(word_));
    }
}

Ref Ref::in_memory(Bytes envelope, unsigned size_class) {
    KEEL_CHECK(!envelope.empty() && envelope.size() < kSegmentBytes);
    void* const room = std::malloc(sizeof(Blob) + envelope.size());
    if (room == nullptr) throw std::bad_alloc{};
    const auto size = static_cast<std::uint32_t>(envelope.size());
    std::memcpy(static_cast<char*>(room) + sizeof(Blob), envelope.data(), size);
    Ref ref;
    ref.word_ = reinterpret_cast<std::uintptr_t>(new (room) Blob{1, size << 8 | std::min(size_class, kMaxSizeClass)});
    ++usage.blobs_by_codec.at(ref.codec());
    return ref;
}

Ref Ref::on_disk(Location location, unsigned size_class) {
    KEEL_CHECK((location.offset | location.bytes) % kRecordAlignment == 0 && location.bytes < kSegmentBytes);
    Ref ref;
    ref.word_ = location.offset / kRecordAlignment << kOffsetShift | location.bytes / kRecordAlignment << kLengthShift |
                size_class << 1 | 1;
    ++usage.segment(location.segment()).references;
    return ref;
}

ValueRef Ref::make_value(Type original) const {
    Usage::Total& total = total_of(*this);
    ++total.keys;
    total.bytes += occupied_bytes(*this);
    if (is_on_disk()) usage.segment(location().segment()).live_bytes += location().bytes;
    Ref owned{*this};
    return {.type = Type::cold,
            .form = static_cast<std::uint8_t>(original),
            .payload = reinterpret_cast<void*>(std::exchange(owned.word_, 0))};  // NOLINT(performance-no-int-to-ptr)
}

void Ref::destroy_value(const ValueRef& value) noexcept {
    Ref owned;
    owned.word_ = reinterpret_cast<std::uintptr_t>(value.payload);
    Usage::Total& total = total_of(owned);
    --total.keys;
    total.bytes -= occupied_bytes(owned);
    if (owned.is_on_disk()) usage.segment(owned.location().segment()).live_bytes -= owned.location().bytes;
}

const TypeOps kOps{
    .type = Type::cold,
    .name = "cold",
    .encoding_name = [](const ValueRef&) { return Bytes{"cold"}; },
    .clone = nullptr,
    .destroy = Ref::destroy_value,
    .memory = memory,
    .free_effort = [](const ValueRef&) { return std::size_t{1}; },
    .digest = nullptr,
    .compact = defragment,
    .tag = nullptr,
    .save = nullptr,
    .load = nullptr,
    // The smallest size of its class.
    .count = [](const ValueRef& value) { return std::size_t{1} << View{value.payload}.size_class() >> 1; },
};

}  // namespace keel::cold
