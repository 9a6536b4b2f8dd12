// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that describe a vector set or one of its elements.
#include <array>
#include <utility>

#include "datatypes/vector_set/commands.h"

namespace keel::vector_set {
namespace {

constexpr ErrorText kNoSuchSet{"ERR key does not exist"};
constexpr ErrorText kInvalidOption{"ERR invalid option"};

Bytes quantization_name(const hnsw::Space& space) {
    constexpr std::array<Bytes, 3> kNames = {"f32", "int8", "bin"};
    return kNames[static_cast<std::size_t>(space.quantization())];
}

struct FoundElement {
    const VectorSet* set;
    const Element* element;  // null if it or the set does not exist
};

// Reads the arguments `key element`.
Result<FoundElement> read_element(Context& cx) {
    KEEL_TRY(const VectorSet* const set, extension::read<VectorSet>(cx, cx.next_key()));
    return FoundElement{set, set == nullptr ? nullptr : set->elements().find(cx.args.next<Bytes>())};
}

Status vcard(Context& cx) {
    KEEL_TRY(const VectorSet* const set, extension::read<VectorSet>(cx, cx.next_key()));
    cx.reply().integer(set == nullptr ? 0 : set->graph().size());
    return {};
}

Status vdim(Context& cx) {
    KEEL_TRY(const VectorSet* const set, extension::read<VectorSet>(cx, cx.next_key()));
    if (set == nullptr) return kNoSuchSet;
    cx.reply().integer(set->space().dimension());
    return {};
}

Status vismember(Context& cx) {
    KEEL_TRY(const FoundElement found, read_element(cx));
    cx.reply().boolean(found.element != nullptr);
    return {};
}

Status vgetattr(Context& cx) {
    KEEL_TRY(const FoundElement found, read_element(cx));
    reply_with_attributes(cx.reply(), found.element);
    return {};
}

void reply_with_raw_point(Reply& reply, const hnsw::Space& space, const char* point) {
    const bool has_range = space.quantization() == hnsw::Quantization::int8;
    reply.array(has_range ? 4 : 3);
    reply.simple(quantization_name(space));
    reply.bulk(space.code_of(point));
    reply.number(hnsw::Space::scale_of(point).norm);
    if (has_range) reply.number(hnsw::Space::scale_of(point).range);
}

Status vemb(Context& cx) {
    const std::span<const Bytes> options = cx.args.words().subspan(3);
    if (!std::ranges::all_of(options, [](Bytes option) { return equal_nocase(option, "RAW"); })) return kInvalidOption;
    KEEL_TRY(const FoundElement found, read_element(cx));
    if (found.element == nullptr) {
        cx.reply().null();
        return {};
    }
    const hnsw::Space& space = found.set->space();
    const char* const point = found.set->graph().point(found.element->node);
    if (options.empty()) {
        cx.reply().array(space.dimension());
        for (const float value : space.decode(point)) cx.reply().number(value);
        yield_to_other_clients(cx);
    } else {
        reply_with_raw_point(cx.reply(), space, point);
    }
    return {};
}

void reply_with_links(Reply& reply, const VectorSet& set, hnsw::NodeId node, bool with_scores) {
    const hnsw::Graph& graph = set.graph();
    reply.array(graph.level(node) + 1);
    for (unsigned layer = graph.level(node) + 1; layer-- > 0;) {
        const std::span<const hnsw::NodeId> links = graph.links(node, layer);
        with_scores ? reply.map(links.size()) : reply.array(links.size());
        for (const hnsw::NodeId target : links) {
            reply.bulk(set.elements()[target].name());
            if (with_scores) reply.number(score_of(graph.distance(node, target)));
        }
    }
}

Status vlinks(Context& cx) {
    const std::span<const Bytes> options = cx.args.words().subspan(3);
    const bool with_scores = options.size() == 1 && equal_nocase(options[0], "WITHSCORES");
    if (!options.empty() && !with_scores) return errors::wrong_arity("vlinks");
    KEEL_TRY(const FoundElement found, read_element(cx));
    if (found.element == nullptr)
        cx.reply().null();
    else
        reply_with_links(cx.reply(), *found.set, found.element->node, with_scores);
    return {};
}

Status vinfo(Context& cx) {
    KEEL_TRY(const VectorSet* const set, extension::read<VectorSet>(cx, cx.next_key()));
    Reply& reply = cx.reply();
    if (set == nullptr) {
        reply.null_array();
        return {};
    }
    const std::pair<Bytes, std::uint64_t> fields[] = {
        {"hnsw-m", set->graph().m()},
        {"vector-dim", set->space().dimension()},
        {"projection-input-dim", set->projection().input_dimension},
        {"size", set->count()},
        {"max-level", set->graph().level(set->graph().entry())},
        {"attributes-count", set->elements().count_with_attributes()},
        {"vset-uid", set->serial_number()},
        {"hnsw-max-node-uid", set->insertions()},
    };
    reply.map(1 + std::size(fields));
    reply.simple("quant-type");
    reply.simple(quantization_name(set->space()));
    for (const auto& [name, value] : fields) {
        reply.simple(name);
        reply.integer(static_cast<std::int64_t>(value));
    }
    return {};
}

constexpr CommandSpec kReadRows[] = {
    {.name = "vcard",
     .run = vcard,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of elements in a vector set.",
     .syntax = "key"},
    {.name = "vdim",
     .run = vdim,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the dimension of the stored vectors of a vector set.",
     .syntax = "key"},
    {.name = "vismember",
     .run = vismember,
     .arity = exactly(3),
     .flags = Flag::readonly,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.2.0",
     .complexity = "O(log(N))",
     .summary = "Checks whether a vector set has an element.",
     .syntax = "key element"},
    {.name = "vgetattr",
     .run = vgetattr,
     .arity = exactly(3),
     .flags = Flag::readonly | Flag::fast,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(log(N))",
     .summary = "Returns the JSON attributes of an element of a vector set.",
     .syntax = "key element"},
    {.name = "vemb",
     .run = vemb,
     .arity = at_least(3),
     .flags = Flag::readonly | Flag::fast,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(log(N))",
     .summary = "Returns the stored vector of an element of a vector set.",
     .syntax = "key element [RAW]"},
    {.name = "vlinks",
     .run = vlinks,
     .arity = at_least(3),
     .flags = Flag::readonly | Flag::fast,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(log(N))",
     .summary = "Returns the neighbors of an element on each layer of a vector set's graph.",
     .syntax = "key element [WITHSCORES]",
     .tips = kVarying},
    {.name = "vinfo",
     .run = vinfo,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the options and the size of a vector set.",
     .syntax = "key",
     .tips = kVarying},
};

}  // namespace

void add_read_commands(Registry& registry) { registry.add(kReadRows); }

}  // namespace keel::vector_set
