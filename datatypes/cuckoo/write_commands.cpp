// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that create and modify cuckoo filters.
//
// A creation is replicated with all its parameters, and a command that fails for some items without those items. The
// result therefore depends on neither the settings nor the free memory of a replica.
#include <algorithm>
#include <bit>

#include "conf/settings/filters.h"
#include "datatypes/cuckoo/filter.h"
#include "datatypes/cuckoo/type.h"
#include "datatypes/extension/filter_commands.h"

namespace keel::cuckoo {

namespace {

constexpr ErrorText kReserveCapacityRange{"Capacity must be in the range [2 * BUCKETSIZE, 1073741824]"};
constexpr ErrorText kInsertCapacityRange{"Capacity must be in the range [cf-bucket-size * 2, 1073741824]"};
constexpr ErrorText kBadBucketSize{"Couldn't parse BUCKETSIZE"};
constexpr ErrorText kBucketSizeRange{"BUCKETSIZE: value must be in the range [1, 255]"};
constexpr ErrorText kBadIterations{"Couldn't parse MAXITERATIONS"};
constexpr ErrorText kIterationsRange{"MAXITERATIONS: value must be in the range [1, 65535]"};
constexpr ErrorText kBadExpansion{"Couldn't parse EXPANSION"};
constexpr ErrorText kExpansionRange{"EXPANSION: value must be in the range [0, 32768]"};
constexpr ErrorText kMaxExpansionsReached{"Maximum expansions reached"};
constexpr ErrorText kDeleteNotFound{"Not found"};
constexpr ErrorText kCompactNotFound{"Cuckoo filter was not found"};

constexpr Event kReserveEvent{kNotifyModule, "cf.reserve"};
constexpr Event kAddEvent{kNotifyModule, "cf.add"};
constexpr Event kDeleteEvent{kNotifyModule, "cf.del"};
constexpr Event kCompactEvent{kNotifyModule, "cf.compact"};
constexpr Event kLoadChunkEvent{kNotifyModule, "cf.loadchunk"};

constexpr std::uint64_t kMinBuckets = 2;

enum class Duplicates : std::uint8_t { add, skip };

// How to create the filter if the key does not exist.
struct Creation {
    explicit Creation(const Context& cx)
        : capacity(cx.settings.filters.cuckoo_capacity),
          bucket_size(cx.settings.filters.cuckoo_bucket_size),
          max_iterations(cx.settings.filters.cuckoo_max_iterations),
          expansion(cx.settings.filters.cuckoo_expansion) {}

    std::uint64_t capacity;
    std::uint64_t bucket_size;
    std::uint64_t max_iterations;
    std::uint64_t expansion;
    bool is_allowed = true;
};

// A primary may have another default bucket size, or be an older Redis without an upper limit.
bool is_capacity_allowed(const Context& cx, const Creation& creation) {
    return cx.caller->is_obeyed ||
           (creation.capacity >= kMinBuckets * creation.bucket_size && creation.capacity <= kMaxFilterCapacity);
}

Result<std::uint64_t> next_capacity(Args& args, const ErrorText& out_of_range) {
    return filters::next_in_range(args, 1, ZeroedBuffer::kMaxBytes, filters::kBadCapacity, out_of_range);
}

Result<Filter*> create_key(Context& cx, const Key& key, const Creation& creation) {
    if (!creation.is_allowed) return filters::kNotFound;
    const std::uint64_t capacity = std::max(creation.capacity, kMinBuckets * creation.bucket_size);
    const Parameters parameters{.buckets = std::bit_ceil(capacity / creation.bucket_size),
                                .bucket_size = creation.bucket_size,
                                .max_iterations = creation.max_iterations,
                                .expansion = creation.expansion == 0 ? 0 : std::bit_ceil(creation.expansion)};
    KEEL_TRY(auto filter, Filter::create(cx, parameters));
    Filter* const created = extension::create(cx, key, std::move(filter));
    cx.changed(key.text, kReserveEvent);
    cx.effects.replicate_as(cx.db().index(), {"CF.RESERVE", key.text, std::to_string(capacity), "BUCKETSIZE",
                                              std::to_string(parameters.bucket_size), "MAXITERATIONS",
                                              std::to_string(parameters.max_iterations), "EXPANSION",
                                              std::to_string(parameters.expansion)});
    return created;
}

// The filter that a command adds items to.
struct Target {
    Filter* filter;
    bool is_new;
    std::size_t max_sub_filters;

