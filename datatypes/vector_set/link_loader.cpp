// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/link_loader.h"

#include <algorithm>
#include <array>

#include "datatypes/encodings/hash.h"
#include "datatypes/vector_set/vector_set.h"

namespace keel::vector_set {

namespace {
constexpr ErrorText kRepeatedNodeId{"two elements of a vector set have the same id"};
constexpr ErrorText kInvalidLink{"a vector set has an invalid link"};
constexpr ErrorText kOneWayLink{"a link of a vector set is not reciprocal"};
}  // namespace

std::size_t LinkLoader::KeyedHash::operator()(std::uint64_t number) const {
    return hash_bytes({reinterpret_cast<const char*>(&number), sizeof(number)});
}

std::uint32_t LinkLoader::ticket_for(std::uint64_t id) {
    if (id <= hnsw::kMaxNodes) return static_cast<std::uint32_t>(id);
    return tickets_.try_emplace(id, static_cast<std::uint32_t>(hnsw::kMaxNodes + 1 + tickets_.size())).first->second;
}

Status LinkLoader::set_id(std::uint64_t id) {
    if (other_nodes_.empty() && id == graph_.size()) {
        ++numbered_nodes_;
        return {};
    }
    if (id - 1 < numbered_nodes_ || !other_nodes_.emplace(ticket_for(id), graph_.size() - 1).second)
        return kRepeatedNodeId;
    return {};
}

void LinkLoader::set_links(unsigned layer, std::span<const std::uint64_t> ids) {
    const hnsw::NodeId node = graph_.size() - 1;
    targets_.clear();
    for (const std::uint64_t id : ids) {
        if (targets_.size() < graph_.max_links(layer))
            targets_.push_back(ticket_for(id));
        else
            excess_.push_back({node, ticket_for(id), layer});
    }
    graph_.set_links(node, layer, targets_);
}

// The balance checks reciprocity without a cache miss for each link.
Result<hnsw::NodeId> LinkLoader::resolve(hnsw::NodeId from, std::uint32_t ticket, unsigned layer) {
    hnsw::NodeId to = ticket - 1;
    if (to >= numbered_nodes_) {
        const auto found = other_nodes_.find(ticket);
        if (found == other_nodes_.end()) return kInvalidLink;
        to = found->second;
    }
    if (to == from || (layer > 0 && graph_.level(to) < layer)) return kInvalidLink;
    const std::array<std::uint64_t, 2> link{std::uint64_t{std::min(from, to)} << 32 | std::max(from, to), layer};
    const std::uint64_t hash = hash_bytes({reinterpret_cast<const char*>(link.data()), sizeof(link)});
    balance_ += from < to ? hash : 0 - hash;
    return to;
}

Status LinkLoader::resolve_links(hnsw::NodeId node, unsigned layer, std::vector<bool>& is_target) {
    targets_.clear();
    for (const std::uint32_t ticket : graph_.links(node, layer)) {
        KEEL_TRY(const hnsw::NodeId target, resolve(node, ticket, layer));
        if (is_target[target]) return kInvalidLink;
        is_target[target] = true;
        targets_.push_back(target);
    }
    for (const hnsw::NodeId target : targets_) is_target[target] = false;
    graph_.set_links(node, layer, targets_);
    return {};
}

Status LinkLoader::finish() {
    std::vector<bool> is_target(graph_.size());
    for (hnsw::NodeId node = 0; node < graph_.size(); ++node) {
        for (unsigned layer = 0; layer <= graph_.level(node); ++layer) KEEL_TRY(resolve_links(node, layer, is_target));
    }
    for (ExcessLink& link : excess_) {
        KEEL_TRY(link.to, resolve(link.from, link.to, link.layer));
        if (graph_.has_link(link.from, link.to, link.layer)) return kInvalidLink;
    }
    if (balance_ != 0) return kOneWayLink;
    replace_excess_links();
    return {};
}

void LinkLoader::replace_excess_links() {
    for (const ExcessLink& link : excess_) {
        const std::span<const hnsw::NodeId> links = graph_.links(link.to, link.layer);
        targets_.assign(links.begin(), links.end());
        std::erase(targets_, link.from);
        graph_.set_links(link.to, link.layer, targets_);
    }
    std::vector<bool> is_done(graph_.size());
    for (const ExcessLink& link : excess_) {
        if (is_done[link.to]) continue;
        is_done[link.to] = true;
        hnsw::Placement placement{{graph_.point(link.to), graph_.space().point_bytes()},
                                  graph_.level(link.to),
                                  kDefaultInsertionWidth,
                                  link.to};
        find_neighbors(graph_, placement).finish();
        attach(graph_, link.to, placement);
    }
}

}  // namespace keel::vector_set
