// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/cold/cold_value.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "datatypes/core/newest_part.h"
#include "datatypes/encodings/small_heap.h"
#include "datatypes/keyspace/entry.h"
#include "protocol/base/check.h"
#include "protocol/base/memory_use.h"
#include "protocol/base/size_class.h"

namespace keel::cold {

namespace {

// Not on the small heap, which other threads may not use.
struct Blob {
    std::atomic<std::uint32_t> references;
    std::uint32_t size_and_traits;
};
constexpr std::uint32_t kWideBlobSize = (1U << 24) - 1;
constexpr unsigned kMaxSizeClass = 31;
constexpr unsigned kLargeTrait = 32;

Blob* blob_at(std::uintptr_t word) { return reinterpret_cast<Blob*>(word); }  // NOLINT(performance-no-int-to-ptr)

std::size_t occupied_bytes(View view) {
    return view.is_on_disk() ? view.stored_bytes() : SmallHeap::usable(view.stored_bytes());
}

Usage::Total& total_of(View view) {
    if (view.is_on_disk()) return usage.disk;
    return view.codec() == kUncompressedCodec ? usage.uncompressed : usage.compressed;
}

std::size_t memory(const ValueRef& value) {
    const View view{value.payload};
    return view.is_on_disk() ? 0 : allocation_size(view.stored_bytes());
}

std::uint64_t defragment(Entry& entry, std::uint64_t /*cursor*/) {
    const View view{entry.payload()};
    if (view.is_on_disk() || view.is_shared() || view.stored_bytes() > kMaxSmallValueBytes) return 0;
    if (void* const copy = copy_if_sparse(entry.payload(), view.stored_bytes())) {
        free_moved(entry.payload(), view.stored_bytes());
        entry.set_payload(entry.form(), copy);
    }
    return 0;
}

// The smallest size of its class; 0 for an extension type.
std::size_t min_count(const ValueRef& value) {
    return value.form == kExtensionCode ? 0 : std::size_t{1} << (View{value.payload}.traits() & kMaxSizeClass) >> 1;
}

}  // namespace

unsigned make_traits(Type type, unsigned size_class, bool is_large) {
    const unsigned low_bits = is_extension(type) ? extension_form(type) : std::min(size_class, kMaxSizeClass);
    return low_bits | (is_large ? kLargeTrait : 0);
}

unsigned View::traits() const {
    const auto bits = static_cast<unsigned>(is_on_disk() ? word_ >> 1 : blob_at(word_)->size_and_traits);
    return bits & (kLargeTrait | kMaxSizeClass);
}

bool View::is_large() const { return (traits() & kLargeTrait) != 0; }

std::size_t View::stored_bytes() const {
    if (is_on_disk()) return location().bytes;
    const Bytes bytes = envelope();
    return static_cast<std::size_t>(bytes.data() - reinterpret_cast<const char*>(blob_at(word_))) + bytes.size();
}

Bytes View::envelope() const {
    const Blob* const blob = blob_at(word_);
    const auto* const after = reinterpret_cast<const char*>(blob + 1);
    const std::uint32_t size = blob->size_and_traits >> 8;
    return size == kWideBlobSize ? Bytes{after + sizeof(std::uint64_t), load<std::uint64_t>(after)}
                                 : Bytes{after, size};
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

Ref Ref::in_memory(Bytes envelope, unsigned traits) {
    return in_memory(envelope.size(), traits, [envelope](char* to) { return envelope.copy(to, envelope.size()); });
}

Ref Ref::in_memory(std::size_t max_bytes, unsigned traits, absl::FunctionRef<std::size_t(char*)> write) {
    const bool is_wide = max_bytes >= kWideBlobSize;
    const std::size_t header_bytes = sizeof(Blob) + (is_wide ? sizeof(std::uint64_t) : 0);
    auto* room = static_cast<char*>(std::malloc(header_bytes + max_bytes));
    if (room == nullptr) throw std::bad_alloc{};
    const std::size_t size = write(room + header_bytes);
    KEEL_CHECK(size != 0 && size <= max_bytes);
    if (size < max_bytes) {
        if (void* const smaller = std::realloc(room, header_bytes + size)) room = static_cast<char*>(smaller);
    }
    if (is_wide) store(room + sizeof(Blob), std::uint64_t{size});
    const std::uint32_t narrow_size = is_wide ? kWideBlobSize : static_cast<std::uint32_t>(size);
    Ref ref;
    ref.word_ = reinterpret_cast<std::uintptr_t>(new (room) Blob{1, narrow_size << 8 | traits});
    ++usage.blobs_by_codec.at(ref.codec());
    return ref;
}

Ref Ref::on_disk(Location location, unsigned traits) {
    KEEL_CHECK((location.offset | location.bytes) % kRecordAlignment == 0);
    const std::uint64_t units = std::min<std::uint64_t>(location.bytes / kRecordAlignment, kRunUnits);
    Ref ref;
    ref.word_ = location.offset / kRecordAlignment << kOffsetShift | units << kLengthShift | traits << 1 | 1;
    KEEL_CHECK(ref.location() == location);
    ++usage.segment(location.segment()).references;
    return ref;
}

ValueRef Ref::make_value(Type original) const {
    KEEL_CHECK(!is_extension(original) || (traits() & kMaxSizeClass) == extension_form(original));
    Usage::Total& total = total_of(*this);
    ++total.keys;
    if (original == Type::array) ArrayPart::add(1);
    if (is_large()) ++usage.large_keys;
    total.bytes += occupied_bytes(*this);
    if (is_on_disk()) usage.segment(location().segment()).live_bytes += location().bytes;
    Ref owned{*this};
    return {.type = Type::cold,
            .form = is_extension(original) ? std::uint8_t{kExtensionCode} : static_cast<std::uint8_t>(original),
            .payload = reinterpret_cast<void*>(std::exchange(owned.word_, 0))};  // NOLINT(performance-no-int-to-ptr)
}

void Ref::destroy_value(const ValueRef& value) noexcept {
    Ref owned;
    owned.word_ = reinterpret_cast<std::uintptr_t>(value.payload);
    Usage::Total& total = total_of(owned);
    --total.keys;
    if (value.form == kExtensionCode && cold_extension_type(value.payload) == Type::array) ArrayPart::add(-1);
    if (owned.is_large()) --usage.large_keys;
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
    .free_effort = [](const ValueRef& value) { return 1 + (memory(value) >> 16); },
    .digest = nullptr,
    .compact = defragment,
    .tag = nullptr,
    .save = nullptr,
    .load = nullptr,
    .count = min_count,
};

}  // namespace keel::cold

keel::Type keel::cold_extension_type(const void* payload) noexcept {
    return static_cast<Type>(kFirstExtension + (cold::View{payload}.traits() & cold::kMaxSizeClass));
}
