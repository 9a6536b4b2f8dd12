// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/hot_keys.h"

#include <algorithm>
#include <cmath>

#include "tools/cluster_tool/waiting.h"

namespace keel::cluster_tool {

namespace {

constexpr std::size_t kMaxInspectedKeys = 100;

std::optional<HotKey> largest_key(Peer& peer, const std::vector<ReplyValue>& names) {
    HotKey largest;
    double largest_bytes = 0;
    double total_bytes = 0;
    for (const ReplyValue& name : names) {
        const Result<ReplyValue> usage = peer.call({"MEMORY", "USAGE", name.text});
        if (!usage) return std::nullopt;
        const auto bytes = static_cast<double>(usage->integer);
        total_bytes += bytes;
        if (bytes <= largest_bytes) continue;
        largest_bytes = bytes;
        largest.name = name.text;
    }
    largest.fraction = largest_bytes / std::max(total_bytes, 1.0);
    return largest;
}

std::optional<HotKey> heaviest_key(Peer& peer, unsigned slot, Metric metric, double seconds) {
    if (is_rate(metric) && start_tracking(peer, metric, seconds, slot)) {
        static_cast<void>(sleep_for(seconds));  // an interruption only shortens the sample
        const std::vector<HotKey> keys = finish_tracking(peer, metric);
        return keys.empty() ? std::nullopt : std::optional{keys.front()};
    }
    const Result<ReplyValue> names =
        peer.call({"CLUSTER", "GETKEYSINSLOT", std::to_string(slot), std::to_string(kMaxInspectedKeys + 1)});
    if (!names || names->elements.size() > kMaxInspectedKeys) return std::nullopt;
    if (metric == Metric::memory) return largest_key(peer, names->elements);
    if (!is_rate(metric) || names->elements.size() != 1) return std::nullopt;
    return HotKey{.name = names->elements[0].text, .fraction = 1};
}

}  // namespace

Status start_tracking(Peer& peer, Metric metric, double seconds, std::optional<unsigned> slot) {
    constexpr int kMarginSeconds = 10;
    client::Command command{"HOTKEYS", "START", "METRICS", "1", metric == Metric::cpu ? "CPU" : "NET"};
    command.insert(command.end(), {"DURATION", std::to_string(std::lround(seconds) + kMarginSeconds)});
    if (slot) command.insert(command.end(), {"SLOTS", "1", std::to_string(*slot)});
    KEEL_TRY(peer.call(command));
    return {};
}

std::vector<HotKey> finish_tracking(Peer& peer, Metric metric) {
    if (!peer.call({"HOTKEYS", "STOP"})) return {};
    const Result<ReplyValue> reply = peer.call({"HOTKEYS", "GET"});
    if (!reply || reply->elements.empty()) return {};
    const ReplyValue& session = reply->elements[0];
    const auto number = [&session](Bytes name) { return static_cast<double>(client::field(session, name).integer); };
    const bool by_cpu = metric == Metric::cpu;
    double total = number(by_cpu ? "all-commands-selected-slots-us" : "net-bytes-all-commands-selected-slots");
    if (total == 0) total = number(by_cpu ? "all-commands-all-slots-us" : "net-bytes-all-commands-all-slots");
    const double seconds = std::max(number("collection-duration-ms"), 1.0) / 1000;
    const std::vector<ReplyValue>& pairs = client::field(session, by_cpu ? "by-cpu-time-us" : "by-net-bytes").elements;
    std::vector<HotKey> keys;
    for (std::size_t i = 0; i + 1 < pairs.size(); i += 2) {
        const auto load = static_cast<double>(pairs[i + 1].integer);
        keys.push_back({pairs[i].text, std::min(load / std::max(total, 1.0), 1.0), load / seconds});
    }
    return keys;
}

std::optional<HotKey> dominant_key(Peer& peer, unsigned slot, Metric metric, double seconds) {
    std::optional<HotKey> key = heaviest_key(peer, slot, metric, seconds);
    if (key && key->fraction < 0.5) key.reset();
    return key;
}

}  // namespace keel::cluster_tool
