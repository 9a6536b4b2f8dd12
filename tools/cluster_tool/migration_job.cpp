// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/migration_job.h"

#include <fmt/core.h>

namespace keel::cluster_tool {

Result<MigrationJobs> read_migration_jobs(Peer& peer) {
    KEEL_TRY(const ReplyValue reply, peer.send({"CLUSTER", "GETSLOTMIGRATIONS"}));
    if (is_unknown_command(reply)) return MigrationJobs{};
    if (reply.is_error())
        return Error{fmt::format("node {} refused CLUSTER GETSLOTMIGRATIONS: {}", peer.name(), reply.text)};
    MigrationJobs jobs{.is_supported = true, .all = {}};
    for (const ReplyValue& entry : reply.elements) {
        using client::field;
        MigrationJob& job = jobs.all.emplace_back();
        job.name = field(entry, "name").text;
        job.is_export = field(entry, "operation").text == "EXPORT";
        job.target = field(entry, "target_node").text;
        KEEL_TRY(client::parse_ranges(field(entry, "slot_ranges").text, job.slots));
        job.state = field(entry, "state").text;
        job.message = field(entry, "message").text;
        job.keys_sent = field(entry, "keys_sent").integer;
        job.keys_total = field(entry, "keys_total").integer;
        if (const ReplyValue& pause = field(entry, "pause_ms"); pause.kind == ReplyValue::Kind::integer)
            job.pause_ms = pause.integer;
        job.write_delay_ms = field(entry, "write_delay_ms").integer;
    }
    return jobs;
}

}  // namespace keel::cluster_tool
