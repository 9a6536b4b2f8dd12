// SPDX-License-Identifier: BSD-3-Clause
//
// VADD, VREM and VSETATTR. They are propagated as commands, and a replica builds its own links.
#include <algorithm>
#include <optional>
#include <utility>

#include "datatypes/command/precomputation.h"
#include "datatypes/vector_set/commands.h"

namespace keel::vector_set {
namespace {

// Redis publishes no keyspace events for vector sets. These have no class, so only change feeds show them.
constexpr Event kAdded{NotifyFlag{}, "vadd"};
constexpr Event kRemoved{NotifyFlag{}, "vrem"};
constexpr Event kAttributesSet{NotifyFlag{}, "vsetattr"};
constexpr Event kEmptied{NotifyFlag{}, "del"};

constexpr ErrorText kInvalidM{"ERR invalid M"};
constexpr ErrorText kInvalidAddOption{"ERR invalid option after element"};
constexpr ErrorText kOtherQuantization{"ERR asked quantization mismatch with existing vector set"};
constexpr ErrorText kOtherM{"ERR asked M value mismatch with existing vector set"};
constexpr ErrorText kNoProjection{"ERR cannot add projection to existing set without projection"};
constexpr ErrorText kSetIsFull{"ERR a vector set has at most 2147483647 elements"};
constexpr ErrorText kTextTooLong{"ERR the name and the attributes of an element must each be shorter than 4 GB"};

struct AddRequest {
    std::size_t reduced_dimension = 0;
    std::vector<float> values;
    Bytes name;
    std::optional<Bytes> attributes;
    hnsw::Quantization quantization = hnsw::Quantization::int8;
    std::size_t m = kDefaultM;
    std::size_t width = kDefaultInsertionWidth;
    std::vector<std::size_t> cas_positions;
};

Status read_add_option(Args& args, AddRequest& request) {
    if (args.accept("NOQUANT")) {
        request.quantization = hnsw::Quantization::float32;
    } else if (args.accept("Q8")) {
        request.quantization = hnsw::Quantization::int8;
    } else if (args.accept("BIN")) {
        request.quantization = hnsw::Quantization::binary;
    } else if (args.accept_with_value("EF")) {
        KEEL_TRY(request.width, read_width(args));
    } else if (args.accept_with_value("M")) {
        KEEL_TRY(request.m, read_bounded(args, kMinM, kMaxM, kInvalidM));
    } else if (args.accept_with_value("SETATTR")) {
        request.attributes = args.next<Bytes>();
    } else if (args.accept("CAS")) {  // it asks not to block other clients, which holds for every VADD
        request.cas_positions.push_back(args.position() - 1);
    } else {
        return kInvalidAddOption;
    }
    return {};
}

Result<AddRequest> read_add_request(Args& args) {
    AddRequest request;
    if (args.accept("REDUCE")) {
        KEEL_TRY(request.reduced_dimension, read_bounded(args, 1, hnsw::kMaxDimension, kInvalidVector));
    }
    KEEL_TRY(request.values, read_vector(args));
    if (request.reduced_dimension > request.values.size() && !args.logged())
        return kInvalidVector;  // Redis 8.0 allows it
    if (!args.more()) return errors::wrong_arity("vadd");
    request.name = args.next<Bytes>();
    while (args.more()) KEEL_TRY(read_add_option(args, request));
    if (std::max(request.name.size(), request.attributes.value_or(Bytes{}).size()) > Element::kMaxTextBytes)
        return kTextTooLong;
    return request;
}

Status check_request_fits(const VectorSet& set, const AddRequest& request) {
    const std::size_t given = request.values.size();
    if (request.quantization != set.space().quantization()) return kOtherQuantization;
    if (request.m != set.graph().m()) return kOtherM;
    if (set.projection().input_dimension == 0) {
        if (given != set.space().dimension()) return dimension_mismatch(set, given);
        return request.reduced_dimension == 0 ? Status{} : kNoProjection;
    }
    if (request.reduced_dimension != set.space().dimension()) return dimension_mismatch(set, given);
    return given == set.projection().input_dimension ? Status{} : input_dimension_mismatch(set, given);
}

Result<std::unique_ptr<VectorSet>> create_set(const Context& cx, const AddRequest& request) {
    const auto given = static_cast<std::uint32_t>(request.values.size());
    const auto reduced = static_cast<std::uint32_t>(request.reduced_dimension);
    KEEL_TRY(Projection projection, reduced == 0 ? Projection{} : Projection::create(cx, given, reduced));
    return std::make_unique<VectorSet>(hnsw::Space{reduced == 0 ? given : reduced, request.quantization},
                                       static_cast<std::uint32_t>(request.m), std::move(projection));
}

// Consumes the values of the request.
Result<hnsw::Placement> plan_placement(const Context& cx, const VectorSet& set, AddRequest& request) {
    KEEL_TRY(check_request_fits(set, request));
    KEEL_TRY(std::string point, encode_vector(cx, set, std::move(request.values)));
    hnsw::Placement placement = set.plan_put(request.name, std::move(point), request.width);
    if (!placement.node && set.count() == hnsw::kMaxNodes) return kSetIsFull;
    return placement;
}

class NeighborSearch final : public Precomputation {
  public:
    NeighborSearch(const hnsw::Graph& graph, hnsw::Placement planned) : placement(std::move(planned)), graph_(graph) {}

    [[nodiscard]] std::uint64_t estimated_ns() const override { return estimate_traversal_ns(graph_, placement.width); }
    Steps compute() override { return find_neighbors(graph_, placement); }

    hnsw::Placement placement;

