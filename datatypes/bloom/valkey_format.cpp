// SPDX-License-Identifier: BSD-3-Clause
//
// Valkey's formats of a Bloom filter. The part in brackets is repeated for each sub-filter.
//
//     RDB:      sub-filters, expansion, error rate, tightening, seed is random,
//               [capacity, items (only in the last one: the others are full), block]
//     BF.LOAD:  version u8, expansion u32, error rate f64, tightening f64, seed is random u8, sub-filters u64,
//               [size of the block u64, block, items u64, capacity u64]
//     block:    version u8, bytes u64, hashes u32, seed, bitmap
//
// Unless "seed is random" is set, Valkey requires its built-in seed. keel always sets it.
#include "datatypes/bloom/formats.h"
#include "datatypes/bloom/hashing.h"
#include "datatypes/extension/packed_fields.h"

namespace keel::bloom {

namespace {

constexpr std::uint8_t kValkeyVersion = 1;  // of all three layouts

// The filter is created with its first block, which has the seed.
struct ValkeyBuilder {
    Scheme scheme;
    double error_rate = 0;
    std::unique_ptr<Filter> filter;

    Status add_block(Bytes block, std::uint64_t capacity, std::uint64_t items) {
        PackedReader in{block};
        if (in.number<std::uint8_t>() != kValkeyVersion) return kInvalidFilter;
        Shape shape{.capacity = capacity, .bytes = in.number<std::uint64_t>()};
        shape.bits = shape.bytes * 8;
        shape.hashes = in.number<std::uint32_t>();
        const Bytes seed = in.bytes(kSeedBytes);
        const Bytes content = in.bytes(shape.bytes);
        if (!in.is_complete() || items > capacity) return kInvalidFilter;
        if (!filter) {
            scheme.seed = seed;
            filter = std::make_unique<Filter>(scheme);
        }
        if (seed != scheme.seed) return kInvalidFilter;
        shape.error_rate = scheme.tightened(error_rate, filter->sub_filters().size());
        KEEL_TRY(ZeroedBuffer bitmap, ZeroedBuffer::copy_of(content));
        return filter->append(shape, std::move(bitmap), items);
    }

    Result<std::unique_ptr<Filter>> finish() {
        if (!filter || !is_probability(scheme.tightening)) return kInvalidFilter;
        return std::move(filter);
    }
};

}  // namespace

Steps save_valkey(const Filter& filter, Saver& saver) {
    constexpr std::size_t kStepBytes = std::size_t{64} * 1024;
    const std::span<const SubFilter> subs = filter.sub_filters();
    ModuleSaver out{saver, kValkeyTypeName, kValkeyVersion};
    out.number(subs.size());
    out.number(filter.scheme().expansion);
    out.real(subs.front().shape.error_rate);
    out.real(filter.scheme().tightening);
    out.number(1);  // seed is random
    StepMeter meter;
    for (const SubFilter& sub : subs) {
        out.number(sub.shape.capacity);
        if (&sub == &subs.back()) out.number(sub.items);
        const std::string header =
            pack_fields(kValkeyVersion, sub.shape.bytes, static_cast<std::uint32_t>(sub.shape.hashes)) +
            filter.scheme().seed;
        out.begin_string(header.size() + sub.data.size());
        out.append(header);
        for (std::size_t at = 0; at < sub.data.size(); at += kStepBytes) {
            const Bytes piece = sub.data.bytes().substr(at, kStepBytes);
            out.append(piece);
            if (meter.add(piece.size())) co_await kEndOfStep;
        }
    }
    out.end();
}

Result<std::unique_ptr<Filter>> load_valkey(ModuleLoader& in) {
    if (in.version() != kValkeyVersion) return in.unsupported_version();
    ValkeyBuilder builder;
    KEEL_TRY(const std::uint64_t count, in.number());
    KEEL_TRY(const std::uint64_t expansion, in.number());
    if (expansion > UINT32_MAX) return kInvalidFilter;
    builder.scheme.expansion = static_cast<std::uint32_t>(expansion);
    KEEL_TRY(builder.error_rate, in.real());
    KEEL_TRY(builder.scheme.tightening, in.real());
    KEEL_TRY(in.number());  // seed is random
    for (std::uint64_t left = count; left > 0; --left) {
        KEEL_TRY(const std::uint64_t capacity, in.number());
        KEEL_TRY(const std::uint64_t items, left == 1 ? in.number() : Result<std::uint64_t>{capacity});
        KEEL_TRY(const Bytes block, in.string());
        KEEL_TRY(builder.add_block(block, capacity, items));
    }
    return builder.finish();
}

Result<std::unique_ptr<Filter>> decode_valkey(Bytes encoded) {
    PackedReader in{encoded};
    if (in.number<std::uint8_t>() != kValkeyVersion) return kInvalidFilter;
    ValkeyBuilder builder;
    builder.scheme.expansion = in.number<std::uint32_t>();
    builder.error_rate = in.real();
    builder.scheme.tightening = in.real();
    in.number<std::uint8_t>();  // seed is random
    for (auto left = in.number<std::uint64_t>(); left > 0; --left) {
        const Bytes block = in.bytes(in.number<std::uint64_t>());
        const auto items = in.number<std::uint64_t>();
        const auto capacity = in.number<std::uint64_t>();
        if (left > 1 && items != capacity) return kInvalidFilter;
        KEEL_TRY(builder.add_block(block, capacity, items));
    }
    if (!in.is_complete()) return kInvalidFilter;
    return builder.finish();
}

}  // namespace keel::bloom