    // Returns false for a skipped duplicate.
    Result<bool> add(const Context& cx, Bytes item, Duplicates duplicates) const {
        if (duplicates == Duplicates::skip && filter->contains(item)) return false;
        KEEL_TRY(filter->add(cx, item, max_sub_filters));
        return true;
    }
};

Result<Target> open_target(Context& cx, const Key& key, const Creation& creation) {
    const std::size_t limit =
        cx.caller->is_obeyed ? std::size_t{kMaxSubFilters} : cx.settings.filters.cuckoo_max_sub_filters;
    KEEL_TRY(Filter* const filter, extension::write<Filter>(cx, key));
    if (filter == nullptr) {
        KEEL_TRY(Filter* const created, create_key(cx, key, creation));
        return Target{created, true, limit};
    }
    // The last sub-filter still has free slots, but a Redis replica would refuse the items.
    const std::size_t sub_filters = filter->sub_filters().size();
    if (sub_filters > 1 && sub_filters >= limit && !cx.caller->is_obeyed) return kMaxExpansionsReached;
    return Target{filter, false, limit};
}

// CF.ADD key item, CF.ADDNX key item
template <Duplicates kDuplicates>
Status cf_add(Context& cx) {
    const Key key = cx.next_key();
    const auto item = cx.args.next<Bytes>();
    KEEL_TRY(const Target target, open_target(cx, key, Creation{cx}));
    if (target.is_new) cx.effects.replicate_as(cx.db().index(), {"CF.ADD", key.text, item});
    KEEL_TRY(const bool added, target.add(cx, item, kDuplicates));
    if (added) cx.changed(key.text, kAddEvent);
    cx.reply().boolean(added);
    return {};
}

Result<Creation> parse_insert_options(Context& cx) {
    Creation creation{cx};
    while (cx.args.more() && !filters::accept_option(cx, "ITEMS", 1)) {
        if (filters::accept_option(cx, "NOCREATE", 1)) {
            creation.is_allowed = false;
        } else if (filters::accept_option(cx, "CAPACITY", 1)) {
            KEEL_TRY(creation.capacity, next_capacity(cx.args, kInsertCapacityRange));
            if (!is_capacity_allowed(cx, creation)) return kInsertCapacityRange;
        } else {
            return filters::kUnknownOption;
        }
    }
    if (!cx.args.more()) return filters::wrong_arity(cx);
    return creation;
}

void reply_insertion(Reply& reply, const Result<bool>& added, Duplicates duplicates) {
    if (!added && !added.error().is(kFull)) return reply.error(added.error());
    if (duplicates == Duplicates::add && reply.protocol() == 3) return reply.boolean(added.has_value());
    if (!added) return reply.integer(-1);
    reply.integer(*added ? 1 : 0);
}

// CF.INSERT key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...], and CF.INSERTNX
template <Duplicates kDuplicates>
Status cf_insert(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Creation creation, parse_insert_options(cx));
    KEEL_TRY(const Target target, open_target(cx, key, creation));
    const std::span<const Bytes> items = cx.args.rest();
    std::vector<Bytes> added_items;
    added_items.reserve(items.size());
    cx.reply().array(items.size());
    for (const Bytes item : items) {
        const Result<bool> added = target.add(cx, item, kDuplicates);
        if (added.value_or(false)) added_items.push_back(item);
        reply_insertion(cx.reply(), added, kDuplicates);
    }
    if (!added_items.empty()) cx.changed(key.text, kAddEvent);
    if (target.is_new || added_items.size() < items.size()) {
        filters::replicate_items(cx, {"CF.INSERT", key.text, "ITEMS"}, added_items);
    }
    return {};
}

Status parse_reserve_option(Context& cx, Creation& creation) {
    using filters::next_in_range;
    Args& args = cx.args;
    if (args.accept("BUCKETSIZE")) {
        KEEL_TRY(creation.bucket_size, next_in_range(args, 1, kMaxCuckooBucketSize, kBadBucketSize, kBucketSizeRange));
    } else if (args.accept("MAXITERATIONS")) {
        KEEL_TRY(creation.max_iterations,
                 next_in_range(args, 1, kMaxCuckooIterations, kBadIterations, kIterationsRange));
    } else if (args.accept("EXPANSION")) {
        KEEL_TRY(creation.expansion, next_in_range(args, 0, kMaxFilterExpansion, kBadExpansion, kExpansionRange));
    } else if (cx.caller->is_obeyed) {
        args.skip(1);  // Redis ignores unknown options
    } else {
        return errors::kSyntax;
    }
    return {};
}

// CF.RESERVE key capacity [BUCKETSIZE size] [MAXITERATIONS iterations] [EXPANSION expansion]
Status cf_reserve(Context& cx) {
    if (cx.args.left() % 2 != 0) return filters::wrong_arity(cx);
    const Key key = cx.next_key();
    Creation creation{cx};
    KEEL_TRY(creation.capacity, next_capacity(cx.args, kReserveCapacityRange));
    while (cx.args.more()) {
        KEEL_TRY(parse_reserve_option(cx, creation));
    }
    if (!is_capacity_allowed(cx, creation)) return kReserveCapacityRange;
    KEEL_TRY(filters::expect_new_key<Filter>(cx, key));
    KEEL_TRY(create_key(cx, key, creation));
    cx.reply().ok();
    return {};
}

// CF.DEL key item
Status cf_del(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(Filter* const filter, extension::write<Filter>(cx, key));
    if (filter == nullptr) return kDeleteNotFound;
    const bool erased = filter->erase(cx.args.next<Bytes>());
    if (erased) cx.changed(key.text, kDeleteEvent);
    cx.reply().boolean(erased);
    return {};
}

// CF.COMPACT key
Status cf_compact(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(Filter* const filter, extension::write<Filter>(cx, key));
    if (filter == nullptr) return kCompactNotFound;
    if (filter->compact(Filter::Compaction::all_sub_filters)) cx.changed(key.text, kCompactEvent);
    cx.reply().ok();
    return {};
}

// CF.LOADCHUNK key iterator data
Status cf_loadchunk(Context& cx) { return filters::load_chunk<Filter>(cx, kBadCursor, kLoadChunkEvent); }

constexpr CommandSpec kWriteSpecs[] = {
    {.name = "cf.reserve",
     .run = cf_reserve,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::cuckoo,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Creates an empty cuckoo filter.",
     .syntax = "key capacity:integer [BUCKETSIZE bucketsize:integer] [MAXITERATIONS maxiterations:integer] [EXPANSION "
               "expansion:integer]"},
    {.name = "cf.add",
     .run = cf_add<Duplicates::add>,
     .arity = exactly(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::cuckoo,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(S+I) for S sub-filters and I iterations",
     .summary = "Adds an item to a cuckoo filter. Creates the key if it does not exist.",
     .syntax = "key item"},
    {.name = "cf.addnx",
     .run = cf_add<Duplicates::skip>,
     .arity = exactly(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::cuckoo,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(S+I) for S sub-filters and I iterations",
     .summary = "Adds an item to a cuckoo filter unless the filter may already contain it.",
     .syntax = "key item"},
    {.name = "cf.insert",
     .run = cf_insert<Duplicates::add>,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::cuckoo,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(N*(S+I)) for N items, S sub-filters and I iterations",
     .summary = "Adds items to a cuckoo filter, with a capacity for creating it.",
     .syntax = "key [CAPACITY capacity:integer] [NOCREATE] ITEMS item [item ...]"},
    {.name = "cf.insertnx",
     .run = cf_insert<Duplicates::skip>,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::cuckoo,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(N*(S+I)) for N items, S sub-filters and I iterations",
     .summary = "Adds items to a cuckoo filter, except those that it may already contain.",
     .syntax = "key [CAPACITY capacity:integer] [NOCREATE] ITEMS item [item ...]"},
    {.name = "cf.del",
     .run = cf_del,
     .arity = exactly(3),
     .flags = Flag::write | Flag::fast,
     .categories = Category::cuckoo,
     .keys = one_key(Use::rw | Use::erase),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(S) for S sub-filters; O(N) in the size of the filter when it triggers a compaction",
     .summary = "Deletes one occurrence of an item from a cuckoo filter.",
     .syntax = "key item"},
    {.name = "cf.compact",
     .run = cf_compact,
     .arity = exactly(2),
     .flags = Flag::write,
     .categories = Category::cuckoo,
     .keys = one_key(Use::rw | Use::update),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(N) where N is the size of the filter",
     .summary = "Moves the items of a cuckoo filter to its older sub-filters, and frees empty ones.",
     .syntax = "key"},
    {.name = "cf.loadchunk",
     .run = cf_loadchunk,
     .arity = exactly(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::cuckoo,
     .keys = one_key(Use::rw | Use::update),
     .group = Group::cuckoo,
     .since = "8.0.0",
     .complexity = "O(N) where N is the size of the chunk",
     .summary = "Imports a chunk that CF.SCANDUMP returned.",
     .syntax = "key iterator:integer data"},
};

}  // namespace

const std::span<const CommandSpec> kWriteCommands{kWriteSpecs};

}  // namespace keel::cuckoo
