// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/cluster.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

namespace keel::cluster_tool {

namespace {

constexpr std::size_t kMinIdPrefix = 8;

std::string difference(const Member& observer, const Member& subject) {
    const client::NodeLine* const seen = observer.view.find(subject.id);
    if (seen == nullptr) return fmt::format("{} does not know {}", observer.name(), subject.name());
    if (seen->is_replica != subject.is_replica || seen->primary != subject.primary)
        return fmt::format("{} disagrees about the role of {}", observer.name(), subject.name());
    if (seen->slots != subject.slots)
        return fmt::format("{} disagrees about whether {} owns slots {}", observer.name(), subject.name(),
                           client::short_ranges_text(seen->slots ^ subject.slots));
    return "";
}

bool has_address(const client::NodeLine& node, const client::Address& address, const std::vector<std::string>& ips) {
    return node.address.port == address.port &&
           (node.hostname == address.host || std::find(ips.begin(), ips.end(), node.address.host) != ips.end());
}

}  // namespace

Peer& Cluster::peer_at(const client::Address& address) {
    return peers_.try_emplace(address.text(), connector_, address).first->second;
}

Result<client::View> Cluster::read_reference_view() {
    // A node that was reset knows only itself.
    const auto is_usable = [this](const Result<client::View>& view) {
        return view && !excluded_.contains(view->self().id) && (view->nodes.size() > 1 || members_.size() <= 1);
    };
    Result<client::View> from_seed = seed_->view();
    if (from_seed && seed_id_.empty()) seed_id_ = from_seed->self().id;
    if (is_usable(from_seed)) return from_seed;
    for (const Member& member : members_) {
        if (member.peer == nullptr || member.peer == seed_ || excluded_.contains(member.id)) continue;
        Result<client::View> view = member.peer->view();
        if (view && view->self().id == member.id) return view;
    }
    if (excluded_.contains(seed_id_)) return Error{"none of the remaining nodes is reachable"};
    return from_seed;
}

Member Cluster::load_member(const client::NodeLine& line) {
    Member member;
    static_cast<client::NodeLine&>(member) = line;
    if (line.id != seed_id_ && (line.address.host.empty() || line.address.port == 0)) {
        member.error = fmt::format("node {} is unreachable: its address is unknown", line.id);
        return member;
    }
    member.peer = line.id == seed_id_ ? seed_ : &peer_at(line.address);
    Result<client::View> view = member.peer->view();
    if (!view)
        member.error = view.error().text();
    else if (view->self().id != line.id)
        member.error = fmt::format("node {} is unreachable: another node has its address {}", line.id, member.name());
    else
        member.view = *std::move(view);
    return member;
}

Status Cluster::refresh() {
    KEEL_TRY(const client::View reference, read_reference_view());
    members_.clear();
    for (const client::NodeLine& line : reference.nodes) {
        if (!excluded_.contains(line.id)) members_.push_back(load_member(line));
    }
    std::sort(members_.begin(), members_.end(), [](const Member& a, const Member& b) {
        return std::tie(a.address.host, a.address.port, a.id) < std::tie(b.address.host, b.address.port, b.id);
    });
    return {};
}

const Member* Cluster::find(Bytes id) const {
    const auto found = std::find_if(members_.begin(), members_.end(), [id](const Member& one) { return one.id == id; });
    return found == members_.end() ? nullptr : &*found;
}

Result<const Member*> Cluster::reachable(Bytes id) const {
    const Member* const member = find(id);
    if (member == nullptr) return Error{fmt::format("node {} is not in the cluster", id)};
    if (!member->is_reachable()) return Error{member->error};
    return member;
}

Result<std::string> Cluster::identify(const std::string& name) const {
    const Result<client::Address> address = client::parse_address(name);
    if (!address && (name.size() < kMinIdPrefix || name.find_first_not_of("0123456789abcdef") != std::string::npos))
        return Error{fmt::format("'{}' names no node: expected HOST:PORT, or at least 8 characters of an ID", name)};
    // The name of a dead host may no longer resolve. It can still match an announced hostname.
    Result<std::vector<std::string>> resolved = std::vector<std::string>{};
    if (address) resolved = client::resolve(address->host);
    const std::vector<std::string> ips = resolved.value_or({});
    std::set<std::string> ids;
    if (address && *address == seed_->address()) ids.insert(seed_id_);
    for (const Member& member : members_) {
        for (const client::NodeLine& node : member.view.nodes) {
            if (address ? has_address(node, *address, ips) : node.id.starts_with(name)) ids.insert(node.id);
        }
    }
    if (ids.size() > 1) return Error{fmt::format("'{}' matches {} nodes: use the node ID", name, ids.size())};
    if (ids.empty() && !resolved) return resolved.error();
    return ids.empty() ? std::string{} : *ids.begin();
}

std::string Cluster::name_of(Bytes id) const {
    const Member* const member = find(id);
    return member != nullptr ? member->name() : std::string{id};
}

SlotMap Cluster::slot_map() const {
    SlotMap map;
    for (const Member& member : members_) {
        if (!member.is_replica) map[member.id] = member.slots;
    }
    return map;
}

client::Slots Cluster::unassigned_slots() const {
    client::Slots assigned;
    for (const Member& member : members_) assigned |= member.slots;
    return ~assigned;
}

std::string Cluster::disagreement() const {
    for (const Member& observer : members_) {
        for (const Member& subject : members_) {
            if (!observer.is_reachable() || !subject.is_reachable()) continue;
            if (std::string found = difference(observer, subject); !found.empty()) return found;
        }
    }
    return "";
}

Status Cluster::wait_until(Bytes what, const Pending& pending) {
    return wait_for(what, timeout_s_, [&]() -> Result<std::string> {
        KEEL_TRY(refresh());
        KEEL_TRY(std::string missing, pending());
        return missing.empty() ? disagreement() : std::move(missing);
    });
}

Status Cluster::wait_for_agreement() {
    return wait_until("the nodes to agree", [] { return std::string{}; });
}

}  // namespace keel::cluster_tool
