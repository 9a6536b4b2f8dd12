// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/shard_settings.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "cluster/profile_gossip.h"
#include "datatypes/search/shared_definitions.h"
#include "protocol/base/log.h"
#include "protocol/base/words.h"
#include "replication/node.h"
#include "server/cluster/dependencies.h"
#include "server/core/settings_comparison.h"
#include "server/replication/replicator.h"

namespace keel {

// `online-replica` matters only for migrations. It is not registered, so it is never reported as a mismatch.
void ShardSettings::publish_profile() {
    const bool has_replica = std::ranges::any_of(deps_.replicator.node().replicas().all(), [](const auto& replica) {
        return replica->is_online() && !replica->is_only_snapshot;
    });
    std::string state = profile::encode({{"online-replica", profile::yes_or_no(has_replica)}});
    // It must be the last setting (server/search/definition_sync.cpp).
    const std::uint64_t digest = search::SharedDefinitions::of(deps_.keyspace)->table().digest();
    if (digest != 0 && !rules_.nodes().self().is_replica) {
        const profile::Setting setting{profile::Kind::allowed, {std::to_string(digest)}};
        state += ";" + profile::encode({{std::string{search::kDigestSetting}, setting}});
    }
    cluster::set_profile(rules_.handover().context().nodes.self(), deps_.settings_comparison.refresh() + ";" + state);
}

void ShardSettings::tick(std::int64_t now_us) {
    if (now_us < next_poll_us_) return;
    next_poll_us_ = now_us + SettingsComparison::kPollUs;
    publish_profile();
    SettingsComparison::Texts texts;
    for (const auto& [id, node] : rules_.nodes().all()) {
        if (rules_.nodes().self().is_replica) break;
        if (node->is_self || node->is_replica || node->is_fail || node->profile.empty()) continue;
        texts[fmt::format("{}:{}", node->at.ip, node->at.port != 0 ? node->at.port : node->at.tls_port)] =
            node->profile;
    }
    deps_.settings_comparison.set_peers("shard", texts);
}

// A value that only the target has is refused too: a backing store would save the imported keys over its rows.
Status ShardSettings::check(Bytes source_id, Bytes target_id) {
    const cluster::Node* const source = rules_.nodes().find(source_id);
    const cluster::Node* const target = rules_.nodes().find(target_id);
    if (source == nullptr || target == nullptr) return {};
    publish_profile();
    if (target->profile.empty())
        warn(
            fmt::format("Migrating slots to node {}, which reports no settings. Check that it has the persistence, "
                        "replicas, voters and backing stores that the keys need",
                        target->text()));
    constexpr std::size_t kMaxListed = 8;
    std::vector<std::string> losses;
    for (const profile::Difference& difference : compare_profile_texts(source->profile, target->profile)) {
        if (difference.is_essential) return mismatch_error(difference, "the source", "the target");
        if (difference.lowers_protection() && losses.size() < kMaxListed)
            losses.push_back(difference.describe("the source", "the target"));
    }
    if (!losses.empty())
        warn(
            fmt::format("Migrating slots from node {} to node {} lowers the protection of their keys: {}. Correct the "
                        "target, or move the slots back",
                        source->text(), target->text(), joined(losses, "; ")));
    return {};
}

// A key-by-key migration is checked for each slot.
void ShardSettings::warn(std::string text) {
    constexpr std::int64_t kRepeatUs = 60'000'000;
    const std::int64_t now_us = deps_.clock.steady_us();
    if (text == last_warning_ && now_us - last_warning_us_ < kRepeatUs) return;
    log_warning("{}", text);
    last_warning_ = std::move(text);
    last_warning_us_ = now_us;
}

}  // namespace keel
