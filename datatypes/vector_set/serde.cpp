// SPDX-License-Identifier: BSD-3-Clause
//
// The RDB format of a vector set: see docs/reference/file-formats.md.
//
// Nodes are written in version 0. Version 1 adds the longest link of each layer, for which saving would have to read the
// vectors of all neighbors. Redis computes it when it is absent.
#include <bit>
#include <vector>

#include "datatypes/vector_set/link_loader.h"
#include "datatypes/vector_set/vector_set.h"

namespace keel::vector_set {

namespace {

constexpr std::uint64_t kHasProjection = 1;
constexpr std::uint64_t kHasAttributes = 2;
constexpr unsigned kNodeVersionShift = 24;
constexpr std::size_t kFixedNodeNumbers = 3;  // id, level and scale

constexpr ErrorText kInvalidHeader{"a vector set has an invalid dimension, quantization, M or flag"};
constexpr ErrorText kInvalidMatrix{"the projection of a vector set has the wrong size"};
constexpr ErrorText kInvalidElement{"an element of a vector set is malformed"};

// Returns how many numbers it has written.
std::size_t save_node(ModuleSaver& out, const hnsw::Graph& graph, hnsw::NodeId node) {
    const unsigned level = graph.level(node);
    std::size_t numbers = kFixedNodeNumbers;
    for (unsigned layer = 0; layer <= level; ++layer) numbers += 2 + graph.links(node, layer).size();
    out.string(graph.space().code_of(graph.point(node)));
    out.number(numbers);
    out.number(node + 1);
    out.number(level);
    for (unsigned layer = 0; layer <= level; ++layer) {
        out.number(graph.links(node, layer).size());
        out.number(graph.max_links(layer));
        for (const hnsw::NodeId target : graph.links(node, layer)) out.number(target + 1);
    }
    out.number(std::bit_cast<std::uint64_t>(hnsw::Space::scale_of(graph.point(node))));
    return numbers;
}

Result<Projection> load_projection(ModuleLoader& in, std::uint64_t dimension) {
    KEEL_TRY(const std::uint64_t input_dimension, in.number());
    KEEL_TRY(const Bytes matrix, in.string());
    if (input_dimension == 0 || input_dimension > hnsw::kMaxDimension ||
        matrix.size() != input_dimension * dimension * sizeof(float))
        return kInvalidMatrix;
    KEEL_TRY(ZeroedBuffer copy, ZeroedBuffer::copy_of(matrix));
    return Projection{static_cast<std::uint32_t>(input_dimension), std::move(copy)};
}

class ElementLoader {
  public:
    ElementLoader(ModuleLoader& in, hnsw::Graph& graph, Elements& elements)
        : in_(in), graph_(graph), elements_(elements), links_(graph) {}

    Status load(std::uint64_t count, bool has_attributes) {
        while (graph_.size() < count) {
            KEEL_TRY(load_name(has_attributes));
            KEEL_TRY(read_node());
            KEEL_TRY(add_node());
        }
        return links_.finish();
    }

  private:
    Status load_name(bool has_attributes) {
        KEEL_TRY(name_, in_.string());
        KEEL_TRY(const Bytes attributes, has_attributes ? in_.string() : Result<Bytes>{Bytes{}});
        if (std::max(name_.size(), attributes.size()) > Element::kMaxTextBytes) return kInvalidElement;
        return elements_.add(name_, attributes) ? Status{} : kTwice;
    }

    Status read_node() {
        KEEL_TRY(const Bytes code, in_.string());
        if (code.size() != graph_.space().code_bytes()) return kInvalidElement;
        point_.assign(sizeof(hnsw::Scale), '\0').append(code);
        KEEL_TRY(const std::uint64_t count, in_.count(2));
        if (count < kFixedNodeNumbers) return kInvalidElement;
        for (numbers_.clear(); numbers_.size() < count;) {
            KEEL_TRY(const std::uint64_t number, in_.number());
            numbers_.push_back(number);
        }
        store(point_.data(), numbers_.back());
        return {};
    }

