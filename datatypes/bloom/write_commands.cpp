// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that create Bloom filters and add items.
//
// A creation is replicated with all its parameters, and a command that fails partway without the remaining items. The
// result therefore depends on neither the settings nor the free memory of a replica.
#include "conf/settings/filters.h"
#include "datatypes/bloom/formats.h"
#include "datatypes/bloom/hashing.h"
#include "datatypes/bloom/type.h"
#include "datatypes/extension/filter_commands.h"

namespace keel::bloom {

namespace {

constexpr ErrorText kReserveBadErrorRate{"ERR bad error rate"};
constexpr ErrorText kErrorRateRange{"ERR error rate must be in the range (0.000000, 1.000000)"};
constexpr ErrorText kReserveBadCapacity{"ERR bad capacity"};
constexpr ErrorText kCapacityRange{"ERR capacity must be in the range [1, 1073741824]"};
constexpr ErrorText kNoExpansion{"ERR no expansion"};
constexpr ErrorText kReserveBadExpansion{"ERR bad expansion"};
constexpr ErrorText kExpansionRange{"ERR expansion must be in the range [0, 32768]"};
constexpr ErrorText kNonScalingExpansion{"Nonscaling filters cannot expand"};
constexpr ErrorText kInsertBadErrorRate{"Bad error rate"};
constexpr ErrorText kInsertBadExpansion{"Bad expansion"};
constexpr ErrorText kBadTightening{"ERR bad tightening ratio"};
constexpr ErrorText kBadSeed{"ERR invalid seed"};
constexpr ErrorText kTighteningWithoutSeed{"ERR TIGHTENING requires SEED"};
constexpr ErrorText kBadLoadCursor{"ERR Second argument must be numeric"};
constexpr ErrorText kBadEncodedFilter{"ERR bloom object decoding failed"};

constexpr Event kReserveEvent{kNotifyModule, "bf.reserve"};
constexpr Event kAddEvent{kNotifyModule, "bf.add"};
constexpr Event kLoadChunkEvent{kNotifyModule, "bf.loadchunk"};
constexpr Event kLoadEvent{kNotifyModule, "bf.load"};

// Redis lowers higher rates to this one.
constexpr double kMaxErrorRate = 0.25;

// How to create the filter if the key does not exist.
struct Creation {
    explicit Creation(const Context& cx)
        : capacity(cx.settings.filters.bloom_capacity),
          error_rate(cx.settings.filters.bloom_error_rate),
          expansion(cx.settings.filters.bloom_expansion) {}

