// SPDX-License-Identifier: BSD-3-Clause
//
// INFO settings: this node's profile, and how its peers differ from it.
#include <algorithm>

#include "server/info/sections.h"
#include "server/server.h"

namespace keel::info {

void compared_settings(const Server& server, MetricSink& out) {
    constexpr std::size_t kMaxLines = 32;
    SettingsComparison& comparison = server.settings_comparison;
    out.field("settings_profile", comparison.refresh());
    out.field("settings_prevent_promotion", server.settings_exchange.may_be_promoted() ? 0 : 1);
    std::map<std::string, std::size_t> counts;
    std::vector<std::string> lines;
    std::size_t total = 0;
    for (const auto& [relation, peers] : comparison.peers_by_relation()) {
        for (const auto& [address, peer] : peers) {
            for (const profile::Difference& one : peer.differences) {
                ++counts[one.setting];
                if (++total > kMaxLines) continue;
                lines.push_back(
                    fmt::format("peer={},relation={},setting={},member={:.100},local={:.200},remote={:.200}", address,
                                relation, one.setting, one.member, one.to.text, one.from.text));
            }
        }
    }
    out.field("settings_mismatches", total);
    for (const auto& [name, reader] : comparison.registered())
        out.sample("keel_settings_mismatches", {{"setting", name}}, counts[name]);
    for (std::size_t i = 0; i < lines.size(); ++i) out.line(fmt::format("settings_mismatch{}", i), "{}", lines[i]);
}

}  // namespace keel::info
