// SPDX-License-Identifier: BSD-3-Clause
//
// Spreads each node's setting profile (protocol/base/setting_profile.h) over the bus. The text is opaque here.
//
// A heartbeat's header has the digest of the receiver's profile as the sender knows it. The profile itself is sent only
// while that digest is outdated, so a stable cluster has no extra traffic, and a lost or reordered update is repeated.
// Servers without profiles leave the digest 0.
#pragma once

#include "cluster/message.h"
#include "cluster/node.h"
#include "protocol/base/setting_profile.h"

namespace keel::cluster {

inline void set_profile(Node& node, Bytes text) {
    node.profile = text;
    node.profile_digest = profile::digest(text);
}

[[nodiscard]] inline bool lacks_profile(const Node& node, const Node& self) {
    return !self.profile.empty() && node.echoed_digest != 0 && node.echoed_digest != self.profile_digest;
}

// Whether to send a PING ahead of time. A node that has forgotten this one never echoes the profile.
[[nodiscard]] inline bool is_profile_due(const Node& node, const Node& self, std::int64_t now_us) {
    constexpr std::int64_t kRetryUs = 500'000;
    return lacks_profile(node, self) && node.ping_sent_us == 0 && now_us - node.last_ping_us >= kRetryUs;
}

// `to` is null if the receiver is unknown.
inline void add_profile(const Node& self, const Node* to, Message& heartbeat) {
    heartbeat.echoed_digest = to != nullptr ? to->profile_digest : Node::kUnknownProfile;
    if (to != nullptr && lacks_profile(*to, self)) heartbeat.extensions.profile = self.profile;
}

inline void handle_profile(Node& sender, const Message& message) {
    if (message.kind != Kind::ping && message.kind != Kind::pong && message.kind != Kind::meet) return;
    sender.echoed_digest = message.echoed_digest;
    if (message.echoed_digest == 0)
        set_profile(sender, "");  // it may have been downgraded
    else if (!message.extensions.profile.empty())
        set_profile(sender, message.extensions.profile);
}

}  // namespace keel::cluster