    std::uint64_t capacity;
    double error_rate;
    std::uint64_t expansion;
    double tightening = kDefaultTightening;
    Bytes seed;
    bool is_non_scaling = false;
    bool is_allowed = true;
};

Result<double> next_probability(Args& args, const ErrorText& not_number, const ErrorText& out_of_range) {
    const auto value = parse_double(args.next<Bytes>());
    if (!value) return not_number;
    if (!is_probability(*value)) return out_of_range;
    return *value;
}

// A primary may be Valkey or an older Redis, which accept larger capacities and expansions.
Result<std::uint64_t> next_capacity(Context& cx, const ErrorText& not_integer, const ErrorText& out_of_range) {
    return filters::next_in_range(cx.args, 1, cx.caller->is_obeyed ? INT64_MAX : kMaxFilterCapacity, not_integer,
                                  out_of_range);
}

Result<std::uint64_t> next_expansion(Context& cx, const ErrorText& not_integer, const ErrorText& out_of_range) {
    return filters::next_in_range(cx.args, 0, cx.caller->is_obeyed ? UINT32_MAX : kMaxFilterExpansion, not_integer,
                                  out_of_range);
}

void replicate_creation(Context& cx, Bytes key, const Scheme& scheme, std::uint64_t capacity, double error_rate) {
    std::vector<std::string> words;
    if (scheme.is_valkey()) {
        words = {"BF.INSERT", std::string{key}, "CAPACITY", std::to_string(capacity), "ERROR", double_text(error_rate)};
        words.insert(words.end(), {"TIGHTENING", double_text(scheme.tightening), "SEED", scheme.seed});
    } else {
        words = {"BF.RESERVE", std::string{key}, double_text(error_rate), std::to_string(capacity)};
    }
    words.emplace_back(scheme.expansion == 0 ? "NONSCALING" : "EXPANSION");
    if (scheme.expansion != 0) words.push_back(std::to_string(scheme.expansion));
    cx.effects.replicate_as(cx.db().index(), std::move(words));
}

Result<Filter*> create_key(Context& cx, const Key& key, const Creation& creation) {
    if (!creation.is_allowed) return filters::kNotFound;
    const Scheme scheme{.expansion = creation.is_non_scaling ? 0 : static_cast<std::uint32_t>(creation.expansion),
                        .tightening = creation.tightening,
                        .seed = std::string{creation.seed}};
    if (!scheme.is_valkey() && scheme.tightening != kDefaultTightening) return kTighteningWithoutSeed;
    const double error_rate = scheme.is_valkey() ? creation.error_rate : std::min(creation.error_rate, kMaxErrorRate);
    KEEL_TRY(auto filter, Filter::create(cx, scheme, creation.capacity, error_rate));
    Filter* const created = extension::create(cx, key, std::move(filter));
    cx.changed(key.text, kReserveEvent);
    if (cx.effects.heard()) replicate_creation(cx, key.text, scheme, creation.capacity, error_rate);
    return created;
}

// Redis and Valkey replicate commands that found the filter full. An error reply would stop the replay.
void reply_add_failure(Context& cx, const Error& error) {
    if (cx.caller->is_obeyed && error.is(kNonScalingFull)) return cx.reply().null();
    cx.reply().error(error);
}

// Adds the remaining arguments. The reply ends with the first item that fails.
Status add_items(Context& cx, const Key& key, const Creation& creation) {
    const std::span<const Bytes> items = cx.args.rest();
    KEEL_TRY(Filter * filter, extension::write<Filter>(cx, key));
    const bool is_new = filter == nullptr;
    if (is_new) {
        KEEL_TRY(filter, create_key(cx, key, creation));
    }
    const std::size_t count_before = filter->count();
    DeferredLength length = cx.reply().deferred_array();
    std::size_t done = 0;
    for (; done < items.size(); ++done) {
        const Result<bool> added = filter->add(cx, items[done]);
        if (!added) {
            reply_add_failure(cx, added.error());
            break;
        }
        cx.reply().boolean(*added);
    }
    length.end(std::min(done + 1, items.size()));
    if (filter->count() == count_before) return {};
    cx.changed(key.text, kAddEvent);
    if (is_new || done < items.size()) filters::replicate_items(cx, {"BF.MADD", key.text}, items.first(done));
    return {};
}

// BF.ADD key item
Status bf_add(Context& cx) {
    const Key key = cx.next_key();
    const auto item = cx.args.next<Bytes>();
    KEEL_TRY(Filter * filter, extension::write<Filter>(cx, key));
    if (filter == nullptr) [[unlikely]] {
        KEEL_TRY(filter, create_key(cx, key, Creation{cx}));
        cx.effects.replicate_as(cx.db().index(), {"BF.ADD", key.text, item});
    }
    const Result<bool> added = filter->add(cx, item);
    if (!added) [[unlikely]] {
        if (!cx.caller->is_obeyed) return added.error();
        reply_add_failure(cx, added.error());
        return {};
    }
    if (*added) cx.changed(key.text, kAddEvent);
    cx.reply().boolean(*added);
    return {};
}

// BF.MADD key item [item ...]
Status bf_madd(Context& cx) { return add_items(cx, cx.next_key(), Creation{cx}); }

Status parse_insert_option(Context& cx, Creation& creation) {
    if (filters::accept_option(cx, "NOCREATE", 3)) {
        creation.is_allowed = false;
    } else if (filters::accept_option(cx, "NONSCALING", 3)) {
        creation.is_non_scaling = true;
    } else if (filters::accept_option(cx, "CAPACITY", 1)) {
        KEEL_TRY(creation.capacity, next_capacity(cx, filters::kBadCapacity, filters::kBadCapacity));
    } else if (filters::accept_option(cx, "ERROR", 2)) {
        KEEL_TRY(creation.error_rate, next_probability(cx.args, kInsertBadErrorRate, kInsertBadErrorRate));
    } else if (filters::accept_option(cx, "EXPANSION", 2)) {
        KEEL_TRY(creation.expansion, next_expansion(cx, kInsertBadExpansion, kInsertBadExpansion));
    } else if (cx.args.accept("TIGHTENING")) {
        KEEL_TRY(creation.tightening, next_probability(cx.args, kBadTightening, kBadTightening));
    } else if (cx.args.accept("SEED")) {
        creation.seed = cx.args.next<Bytes>();
        if (creation.seed.size() != kSeedBytes) return kBadSeed;
    } else if (cx.caller->is_obeyed && cx.args.accept_with_value("VALIDATESCALETO")) {
        cx.args.skip(1);  // a check that the Valkey primary has made
    } else {
        return filters::kUnknownOption;
    }
    return {};
}

// BF.INSERT key [option ...] ITEMS item [item ...]
Status bf_insert(Context& cx) {
    const Key key = cx.next_key();
    Creation creation{cx};
    while (cx.args.more() && !filters::accept_option(cx, "ITEMS", 1)) {
        KEEL_TRY(parse_insert_option(cx, creation));
    }
    // Valkey replicates BF.RESERVE as BF.INSERT with a seed and without items.
    if (!cx.args.more() && creation.seed.empty()) return filters::wrong_arity(cx);
    return add_items(cx, key, creation);
}

// BF.RESERVE key error_rate capacity [EXPANSION expansion] [NONSCALING]
Status bf_reserve(Context& cx) {
    const Key key = cx.next_key();
    Creation creation{cx};
    KEEL_TRY(creation.error_rate, next_probability(cx.args, kReserveBadErrorRate, kErrorRateRange));
    KEEL_TRY(creation.capacity, next_capacity(cx, kReserveBadCapacity, kCapacityRange));
    bool expands = false;
    while (cx.args.more()) {
        if (cx.args.accept("NONSCALING")) {
            creation.is_non_scaling = true;
        } else if (cx.args.accept("EXPANSION")) {
            if (!cx.args.more()) return kNoExpansion;
            KEEL_TRY(creation.expansion, next_expansion(cx, kReserveBadExpansion, kExpansionRange));
            expands = creation.expansion != 0;
        } else if (cx.caller->is_obeyed) {
            cx.args.skip(1);  // Redis ignores unknown options
        } else {
            return errors::kSyntax;
        }
    }
    if (expands && creation.is_non_scaling) return kNonScalingExpansion;
    KEEL_TRY(filters::expect_new_key<Filter>(cx, key));
    KEEL_TRY(create_key(cx, key, creation));
    cx.reply().ok();
    return {};
}

// BF.LOADCHUNK key iterator data
Status bf_loadchunk(Context& cx) { return filters::load_chunk<Filter>(cx, kBadLoadCursor, kLoadChunkEvent); }

// BF.LOAD key dump
Status bf_load(Context& cx) {
    const Key key = cx.next_key();
    if (cx.write(key) != nullptr) return errors::kBusyKey;
    auto filter = decode_valkey(cx.args.next<Bytes>());
    if (!filter) return filter.error().is(kInvalidFilter) ? Error{kBadEncodedFilter} : filter.error();
    extension::create(cx, key, *std::move(filter));
    cx.changed(key.text, kLoadEvent);
    cx.reply().ok();
    return {};
}

constexpr CommandSpec kWriteSpecs[] = {
    {.name = "bf.reserve",
     .run = bf_reserve,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::bloom,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Creates an empty Bloom filter.",
     .syntax = "key error_rate:double capacity:integer [EXPANSION expansion:integer] [NONSCALING]"},
    {.name = "bf.add",
     .run = bf_add,
     .arity = exactly(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::bloom,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(K) where K is the number of hash functions of all sub-filters",
     .summary = "Adds an item to a Bloom filter. Creates the key if it does not exist.",
     .syntax = "key item"},
    {.name = "bf.madd",
     .run = bf_madd,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::bloom,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(N*K) for N items, where K is the number of hash functions of all sub-filters",
     .summary = "Adds items to a Bloom filter. Creates the key if it does not exist.",
     .syntax = "key item [item ...]"},
    {.name = "bf.insert",
     .run = bf_insert,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::bloom,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(N*K) for N items, where K is the number of hash functions of all sub-filters",
     .summary = "Adds items to a Bloom filter, with parameters for creating it.",
     .syntax = "key [CAPACITY capacity:integer] [ERROR error:double] [EXPANSION expansion:integer] [NOCREATE] "
               "[NONSCALING] [SEED seed] [TIGHTENING ratio:double] ITEMS item [item ...]"},
    {.name = "bf.loadchunk",
     .run = bf_loadchunk,
     .arity = exactly(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::bloom,
     .keys = one_key(Use::rw | Use::update),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(N) where N is the size of the chunk",
     .summary = "Imports a chunk that BF.SCANDUMP returned.",
     .syntax = "key iterator:integer data"},
    {.name = "bf.load",
     .run = bf_load,
     .arity = exactly(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::bloom,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::bloom,
     .since = "8.0.0",
     .complexity = "O(N) where N is the size of the filter",
     .summary = "Restores a Bloom filter from an AOF that Valkey rewrote.",
     .syntax = "key dump"},
};

}  // namespace

const std::span<const CommandSpec> kWriteCommands{kWriteSpecs};

}  // namespace keel::bloom