    Status add_node() {
        const std::uint64_t version = numbers_[1] >> kNodeVersionShift;
        const auto level = static_cast<unsigned>(numbers_[1] % (1U << kNodeVersionShift));
        if (version > 1 || level > hnsw::kMaxLevel) return kInvalidElement;
        graph_.add(point_.data(), level);
        const std::size_t fixed_per_layer = 2 + version;
        auto rest = std::span{numbers_}.subspan(2, numbers_.size() - kFixedNodeNumbers);
        for (unsigned layer = 0; layer <= level; ++layer) {
            if (rest.size() < fixed_per_layer || rest[0] > rest.size() - fixed_per_layer) return kInvalidElement;
            links_.set_links(layer, rest.subspan(2, rest[0]));
            rest = rest.subspan(fixed_per_layer + rest[0]);
        }
        return rest.empty() ? links_.set_id(numbers_[0]) : kInvalidElement;
    }

    ModuleLoader& in_;
    hnsw::Graph& graph_;
    Elements& elements_;
    LinkLoader links_;
    std::string name_;
    std::string point_;
    std::vector<std::uint64_t> numbers_;
};

}  // namespace

Steps VectorSet::save(Saver& saver) const {
    constexpr std::size_t kNumberCost = 32;
    const bool has_attributes = elements_.count_with_attributes() > 0;
    ModuleSaver out{saver, kModuleNames[0], 0};
    out.number(space().dimension());
    out.number(count());
    out.number(graph_.m() << 8 | static_cast<unsigned>(space().quantization()));
    out.number((projection_.input_dimension != 0 ? kHasProjection : 0) | (has_attributes ? kHasAttributes : 0));
    if (projection_.input_dimension != 0) {
        out.number(projection_.input_dimension);
        KEEL_AWAIT(out.string_in_steps(projection_.matrix.bytes()));
    }
    StepMeter meter;
    for (hnsw::NodeId node = 0; node < count(); ++node) {
        const Element& element = elements_[node];
        out.string(element.name());
        if (has_attributes) out.string(element.attributes());
        const std::size_t numbers = save_node(out, graph_, node);
        if (meter.add(element.size() + space().code_bytes() + kNumberCost * numbers)) co_await kEndOfStep;
    }
    out.end();
}

// Vectors are not checked for finite values, because Redis accepts and saves infinite ones.
Result<std::unique_ptr<VectorSet>> VectorSet::load(ModuleLoader& in) {
    constexpr std::uint64_t kMinElementBytes = 16;
    if (in.version() != 0) return in.unsupported_version();
    KEEL_TRY(const std::uint64_t dimension, in.number());
    KEEL_TRY(const std::uint64_t count, in.count(kMinElementBytes));
    KEEL_TRY(const std::uint64_t options, in.number());
    KEEL_TRY(const std::uint64_t flags, in.number());
    const auto quantization = static_cast<hnsw::Quantization>(options % 256);
    const std::uint64_t m = options >> 8;
    if (dimension == 0 || dimension > hnsw::kMaxDimension || count > hnsw::kMaxNodes ||
        quantization > hnsw::Quantization::binary || m < kMinM || m > kMaxM ||
        flags > (kHasProjection | kHasAttributes))
        return kInvalidHeader;
    KEEL_TRY(Projection projection, (flags & kHasProjection) != 0 ? load_projection(in, dimension) : Projection{});
    if (count == 0) {
        KEEL_TRY(in.end());  // a file continues with the next key
        return kEmptyValue;
    }
    auto set = std::make_unique<VectorSet>(hnsw::Space{static_cast<std::uint32_t>(dimension), quantization},
                                           static_cast<std::uint32_t>(m), std::move(projection));
    KEEL_TRY(ElementLoader(in, set->graph_, set->elements_).load(count, (flags & kHasAttributes) != 0));
    set->insertions_ = count;
    return set;
}

}  // namespace keel::vector_set
