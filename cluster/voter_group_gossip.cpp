// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/voter_group_gossip.h"

#include <utility>

namespace keel::cluster {

namespace {

void record_voter_group(const NodeContext& cx, Node& node, AnnouncedGroup group) {
    if (std::exchange(node.voter_group, group) != group && is_voter_group_saved(node)) cx.host.save();
}

}  // namespace

void poll_own_voter_group(const NodeContext& cx) {
    Node& self = cx.nodes.self();
    const std::uint64_t digest = cx.host.data().voter_group;
    if (digest == self.voter_group.digest) return;
    record_voter_group(cx, self, {.digest = digest, .version = self.voter_group.version + 1});
    if (!self.is_replica) cx.bus.broadcast_pong(Audience::all);
}

void add_voter_groups(const Node& self, Message& heartbeat) {
    heartbeat.extensions.own_group_version = self.voter_group.version;
    if (self.primary != nullptr) heartbeat.extensions.primary_group = self.primary->voter_group;
}

void handle_voter_groups(const NodeContext& cx, Node& sender, const Message& message) {
    const Extensions& extensions = message.extensions;
    const std::uint64_t version = message.sends_extensions ? extensions.own_group_version : sender.voter_group.version;
    record_voter_group(cx, sender, {.digest = message.voter_group, .version = version});
    if (extensions.primary_group.version == 0) return;
    Node* const primary = cx.nodes.find(message.primary);
    if (primary != nullptr && extensions.primary_group.version > primary->voter_group.version)
        record_voter_group(cx, *primary, extensions.primary_group);
}

}  // namespace keel::cluster
