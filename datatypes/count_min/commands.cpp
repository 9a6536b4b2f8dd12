// SPDX-License-Identifier: BSD-3-Clause
//
// The CMS commands. As in Redis, their error texts start with "CMS:" instead of "ERR".
#include <absl/container/inlined_vector.h>

#include <cmath>
#include <unordered_map>

#include "datatypes/count_min/count_min.h"
#include "datatypes/count_min/families.h"
#include "datatypes/extension/sketch_commands.h"

namespace keel::count_min {

namespace {

constexpr ErrorText kMissingKey{"CMS: key does not exist"};
constexpr ErrorText kKeyExists{"CMS: key already exists"};
constexpr ErrorText kBadWidth{"CMS: invalid width"};
constexpr ErrorText kBadDepth{"CMS: invalid depth"};
constexpr ErrorText kBadOverestimation{"CMS: invalid overestimation value"};
constexpr ErrorText kBadProbability{"CMS: invalid prob value"};
constexpr ErrorText kBadIncrement{"CMS: Cannot parse number"};
constexpr ErrorText kNegativeIncrement{"CMS: Number cannot be negative"};
constexpr ErrorText kIncrementOverflow{"CMS: INCRBY overflow"};
constexpr ErrorText kBadNumkeys{"CMS: invalid numkeys"};
constexpr ErrorText kNumkeysNotPositive{"CMS: Number of keys must be positive"};
constexpr ErrorText kWrongKeyCount{"CMS: wrong number of keys"};
constexpr ErrorText kWrongWeightCount{"CMS: wrong number of keys/weights"};
constexpr ErrorText kBadWeight{"CMS: invalid weight value"};
constexpr ErrorText kUnequalDimensions{"CMS: width/depth is not equal"};
constexpr ErrorText kMergeOverflow{"CMS: MERGE overflow"};

Result<sketch::Dimensions> parse_dimensions(Args& args) {
    KEEL_TRY(const std::uint64_t width, sketch::next_positive(args, kBadWidth));
    KEEL_TRY(const std::uint64_t depth, sketch::next_positive(args, kBadDepth));
    return sketch::Dimensions{width, depth};
}

// With 2 / error counters, a row overestimates by more than error * total with a probability of at most 1/2.
Result<sketch::Dimensions> parse_tolerances(Args& args) {
    const double error = parse_double(args.next<Bytes>()).value_or(0);
    if (error <= 0 || error >= 1) return kBadOverestimation;
    const double probability = parse_double(args.next<Bytes>()).value_or(0);
    if (probability <= 0 || probability >= 1) return kBadProbability;
    const double width = std::min(std::ceil(2 / error), static_cast<double>(ZeroedBuffer::kMaxBytes));
    const int depth = -std::ilogb(probability);  // exactly ceil(log2(1 / probability))
    return sketch::Dimensions{static_cast<std::uint64_t>(width), static_cast<std::uint64_t>(depth)};
}

// CMS.INITBYDIM key width depth, CMS.INITBYPROB key error probability
template <Result<sketch::Dimensions> (*kParse)(Args&)>
Status cms_init(Context& cx) {
    const Key key = cx.next_key();
    if (cx.write(key) != nullptr) return kKeyExists;
    KEEL_TRY(const sketch::Dimensions dimensions, kParse(cx.args));
    KEEL_TRY(auto counters, CountMin::Counters::create(cx, dimensions));

    extension::create(cx, key, std::make_unique<CountMin>(std::move(counters)));
    cx.changed(key.text, Event{kNotifyModule, "cms.init"});
    cx.effects.replicate_as(cx.db().index(), {"CMS.INITBYDIM", key.text, std::to_string(dimensions.width),
                                              std::to_string(dimensions.depth)});
    cx.reply().ok();
    return {};
}

// CMS.INCRBY key item increment [item increment ...]
Status cms_incrby(Context& cx) {
    const Key key = cx.next_key();
    if (cx.args.left() % 2 != 0) return errors::wrong_arity(cx.command->name());
    KEEL_TRY(CountMin* const counts, sketch::require(extension::write<CountMin>(cx, key), kMissingKey));
    absl::InlinedVector<std::pair<Bytes, std::uint64_t>, 8> increments;
    while (cx.args.more()) {
        const auto item = cx.args.next<Bytes>();
        const std::optional<std::int64_t> increment = parse_integer(cx.args.next<Bytes>());
        if (!increment) return kBadIncrement;
        if (*increment < 0) return kNegativeIncrement;
        increments.emplace_back(item, static_cast<std::uint64_t>(*increment));
    }

    bool changed = false;
    cx.reply().array(increments.size());
    for (const auto& [item, increment] : increments) {
        const std::uint32_t estimate = counts->add(item, increment);
        changed = changed || increment > 0;
        // An error reply would make a replica resynchronize.
        if (estimate == sketch::kMaxCounter && !cx.caller->is_obeyed) {
            cx.reply().error(kIncrementOverflow);
        } else {
            cx.reply().integer(estimate);
        }
    }
    if (changed) cx.changed(key.text, Event{kNotifyModule, "cms.incrby"});
    return {};
}

// CMS.QUERY key item [item ...]
Status cms_query(Context& cx) {
    KEEL_TRY(const CountMin* const counts, sketch::require(extension::read<CountMin>(cx, cx.next_key()), kMissingKey));
    cx.reply().array(cx.args.left());
    for (const Bytes item : cx.args.rest()) cx.reply().integer(counts->estimate(item));
    return {};
}

Result<std::vector<CountMin::Term>> read_terms(Context& cx, sketch::Dimensions dimensions) {
    if (!parse_integer(cx.args.peek())) return kBadNumkeys;
    KEEL_TRY(const std::uint64_t numkeys, sketch::next_positive(cx.args, kNumkeysNotPositive));
    if (numkeys > cx.args.left()) return kWrongKeyCount;
    const std::span<const Bytes> keys = cx.args.words().subspan(cx.args.position(), numkeys);
    cx.args.skip(numkeys);
    const bool weighted = cx.args.accept("WEIGHTS");
    if (!weighted && cx.args.more()) return kWrongKeyCount;
    if (weighted && cx.args.left() != numkeys) return kWrongWeightCount;

    KEEL_TRY(const auto sources, sketch::read_sources<CountMin>(cx, keys, kMissingKey));
    std::vector<CountMin::Term> terms;
    // A repeated source is one term, so that the work is bounded by the stored data.
    std::unordered_map<const CountMin*, std::size_t> positions;
    for (const CountMin* source : sources) {
        const std::optional<std::int64_t> weight = weighted ? parse_integer(cx.args.next<Bytes>()) : 1;
        if (!weight) return kBadWeight;
        if (source->dimensions() != dimensions) return kUnequalDimensions;
        const auto [position, is_first] = positions.try_emplace(source, terms.size());
        if (is_first) terms.push_back({source, 0});
        std::int64_t& sum = terms[position->second].weight;
        if (__builtin_add_overflow(sum, *weight, &sum)) return kMergeOverflow;
    }
    return terms;
}

// CMS.MERGE destination numkeys source [source ...] [WEIGHTS weight [weight ...]]
Status cms_merge(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(CountMin* const destination, sketch::require(extension::write<CountMin>(cx, key), kMissingKey));
    KEEL_TRY(const auto terms, read_terms(cx, destination->dimensions()));
    const CountMin::MergeResult result = destination->assign_sum(terms);
    if (result == CountMin::MergeResult::overflow) return kMergeOverflow;
    if (result == CountMin::MergeResult::changed) cx.changed(key.text, Event{kNotifyModule, "cms.merge"});
    cx.reply().ok();
    return {};
}

// CMS.INFO key
Status cms_info(Context& cx) {
    KEEL_TRY(const CountMin* const counts, sketch::require(extension::read<CountMin>(cx, cx.next_key()), kMissingKey));
    const auto [width, depth] = counts->dimensions();
    sketch::reply_info(cx.reply(), {{"width", width}, {"depth", depth}, {"count", counts->total()}});
    return {};
}

constexpr CommandSpec kRows[] = {
    {.name = "cms.initbydim",
     .run = cms_init<parse_dimensions>,
     .arity = exactly(4),
     .flags = Flag::write | Flag::denyoom | Flag::fast,
     .categories = Category::cms,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::cms,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Creates a count-min sketch with a given width and depth.",
     .syntax = "key width:integer depth:integer"},
    {.name = "cms.initbyprob",
     .run = cms_init<parse_tolerances>,
     .arity = exactly(4),
     .flags = Flag::write | Flag::denyoom | Flag::fast,
     .categories = Category::cms,
     .keys = one_key(Use::rw | Use::insert),
     .group = Group::cms,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Creates a count-min sketch for a given error and probability of exceeding it.",
     .syntax = "key error:double probability:double"},
    {.name = "cms.incrby",
     .run = cms_incrby,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::cms,
     .keys = one_key(Use::change),
     .group = Group::cms,
     .since = "8.0.0",
     .complexity = "O(depth) for each item",
     .summary = "Increments the counts of items in a count-min sketch.",
     .syntax = "key item increment:integer [item increment:integer ...]"},
    {.name = "cms.query",
     .run = cms_query,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::cms,
     .keys = one_key(Use::read),
     .group = Group::cms,
     .since = "8.0.0",
     .complexity = "O(depth) for each item",
     .summary = "Estimates the counts of items in a count-min sketch.",
     .syntax = "key item [item ...]"},
    {.name = "cms.merge",
     .run = cms_merge,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::cms,
     .keys = one_key(Use::rw | Use::update) + counted_keys(Use::read, 2),
     .group = Group::cms,
     .since = "8.0.0",
     .complexity = "O(width * depth) for each source",
     .summary = "Replaces a count-min sketch by a weighted sum of sketches.",
     .syntax = "destination:key numkeys source:key [source:key ...] [WEIGHTS weight:integer [weight:integer ...]]"},
    {.name = "cms.info",
     .run = cms_info,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::cms,
     .keys = one_key(Use::read),
     .group = Group::cms,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the width, depth and total count of a count-min sketch.",
     .syntax = "key"},
};

}  // namespace

void add_commands(Registry& registry) { registry.add(kRows); }

}  // namespace keel::count_min
