// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/load.h"

#include <fmt/core.h>

#include <algorithm>

#include "tools/cluster_tool/report.h"

namespace keel::cluster_tool {

namespace {

struct SlotCounters {
    double keys = 0;
    double bytes = 0;
    double cpu_us = 0;
    double network_bytes = 0;
};

// One node's counters at one time.
struct Reading {
    double info_time_s = 0;
    double slots_time_s = 0;
    client::InfoFields info{""};
    double disk_tier_bytes = 0;
    std::map<unsigned, SlotCounters> slots;
    bool has_bytes = true;
    bool has_cpu = true;
    bool has_network = true;
};

using Readings = std::map<std::string, Reading>;

Status read_slot_stats(Peer& peer, client::SlotRange range, Reading& reading) {
    KEEL_TRY(const ReplyValue reply, peer.call({"CLUSTER", "SLOT-STATS", "SLOTSRANGE", std::to_string(range.first),
                                                std::to_string(range.last)}));
    for (const ReplyValue& entry : reply.elements) {
        if (entry.elements.size() != 2 || entry.elements[0].integer < 0 || entry.elements[0].integer >= client::kSlots)
            return Error{fmt::format("node {} sent invalid CLUSTER SLOT-STATS", peer.name())};
        const auto counter = [&entry](Bytes name, bool& is_present) {
            const ReplyValue& value = client::field(entry.elements[1], name);
            is_present = value.kind == ReplyValue::Kind::integer;
            return static_cast<double>(std::max<std::int64_t>(value.integer, 0));
        };
        bool has_keys = false;
        reading.slots[static_cast<unsigned>(entry.elements[0].integer)] = {
            .keys = counter("key-count", has_keys),
            .bytes = counter("memory-bytes", reading.has_bytes),
            .cpu_us = counter("cpu-usec", reading.has_cpu),
            .network_bytes =
                counter("network-bytes-in", reading.has_network) + counter("network-bytes-out", reading.has_network)};
    }
    return {};
}

// Estimating the sizes of all slots in one command would stall the node's clients.
void read_all_slot_stats(const Member& member, Reading& reading, std::vector<std::string>& errors) {
    constexpr unsigned kSlotsPerCall = 512;
    if (const Result<client::InfoFields> tier = member.peer->info("tier"))
        reading.disk_tier_bytes = tier->number("tier_disk_bytes");
    reading.slots_time_s = now_s();
    unsigned next = 0;
    for (const unsigned slot : client::slots_in(member.slots)) {
        if (slot < next) continue;
        next = std::min(slot + kSlotsPerCall, client::kSlots);
        if (const Status read = read_slot_stats(*member.peer, {slot, next - 1}, reading); !read) {
            errors.emplace_back(read.error().text());
            reading.has_cpu = reading.has_network = false;
            return;
        }
    }
}

// The slots are read outside the period between the two INFOs, so that reading them does not count as load.
Readings read_members(const Cluster& cluster, bool begins_sample, std::vector<std::string>& errors) {
    Readings readings;
    for (const Member& member : cluster.members()) {
        if (!member.is_reachable()) continue;
        Reading reading;
        if (begins_sample) read_all_slot_stats(member, reading, errors);
        Result<client::InfoFields> info = member.peer->info();
        if (!info) {
            errors.emplace_back(info.error().text());
            continue;
        }
        reading.info = *std::move(info);
        reading.info_time_s = now_s();
        if (!begins_sample) read_all_slot_stats(member, reading, errors);
        readings[member.id] = std::move(reading);
    }
    return readings;
}

// A counter that was reset meanwhile gives 0.
double per_second(double first, double last, double seconds) {
    return seconds > 0 ? std::max(last - first, 0.0) / seconds : 0;
}

NodeLoad node_load(const Reading& first, const Reading& last) {
    const auto rate = [&](Bytes name) {
        return per_second(first.info.number(name), last.info.number(name), last.info_time_s - first.info_time_s);
    };
    return {.keys = count_keys(last.info),
            .used_memory = last.info.number("used_memory"),
            .cpu_percent = 100 * (rate("used_cpu_user_main_thread") + rate("used_cpu_sys_main_thread")),
            .requests_per_s = rate("total_commands_processed")};
}

void add_slot_loads(const Reading& first, const Reading& last, bool has_bytes, std::vector<SlotLoad>& slots) {
    const double seconds = last.slots_time_s - first.slots_time_s;
    const double key_bytes = std::max(
        (last.info.number("used_memory_dataset") + last.disk_tier_bytes) / std::max(count_keys(last.info), 1.0), 1.0);
    for (const auto& [slot, now] : last.slots) {
        const auto earlier = first.slots.find(slot);
        const SlotCounters& then = earlier == first.slots.end() ? now : earlier->second;
        slots[slot] = {.keys = now.keys,
                       .bytes = has_bytes ? now.bytes : now.keys * key_bytes,
                       .cpu_us_per_s = per_second(then.cpu_us, now.cpu_us, seconds),
                       .network_bytes_per_s = per_second(then.network_bytes, now.network_bytes, seconds)};
    }
}

}  // namespace

double SlotLoad::of(Metric metric) const {
    switch (metric) {
        case Metric::keys: return keys;
        case Metric::memory: return bytes;
        case Metric::cpu: return cpu_us_per_s;
        case Metric::network: return network_bytes_per_s;
        case Metric::slots: break;
    }
    return 1;
}

double Load::sum(Metric metric, const client::Slots& selection) const {
    double total = 0;
    for (const unsigned slot : client::slots_in(selection)) total += slots[slot].of(metric);
    return total;
}

Result<Load> measure_load(const Cluster& cluster, double seconds) {
    Load load;
    const Readings first = read_members(cluster, true, load.errors);
    KEEL_TRY(sleep_for(seconds));
    std::vector<std::string> later_errors;
    const Readings last = seconds > 0 ? read_members(cluster, false, later_errors) : first;
    if (load.errors.empty()) load.errors = later_errors;
    load.has_bytes = std::all_of(last.begin(), last.end(), [](const auto& one) { return one.second.has_bytes; });
    for (const auto& [id, reading] : last) {
        const Reading& earlier = first.contains(id) ? first.at(id) : reading;
        load.nodes[id] = node_load(earlier, reading);
        add_slot_loads(earlier, reading, load.has_bytes, load.slots);
        load.has_cpu = load.has_cpu && earlier.has_cpu && reading.has_cpu;
        load.has_network = load.has_network && earlier.has_network && reading.has_network;
    }
    return load;
}

std::string load_text(Metric metric, double value) {
    if (metric == Metric::memory) return bytes_text(value);
    if (metric == Metric::network) return bytes_text(value) + "/s";
    if (metric == Metric::cpu) return fmt::format("{:.2f} ms/s", value / 1000);
    return fmt::format("{:.0f}", value);
}

}  // namespace keel::cluster_tool
