// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/sample.h"

#include <algorithm>

#include "tools/backup/requests.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

namespace {

Result<UnixMs> read_server_time(client::Connection& connection) {
    KEEL_TRY(const ReplyValue reply, request(connection, {"TIME"}));
    if (reply.elements.size() == 2) {
        const auto seconds = parse_time("@" + reply.elements[0].text);
        const auto microseconds = parse_integer(reply.elements[1].text);
        if (seconds && microseconds) return *seconds + *microseconds / 1000 % 1000;
    }
    return Error{"invalid reply to TIME"};
}

Result<bool> has_atomic_migration(client::Connection& connection) {
    KEEL_TRY(const ReplyValue jobs, connection.send({"CLUSTER", "GETSLOTMIGRATIONS"}));
    if (!jobs.is_error()) {
        return std::ranges::any_of(jobs.elements, [](const ReplyValue& job) {
            const std::string& state = client::field(job, "state").text;
            return state != "success" && state != "failed" && state != "cancelled";
        });
    }
    if (!jobs.text.starts_with("ERR")) return Error{"CLUSTER GETSLOTMIGRATIONS failed: " + jobs.text};
    KEEL_TRY(const ReplyValue reply, request(connection, {"CLUSTER", "INFO"}));  // Redis
    const client::InfoFields info{reply.text};
    return info.number("cluster_slot_migration_active_tasks") > 0;
}

// In the selected database. An error counts as a key, because the user may lack the permission.
Result<bool> has_keys_in(client::Connection& connection, const client::Slots& slots) {
    for (const unsigned slot : client::slots_in(slots)) {
        KEEL_TRY(const ReplyValue keys, connection.send({"CLUSTER", "COUNTKEYSINSLOT", std::to_string(slot)}));
        if (keys.is_error() || keys.integer != 0) return true;
    }
    return false;
}

// Database 0 is selected before and after.
Result<bool> has_keys_in_any_database(client::Connection& connection, const client::Slots& slots) {
    KEEL_TRY(bool has_keys, has_keys_in(connection, slots));
    KEEL_TRY(const client::InfoFields keyspace, read_info(connection, "keyspace"));
    for (const auto& [name, counts] : keyspace.values) {
        if (has_keys || !name.starts_with("db") || name == "db0") continue;
        KEEL_TRY(const ReplyValue selected, connection.send({"SELECT", std::string{name.substr(2)}}));
        if (selected.is_error()) return true;
        KEEL_TRY(has_keys, has_keys_in(connection, slots));
        KEEL_TRY(request(connection, {"SELECT", "0"}));
    }
    return has_keys;
}

// An open slot is harmless while neither node has a key in it, and each node's timeline excludes the other times. But a
// restore ignores the timeline of a node without slots, so the source must exclude all times of a migration to that.
Result<bool> has_open_migration(client::Connection& connection, const client::View& view) {
    constexpr std::size_t kMaxCountedSlots = 64;
    const client::NodeLine& self = view.self();
    if (self.open_slots.none()) return false;
    const auto has_no_slots = [&view](const std::string& id) {
        const client::NodeLine* const node = view.find(id);
        return node == nullptr || node->slots.none();
    };
    if (self.open_slots.count() > kMaxCountedSlots || std::ranges::any_of(self.migration_targets, has_no_slots))
        return true;
    return has_keys_in_any_database(connection, self.open_slots);
}

Status sample_slots(client::Connection& connection, Sample& sample) {
    KEEL_TRY(const bool is_atomic, has_atomic_migration(connection));
    KEEL_TRY(const client::View view, read_cluster_view(connection, {}));
    sample.slots.owned = client::ranges_text(view.self().slots);
    sample.slots.assigned = static_cast<std::int64_t>(view.assigned_slots().count());
    KEEL_TRY(const bool is_open, has_open_migration(connection, view));
    sample.is_migrating = is_atomic || is_open;
    return {};
}

}  // namespace

// The requests are not pipelined: the offset may lack writes of the event-loop iteration in which it is read.
Result<Sample> take_sample(client::Connection& connection, bool is_cluster) {
    Sample sample;
    KEEL_TRY(sample.time, read_server_time(connection));
    sample.local_ms = wall_ms();
    KEEL_TRY(const client::InfoFields info, read_info(connection, "replication"));
    sample.offset = parse_integer(info.text("master_repl_offset")).value_or(-1);
    if (sample.offset < 0) return Error{"INFO has no master_repl_offset"};
    sample.is_primary = info.text("role") == "master";
    sample.supports_backups = info.values.contains("connected_backups");
    sample.replication_id = info.text("master_replid");
    sample.previous_replication_id = info.text("master_replid2");
    sample.backlog_bytes = parse_integer(info.text("repl_backlog_size")).value_or(0);
    if (is_cluster) {
        KEEL_TRY(sample_slots(connection, sample));
    }
    KEEL_TRY(sample.finished_ms, read_server_time(connection));
    return sample;
}

}  // namespace keel::backup
