// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that query and export cuckoo filters.
#include <fmt/core.h>

#include "datatypes/cuckoo/filter.h"
#include "datatypes/cuckoo/type.h"
#include "datatypes/extension/filter_commands.h"

namespace keel::cuckoo {

namespace {

// CF.INFO adds the overhead that Redis reports. MEMORY USAGE has keel's own.
constexpr std::uint64_t kReportedFilterBytes = 40;
constexpr std::uint64_t kReportedSubFilterBytes = 16;

// CF.COUNT key item
Status cf_count(Context& cx) {
    KEEL_TRY(const Filter* const filter, extension::read<Filter>(cx, cx.next_key()));
    cx.reply().integer(filter == nullptr ? 0 : static_cast<std::int64_t>(filter->occurrences(cx.args.next<Bytes>())));
    return {};
}

// CF.INFO key
Status cf_info(Context& cx) {
    KEEL_TRY(const Filter* const filter, filters::read_existing<Filter>(cx, cx.next_key()));
    std::uint64_t bytes = kReportedFilterBytes;
    for (const SubFilter& sub : filter->sub_filters()) bytes += kReportedSubFilterBytes + sub.data.size();
    const Parameters& parameters = filter->parameters();
    const std::pair<Bytes, std::uint64_t> fields[] = {
        {"Size", bytes},
        {"Number of buckets", parameters.buckets},
        {"Number of filters", filter->sub_filters().size()},
        {"Number of items inserted", filter->count()},
        {"Number of items deleted", filter->deletions()},
        {"Bucket size", parameters.bucket_size},
        {"Expansion rate", parameters.expansion},
        {"Max iterations", parameters.max_iterations},
    };
    cx.reply().map(std::size(fields));
    for (const auto& [label, value] : fields) {
        cx.reply().simple(label);
        cx.reply().integer(static_cast<std::int64_t>(value));
    }
    return {};
}

// CF.DEBUG key
Status cf_debug(Context& cx) {
    KEEL_TRY(const Filter* const filter, filters::read_existing<Filter>(cx, cx.next_key()));
    const Parameters& parameters = filter->parameters();
    cx.reply().bulk(fmt::format("bktsize:{} buckets:{} items:{} deletes:{} filters:{} max_iterations:{} expansion:{}",
                                parameters.bucket_size, parameters.buckets, filter->count(), filter->deletions(),
                                filter->sub_filters().size(), parameters.max_iterations, parameters.expansion));
    return {};
}

// CF.SCANDUMP key iterator
Status cf_scandump(Context& cx) {
    KEEL_TRY(const Filter* const filter, filters::read_existing<Filter>(cx, cx.next_key()));
    KEEL_TRY(const std::uint64_t cursor, filters::next_cursor(cx.args, kBadCursor));
    // As in Redis, a filter without items has no chunks, not even a header.
    if (filter->count() == 0) {
        cx.reply().array(2);
        cx.reply().integer(0);
    } else if (filters::reply_chunk(cx.reply(), *filter, cursor)) {
        return {};
    }
    cx.reply().null();
    return {};
}

constexpr CommandSpec kReadSpecs[] = {
    {.name = "cf.exists",
     .run = filters::exists<Filter>,
     .arity = exactly(3),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::cuckoo,
     .keys = one_key(Use::read),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(S) where S is the number of sub-filters",
     .summary = "Returns whether a cuckoo filter may contain an item.",
     .syntax = "key item"},
    {.name = "cf.mexists",
     .run = filters::mexists<Filter>,
     .arity = at_least(3),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::cuckoo,
     .keys = one_key(Use::read),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(N*S) for N items and S sub-filters",
     .summary = "Returns for each item whether a cuckoo filter may contain it.",
     .syntax = "key item [item ...]"},
    {.name = "cf.debug",
     .run = cf_debug,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::cuckoo,
     .keys = one_key(Use::read),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(S) where S is the number of sub-filters",
     .summary = "Describes the structure of a cuckoo filter, for debugging.",
     .syntax = "key"},
    {.name = "cf.scandump",
     .run = cf_scandump,
     .arity = exactly(3),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::cuckoo,
     .keys = one_key(Use::read),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(N) where N is the size of the chunk",
     .summary = "Exports a cuckoo filter in chunks.",
     .syntax = "key iterator:integer"},
    {.name = "cf.count",
     .run = cf_count,
     .arity = exactly(3),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::cuckoo,
     .keys = one_key(Use::read),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(S) where S is the number of sub-filters",
     .summary = "Returns an upper bound of the occurrences of an item in a cuckoo filter.",
     .syntax = "key item"},
    {.name = "cf.info",
     .run = cf_info,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::cuckoo,
     .keys = one_key(Use::read),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(S) where S is the number of sub-filters",
     .summary = "Returns the size, parameters and counters of a cuckoo filter.",
     .syntax = "key"},
};

}  // namespace

const std::span<const CommandSpec> kReadCommands{kReadSpecs};

}  // namespace keel::cuckoo