  private:
    const hnsw::Graph& graph_;
};

// Guesses EF from the last arguments, so that a short VADD does not parse its vector twice.
bool may_search_long(const hnsw::Graph& graph, std::span<const Bytes> words) {
    constexpr std::size_t kOptionWords = 8;
    std::size_t width = kDefaultInsertionWidth;
    words = words.last(std::min(words.size(), kOptionWords));
    for (std::size_t i = 1; i < words.size(); ++i) {
        if (equal_nocase(words[i - 1], "EF"))
            width = std::min<std::size_t>(parse_unsigned(words[i]).value_or(width), hnsw::kMaxPlacementWidth);
    }
    return estimate_traversal_ns(graph, std::min<std::size_t>(width, graph.size())) >= kMinPrecomputedNs;
}

std::unique_ptr<Precomputation> plan_vadd(Context& cx, PrecomputationInputs& inputs) {
    const Entry* const entry = inputs.read(cx.next_key());
    if (entry == nullptr || entry->type() != Type::vector_set) return nullptr;
    const auto& set = extension::payload_of<VectorSet>(entry->value());
    if (!may_search_long(set.graph(), cx.args.words())) return nullptr;
    Result<AddRequest> request = read_add_request(cx.args);
    if (!request) return nullptr;
    Result<hnsw::Placement> placement = plan_placement(cx, set, *request);
    if (!placement || !set.needs_neighbors(*placement)) return nullptr;
    return std::make_unique<NeighborSearch>(set.graph(), *std::move(placement));
}

// Redis 8.8 crashes when it loads an AOF that has this option.
void replicate_without_cas(Context& cx, std::span<const std::size_t> positions) {
    if (positions.empty() || !cx.effects.heard()) return;
    std::vector<std::string> words;
    for (std::size_t i = 0; i < cx.args.words().size(); ++i) {
        if (!std::ranges::binary_search(positions, i)) words.emplace_back(cx.args.words()[i]);
    }
    cx.effects.replicate_as(cx.db().index(), std::move(words));
}

Status vadd(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(AddRequest request, read_add_request(cx.args));
    const auto searched = take_precomputed<NeighborSearch>(cx);
    KEEL_TRY(VectorSet * set, extension::write<VectorSet>(cx, key));
    std::unique_ptr<VectorSet> created;
    if (set == nullptr) {
        KEEL_TRY(created, create_set(cx, request));
        set = created.get();
    }
    const bool has_neighbors = searched && !created;
    KEEL_TRY(hnsw::Placement placement,
             has_neighbors ? std::move(searched->placement) : plan_placement(cx, *set, request));
    if (!has_neighbors && set->needs_neighbors(placement)) find_neighbors(set->graph(), placement).finish();

    set->put(request.name, placement, request.attributes);
    if (created) extension::create(cx, key, std::move(created));
    cx.changed(key.text, kAdded);
    replicate_without_cas(cx, request.cas_positions);
    cx.reply().boolean(!placement.node);
    yield_to_other_clients(cx);
    return {};
}

Status vrem(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(VectorSet* const set, extension::write<VectorSet>(cx, key));
    const Element* const element = set == nullptr ? nullptr : set->elements().find(cx.args.next<Bytes>());
    cx.reply().boolean(element != nullptr);
    if (element == nullptr) return {};
    set->remove(element->node);
    cx.changed(key.text, kRemoved);
    if (set->count() == 0) {
        cx.db().erase(key, cx.write(key));
        cx.effects.happened(cx.db().index(), key.text, kEmptied);
    }
    yield_to_other_clients(cx);
    return {};
}

Status vsetattr(Context& cx) {
    const Key key = cx.next_key();
    const auto name = cx.args.next<Bytes>();
    const auto attributes = cx.args.next<Bytes>();
    if (attributes.size() > Element::kMaxTextBytes) return kTextTooLong;
    KEEL_TRY(VectorSet* const set, extension::write<VectorSet>(cx, key));
    const Element* const element = set == nullptr ? nullptr : set->elements().find(name);
    cx.reply().boolean(element != nullptr);
    if (element == nullptr) return {};
    set->set_attributes(element->node, attributes);
    cx.changed(key.text, kAttributesSet);
    yield_to_other_clients(cx);
    return {};
}

constexpr CommandSpec kWriteRows[] = {
    {.name = "vadd",
     .run = vadd,
     .arity = at_least(5),
     .flags = Flag::write | Flag::denyoom,
     .keys = one_key(Use::change),
     .precompute = plan_vadd,
     .needs_release = Release::v0_2,
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(log(N))",
     .summary = "Adds an element to a vector set, or replaces its vector.",
     .syntax = "key [REDUCE dim:integer] (FP32 blob|VALUES num:integer value:double [value:double ...]) element [CAS] "
               "[NOQUANT|Q8|BIN] [EF effort:integer] [SETATTR attributes] [M numlinks:integer]"},
    {.name = "vrem",
     .run = vrem,
     .arity = exactly(3),
     .flags = Flag::write,
     .keys = one_key(Use::rw | Use::erase),
     .needs_release = Release::v0_2,
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(log(N))",
     .summary = "Removes an element from a vector set.",
     .syntax = "key element"},
    {.name = "vsetattr",
     .run = vsetattr,
     .arity = exactly(4),
     .flags = Flag::write | Flag::fast,
     .keys = one_key(Use::rw | Use::update),
     .needs_release = Release::v0_2,
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(log(N))",
     .summary = "Sets or removes the JSON attributes of an element of a vector set.",
     .syntax = "key element json"},
};

}  // namespace

void add_write_commands(Registry& registry) { registry.add(kWriteRows); }

}  // namespace keel::vector_set
