// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that query and export Bloom filters.
#include <fmt/core.h>

#include "datatypes/bloom/filter.h"
#include "datatypes/bloom/type.h"
#include "datatypes/extension/filter_commands.h"

namespace keel::bloom {

namespace {

constexpr ErrorText kBadInfoField{"Invalid information value"};
constexpr ErrorText kBadScanCursor{"Second argument must be numeric"};
constexpr ErrorText kValkeyScanDump{"ERR BF.SCANDUMP cannot export a filter in Valkey's format; use DUMP"};

// BF.INFO adds the overhead that Redis reports. MEMORY USAGE has keel's own.
constexpr std::uint64_t kReportedFilterBytes = 32;
constexpr std::uint64_t kReportedSubFilterBytes = 64;

struct InfoField {
    Bytes option;
    Bytes label;
    std::optional<std::uint64_t> value;
};

std::array<InfoField, 5> info_fields(const Filter& filter) {
    std::uint64_t capacity = 0;
    std::uint64_t bytes = kReportedFilterBytes;
    for (const SubFilter& sub : filter.sub_filters()) {
        capacity += sub.shape.capacity;
        bytes += kReportedSubFilterBytes + sub.shape.bytes;
    }
    const std::uint64_t expansion = filter.scheme().expansion;
    return {{{"CAPACITY", "Capacity", capacity},
             {"SIZE", "Size", bytes},
             {"FILTERS", "Number of filters", filter.sub_filters().size()},
             {"ITEMS", "Number of items inserted", filter.count()},
             {"EXPANSION", "Expansion rate", expansion == 0 ? std::nullopt : std::optional{expansion}}}};
}

void reply_info(Reply& reply, std::span<const InfoField> fields) {
    const bool has_labels = fields.size() > 1 || reply.protocol() == 3;
    if (has_labels)
        reply.map(fields.size());
    else
        reply.array(1);
    for (const auto& field : fields) {
        if (has_labels) reply.simple(field.label);
        if (const auto value = field.value)
            reply.integer(static_cast<std::int64_t>(*value));
        else
            reply.null();
    }
}

// BF.INFO key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]
Status bf_info(Context& cx) {
    if (cx.args.left() > 2) return filters::wrong_arity(cx);
    KEEL_TRY(const Filter* const filter, filters::read_existing<Filter>(cx, cx.next_key()));
    const auto fields = info_fields(*filter);
    std::span<const InfoField> chosen = fields;
    for (const InfoField& field : fields) {
        if (cx.args.accept(field.option)) chosen = {&field, 1};
    }
    if (cx.args.more()) return kBadInfoField;
    reply_info(cx.reply(), chosen);
    return {};
}

// BF.CARD key
Status bf_card(Context& cx) {
    KEEL_TRY(const Filter* const filter, extension::read<Filter>(cx, cx.next_key()));
    cx.reply().integer(filter == nullptr ? 0 : static_cast<std::int64_t>(filter->count()));
    return {};
}

// BF.DEBUG key
Status bf_debug(Context& cx) {
    KEEL_TRY(const Filter* const filter, filters::read_existing<Filter>(cx, cx.next_key()));
    cx.reply().array(1 + filter->sub_filters().size());
    cx.reply().bulk(fmt::format("size:{}", filter->count()));
    for (const SubFilter& sub : filter->sub_filters()) {
        const Shape& shape = sub.shape;
        cx.reply().bulk(fmt::format("bytes:{} bits:{} hashes:{} hashwidth:64 capacity:{} size:{} ratio:{:g}",
                                    shape.bytes, shape.bits, shape.hashes, shape.capacity, sub.items,
                                    shape.error_rate));
    }
    return {};
}

// BF.SCANDUMP key iterator
Status bf_scandump(Context& cx) {
    KEEL_TRY(const Filter* const filter, filters::read_existing<Filter>(cx, cx.next_key()));
    KEEL_TRY(const std::uint64_t cursor, filters::next_cursor(cx.args, kBadScanCursor));
    if (filter->scheme().is_valkey()) return kValkeyScanDump;
    if (!filters::reply_chunk(cx.reply(), *filter, cursor)) cx.reply().bulk("");
    return {};
}

constexpr CommandSpec kReadSpecs[] = {
    {.name = "bf.exists",
     .run = filters::exists<Filter>,
     .arity = exactly(3),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::bloom,
     .keys = one_key(Use::read),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(K) where K is the number of hash functions of all sub-filters",
     .summary = "Returns whether a Bloom filter may contain an item.",
     .syntax = "key item"},
    {.name = "bf.mexists",
     .run = filters::mexists<Filter>,
     .arity = at_least(3),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::bloom,
     .keys = one_key(Use::read),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(N*K) for N items, where K is the number of hash functions of all sub-filters",
     .summary = "Returns for each item whether a Bloom filter may contain it.",
     .syntax = "key item [item ...]"},
    {.name = "bf.debug",
     .run = bf_debug,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::bloom,
     .keys = one_key(Use::read),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(S) where S is the number of sub-filters",
     .summary = "Describes the structure of a Bloom filter, for debugging.",
     .syntax = "key"},
    {.name = "bf.scandump",
     .run = bf_scandump,
     .arity = exactly(3),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::bloom,
     .keys = one_key(Use::read),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(N) where N is the size of the chunk",
     .summary = "Exports a Bloom filter in chunks.",
     .syntax = "key iterator:integer"},
    {.name = "bf.card",
     .run = bf_card,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::bloom,
     .keys = one_key(Use::read),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of items that a Bloom filter accepted as new.",
     .syntax = "key"},
    {.name = "bf.info",
     .run = bf_info,
     .arity = at_least(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::bloom,
     .keys = one_key(Use::read),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(S) where S is the number of sub-filters",
     .summary = "Returns the capacity, size and other properties of a Bloom filter.",
     .syntax = "key property=[CAPACITY|SIZE|FILTERS|ITEMS|EXPANSION]"},
};

}  // namespace

const std::span<const CommandSpec> kReadCommands{kReadSpecs};

}  // namespace keel::bloom
