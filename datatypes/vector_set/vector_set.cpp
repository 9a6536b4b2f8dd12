// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/vector_set.h"

#include <atomic>
#include <utility>

#include "datatypes/encodings/hash.h"
#include "datatypes/encodings/relocate.h"
#include "datatypes/extension/extension.h"

namespace keel::vector_set {

namespace {
std::atomic<std::uint64_t> g_created_sets{0};  // the tier loads sets on its own thread
}  // namespace

VectorSet::VectorSet(const hnsw::Space& space, std::uint32_t m, Projection projection)
    : graph_(space, m), projection_(std::move(projection)), serial_number_(g_created_sets++) {}

VectorSet::VectorSet(const VectorSet& other) : VectorSet(other.space(), other.graph_.m(), other.projection_) {
    copy_elements(other).finish();
}

Steps VectorSet::clone_in_steps(const ValueRef& value, OwnedValue& copy) {
    const auto& from = extension::payload_of<VectorSet>(value);
    auto* const to = new VectorSet(from.space(), from.graph_.m(), from.projection_);
    copy.adopt(extension::value_of(kType, to));
    return to->copy_elements(from);
}

Steps VectorSet::copy_elements(const VectorSet& from) {
    constexpr std::size_t kIndexingCost = 1024;
    StepMeter meter;
    for (hnsw::NodeId node = 0; node < from.count(); ++node) {
        graph_.add(from.graph_.point(node), from.graph_.level(node));
        for (unsigned layer = 0; layer <= graph_.level(node); ++layer)
            graph_.set_links(node, layer, from.graph_.links(node, layer));
        const Element& element = from.elements_[node];
        elements_.add(element.name(), element.attributes());
        if (meter.add(kIndexingCost + space().point_bytes() + element.size())) co_await kEndOfStep;
    }
    insertions_ = count();
}

hnsw::Placement VectorSet::plan_put(Bytes name, std::string point, std::size_t width) const {
    if (const Element* const element = elements_.find(name))
        return {std::move(point), graph_.level(element->node), width, element->node};
    return {std::move(point), graph_.level_for(hash_bytes(name)), width};
}

bool VectorSet::needs_neighbors(const hnsw::Placement& placement) const {
    return !placement.node || space().code_of(graph_.point(*placement.node)) != space().code_of(placement.point.data());
}

void VectorSet::put(Bytes name, const hnsw::Placement& placement, std::optional<Bytes> attributes) {
    ++insertions_;
    if (!placement.node) {
        const bool is_new = elements_.add(name, attributes.value_or(Bytes{}));
        KEEL_CHECK(is_new);
        return attach(graph_, graph_.add(placement.point.data(), placement.level), placement);
    }
    const hnsw::NodeId node = *placement.node;
    if (needs_neighbors(placement)) detach(graph_, node);
    graph_.set_point(node, placement.point.data());
    attach(graph_, node, placement);
    if (attributes) set_attributes(node, *attributes);
}

void VectorSet::remove(hnsw::NodeId node) {
    if (node == graph_.entry()) graph_.replace_entry();
    detach(graph_, node);
    graph_.remove(node);
    elements_.remove(node);
}

std::size_t VectorSet::memory() const {
    return allocation_size(sizeof(VectorSet)) + graph_.memory() + elements_.memory() + projection_.matrix.memory();
}

// The digests of the elements are added, because ids differ between servers.
Steps VectorSet::hash_content(HashChain& chain) const {
    chain.add(std::uint64_t{space().dimension()})
        .add(static_cast<std::uint64_t>(space().quantization()))
        .add(std::uint64_t{graph_.m()});
    KEEL_AWAIT(digest_long_string(projection_.matrix.bytes(), chain));
    StepMeter meter;
    std::uint64_t sum = 0;
    for (hnsw::NodeId node = 0; node < count(); ++node) {
        const Element& element = elements_[node];
        const Bytes point{graph_.point(node), space().point_bytes()};
        sum += HashChain{chain}.add(element.name()).add(element.attributes()).add(point).value();
        if (meter.add(point.size() + element.size())) co_await kEndOfStep;
    }
    chain.add(sum);
}

std::uint64_t VectorSet::compact(std::uint64_t cursor) {
    if (cursor == 0) {
        graph_.relocate_rows();
        elements_.relocate_rows();
        projection_.matrix.relocate();
    }
    return compact_some(cursor, count(), [this](std::size_t node) {
        graph_.relocate_node(static_cast<hnsw::NodeId>(node));
        elements_.relocate_element(static_cast<hnsw::NodeId>(node));
    });
}

}  // namespace keel::vector_set
