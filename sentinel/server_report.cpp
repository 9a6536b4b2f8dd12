// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/server_report.h"

#include <algorithm>
#include <limits>

#include "protocol/base/host.h"
#include "protocol/base/number.h"
#include "replication/history.h"

namespace keel::sentinel {

namespace {

constexpr std::size_t kMaxReplicas = 1000;

bool is_replica_line(Bytes name) {
    name.remove_prefix(std::min<std::size_t>(name.size(), 5));
    return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) { return c >= '0' && c <= '9'; });
}

// During FAILOVER, Valkey reports its own pause instead, which lasts until the largest possible time.
std::int64_t client_pause_ms(Bytes text) {
    const std::int64_t ms = parse_integer(text).value_or(0);
    return ms > std::numeric_limits<std::int64_t>::max() / 2 ? 0 : ms;
}

std::int32_t port_of(Bytes text) {
    const std::int64_t port = parse_integer(text).value_or(0);
    return port > 0 && port <= 65535 ? static_cast<std::int32_t>(port) : 0;
}

// ip=10.0.0.1,port=6379,state=online,offset=5,lag=0
repl::Address replica_in(Bytes text) {
    repl::Address out;
    while (!text.empty()) {
        Bytes value = repl::take_word(text, ',');
        const Bytes name = repl::take_word(value, '=');
        if (name == "ip" && is_host(without_brackets(value))) out.host = without_brackets(value);
        if (name == "port") out.port = port_of(value);
    }
    return out;
}

void read_link_field(ServerReport& out, Bytes name, Bytes value) {
    const std::int64_t number = parse_integer(value).value_or(0);
    constexpr std::int64_t kMaxNumber = 1 << 30;
    if (name == "role") out.is_primary = value == "master";
    if (name == "master_host" && is_host(value)) out.primary.host = value;
    if (name == "master_port") out.primary.port = port_of(value);
    if (name == "master_link_status") out.link_up = value == "up";
    if (name == "master_link_down_since_seconds") out.link_down_s = std::clamp<std::int64_t>(number, -1, kMaxNumber);
    if (name == "slave_priority")
        out.priority = static_cast<std::int32_t>(std::clamp<std::int64_t>(number, 0, kMaxNumber));
    if (name == "replica_announced") out.announced = value != "0";
    if (name.starts_with("slave") && is_replica_line(name) && out.replicas.size() < kMaxReplicas) {
        const repl::Address replica = replica_in(value);
        if (!replica.host.empty() && replica.port != 0) out.replicas.push_back(replica);
    }
}

void read_history_field(ServerReport& out, Bytes name, Bytes value) {
    const auto number = static_cast<std::uint64_t>(std::max<std::int64_t>(parse_integer(value).value_or(0), 0));
    if (name == "slave_repl_offset" || (name == "master_repl_offset" && out.is_primary)) out.offset = number;
    if (name == "second_repl_offset" && number > 0) out.replid2_offset = number - 1;
    if (name == "master_replid") out.replid = value;
    if (name == "master_replid2") out.replid2 = value;
    if (name == "master_history_began_empty") out.began_empty = value == "1";
    while (name == "master_replids" && !value.empty()) out.replids.emplace_back(repl::take_word(value, ','));
}

}  // namespace

bool is_host(Bytes text) {
    constexpr std::size_t kLongest = 255;
    return !text.empty() && text.size() <= kLongest && std::all_of(text.begin(), text.end(), [](char c) {
        const bool is_letter = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        return is_letter || Bytes{".-_:%"}.find(c) != Bytes::npos;
    });
}

ServerReport ServerReport::read(Bytes info) {
    ServerReport out;
    bool has_aof = false;
    bool loaded_no_keys = false;
    while (!info.empty()) {
        Bytes value = repl::take_word(info, '\n');
        if (value.ends_with('\r')) value.remove_suffix(1);
        const Bytes name = repl::take_word(value, ':');
        read_link_field(out, name, value);
        read_history_field(out, name, value);
        if (name == "run_id") out.run_id = value;
        if (name == "loading") out.is_loading = value == "1";
        if (name == "master_failover_state") out.is_failing_over = value != "no-failover";
        if (name == "paused_timeout_milliseconds") out.pause_left_ms = client_pause_ms(value);
        if (name == "aof_enabled") has_aof = value == "1";
        if (name == "rdb_last_load_keys_loaded") loaded_no_keys = value == "0";
        if (name.starts_with("db") && value.starts_with("keys=") && !value.starts_with("keys=0")) out.has_keys = true;
        if (name == "consistency_state") out.has_voters = value != "forming";
        if (name == "consistency_state") out.has_majority = value == "ready" || value == "degraded";
        if (name == "consistency_epoch") out.voter_epoch = parse_integer(value).value_or(0);
        if (name.starts_with("consistency_voter") && value.find(",self=1") != Bytes::npos) out.is_voter = true;
    }
    if (!out.is_primary || out.is_loading) out.has_majority = false;
    if (out.replids.empty()) out.replids = {out.replid, out.replid2};
    // Redis does not count the keys that it loads from the commands of an AOF.
    if (!out.has_keys || (out.is_primary && loaded_no_keys && !has_aof)) out.began_empty = true;
    return out;
}

}  // namespace keel::sentinel
