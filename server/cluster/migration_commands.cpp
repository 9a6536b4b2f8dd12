// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/migration_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/base/number.h"
#include "server/cluster/cluster_node.h"
#include "server/cluster/dependencies.h"
#include "server/session/session.h"

namespace keel {

namespace {

using cluster::MigrationJob;
using cluster::SlotSet;
using MigrationFields = std::vector<std::pair<Bytes, std::variant<std::string, std::int64_t>>>;

void reply_fields(Reply& out, const MigrationFields& fields) {
    out.map(fields.size());
    for (const auto& [name, value] : fields) {
        out.bulk(name);
        if (const auto* const text = std::get_if<std::string>(&value))
            out.bulk(*text);
        else
            out.integer(std::get<std::int64_t>(value));
    }
}

// Up to the first argument that is not a number. The texts are Valkey's.
Result<SlotSet> read_slot_ranges(Args& args) {
    SlotSet slots;
    while (args.more() && parse_integer(args.words()[args.position()])) {
        const auto first = args.next<std::int64_t>();
        if (first < 0 || first >= kSlotCount) return errors::kInvalidSlot;
        if (!args.more()) return Error{"ERR No end slot for final slot range"};
        const std::int64_t last = parse_integer(args.next<Bytes>()).value_or(-1);
        if (last < 0 || last >= kSlotCount) return errors::kInvalidSlot;
        if (first > last)
            return Error{fmt::format("ERR Start slot number {} is greater than end slot number {}.", first, last)};
        SlotSet range;
        range.set_range(static_cast<unsigned>(first), static_cast<unsigned>(last));
        if (range.intersects(slots))
            return Error{fmt::format("ERR Slot range {}-{} overlaps with previous range.", first, last)};
        slots = slots.with(range);
    }
    if (slots.empty()) return Error{"ERR No slot ranges specified"};
    return slots;
}

Result<cluster::SyncRequest> read_sync_request(Args& args) {
    using Outcome = cluster::SyncRequest::Outcome;
    cluster::SyncRequest request;
    while (args.more()) {
        if (args.accept("SLOTSRANGE")) {
            KEEL_TRY(request.slots, read_slot_ranges(args));
        } else if (args.accept_with_value("SOURCE") || args.accept_with_value("TARGET")) {
            request.node = args.next<Bytes>();
        } else if (args.accept_with_value("NAME")) {
            request.name = args.next<Bytes>();
        } else if (args.accept_with_value("KEEL")) {
            request.kind = args.next<Bytes>() == "voters" ? cluster::PeerKind::voters : cluster::PeerKind::keel;
        } else if (args.accept_with_value("MEMORY")) {
            request.memory_bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(args.next<std::int64_t>(), 0));
            KEEL_TRY(args.checked());
        } else if (args.accept_with_value("EPOCH")) {
            request.epoch = static_cast<std::uint64_t>(std::max<std::int64_t>(args.next<std::int64_t>(), 0));
            KEEL_TRY(args.checked());
        } else if (args.accept_with_value("OUTCOME")) {
            const Bytes outcome = args.next<Bytes>();
            if (outcome != "commit" && outcome != "abort" && outcome != "done") return errors::kSyntax;
            request.outcome = outcome == "commit"  ? Outcome::commit
                              : outcome == "abort" ? Outcome::abort
                                                   : Outcome::done;
        } else {
            return errors::kSyntax;
        }
    }
    if (!cluster::is_node_id(request.name) || !cluster::is_node_id(request.node) || request.slots.empty())
        return errors::kSyntax;
    return request;
}

}  // namespace

Result<SlotTransfers*> MigrationCommands::transfers() const {
    if (!deps_.cluster) return errors::kClusterDisabled;
    return &deps_.cluster->transfers();
}

// CLUSTER MIGRATESLOTS SLOTSRANGE start end [start end ...] NODE id [SLOTSRANGE ... NODE id ...]
Status MigrationCommands::migrateslots(Context& cx) {
    KEEL_TRY(SlotTransfers* const all, transfers());
    KEEL_TRY(all->migrations().check_start());
    std::vector<std::pair<SlotSet, Bytes>> exports;
    SlotSet named;
    while (cx.args.more()) {
        // valkey-cli 9.1 sends the keyword with its terminating NUL.
        if (!cx.args.accept("SLOTSRANGE") && !cx.args.accept({"SLOTSRANGE", sizeof("SLOTSRANGE")}))
            return errors::kSyntax;
        KEEL_TRY(const SlotSet slots, read_slot_ranges(cx.args));
        if (slots.intersects(named)) return Error{"ERR Slot ranges in migrations overlap"};
        if (!cx.args.accept_with_value("NODE")) return errors::kSyntax;
        exports.emplace_back(slots, cx.args.next<Bytes>());
        KEEL_TRY(all->migrations().check_export(slots, exports.back().second));
        KEEL_TRY(all->shard_settings().check_export(exports.back().second));
        named = named.with(slots);
    }
    for (const auto& [slots, target] : exports) all->migrations().start_export(slots, target);
    cx.reply().ok();
    return {};
}

// Valkey's fields, then keel's.
Status MigrationCommands::getslotmigrations(Context& cx) {
    KEEL_TRY(const SlotTransfers* const all, transfers());
    const cluster::ThisNode& rules = deps_.cluster->rules();
    const std::string& self = rules.nodes().self().id;
    const auto seconds = [&rules](std::int64_t steady_us) { return rules.unix_ms(steady_us) / 1000; };
    const auto number = [](std::uint64_t value) { return static_cast<std::int64_t>(value); };
    const bool is_replica = rules.nodes().self().is_replica;
    cx.reply().array(all->migrations().jobs().size() + (is_replica ? deps_.ledger.records().size() : 0));
    for (const auto& [name, record] : deps_.ledger.records()) {
        if (!is_replica) break;
        reply_fields(cx.reply(), {{"name", name},
                                  {"operation", record.is_import() ? "IMPORT" : "EXPORT"},
                                  {"slot_ranges", cluster::ranges_text(record.slots)},
                                  {"state", "occurring-on-primary"},
                                  {"message", ""}});
    }
    for (const auto& job : all->migrations().jobs()) {
        const MigrationJob::Summary& summary = job->summary();
        const SlotSender::Progress progress = all->progress(summary.name);
        reply_fields(cx.reply(), {{"name", summary.name},
                                  {"operation", summary.is_export ? "EXPORT" : "IMPORT"},
                                  {"slot_ranges", cluster::ranges_text(summary.slots)},
                                  {"target_node", summary.is_export ? summary.peer : self},
                                  {"source_node", summary.is_export ? self : summary.peer},
                                  {"create_time", seconds(summary.created_us)},
                                  {"last_update_time", seconds(summary.updated_us)},
                                  {"last_ack_time", seconds(summary.received_us)},
                                  {"state", std::string{job->state_name()}},
                                  {"message", summary.message},
                                  {"cow_size", 0},
                                  {"remaining_repl_size", number(progress.backlog_bytes)},
                                  {"keys_total", number(progress.keys_total)},
                                  {"keys_sent", number(progress.keys_sent)},
                                  {"bytes_sent", number(progress.bytes_sent)},
                                  {"pause_ms", (summary.pause_us + 999) / 1000},
                                  {"write_delay_ms", (progress.write_delay_us + 999) / 1000}});
    }
    return {};
}

Status MigrationCommands::cancelslotmigrations(Context& cx) {
    KEEL_TRY(SlotTransfers* const all, transfers());
    const auto is_export = [](const auto& job) { return job->is_running() && job->summary().is_export; };
    if (std::ranges::none_of(all->migrations().jobs(), is_export)) return Error{"ERR No migrations ongoing"};
    if (all->migrations().cancel([](const MigrationJob::Summary& job) { return job.is_export; }) == 0)
        return Error{"ERR Too late to cancel: the target may already own the slots. See CLUSTER GETSLOTMIGRATIONS"};
    cx.reply().ok();
    return {};
}

// CLUSTER MIGRATION IMPORT start end [start end ...] | CANCEL (ID id | ALL) | STATUS (ID id | ALL)
Status MigrationCommands::migration(Context& cx) {
    KEEL_TRY(SlotTransfers* const all, transfers());
    if (cx.args.accept("IMPORT")) {
        KEEL_TRY(const SlotSet slots, read_slot_ranges(cx.args));
        if (cx.args.more()) return errors::kInvalidSlot;
        KEEL_TRY(const std::string name, all->migrations().request_import(slots));
        cx.reply().bulk(name);
        return {};
    }
    const bool cancels = cx.args.accept("CANCEL");
    if (!cancels && !cx.args.accept("STATUS")) return errors::kSyntax;
    const bool has_id = cx.args.accept_with_value("ID");
    const Bytes name = has_id ? cx.args.next<Bytes>() : Bytes{};
    if ((!has_id && !cx.args.accept("ALL")) || cx.args.more()) return errors::kSyntax;
    const auto is_wanted = [&](const MigrationJob::Summary& job) { return !has_id || job.name == name; };
    if (cancels) {
        cx.reply().integer(static_cast<std::int64_t>(all->migrations().cancel(is_wanted)));
        return {};
    }
    const auto& jobs = all->migrations().jobs();
    cx.reply().array(static_cast<std::size_t>(std::ranges::count_if(jobs, is_wanted, &MigrationJob::summary)));
    for (const auto& job : jobs) {
        if (is_wanted(job->summary())) reply_status(cx.reply(), *job);
    }
    return {};
}

void MigrationCommands::reply_status(Reply& out, const MigrationJob& job) const {
    using Outcome = MigrationJob::Outcome;
    const cluster::ThisNode& rules = deps_.cluster->rules();
    const std::string& self = rules.nodes().self().id;
    const MigrationJob::Summary& summary = job.summary();
    std::string state{job.state_name()};
    if (summary.outcome == Outcome::success) state = "completed";
    if (summary.outcome == Outcome::cancelled) state = "canceled";
    reply_fields(out, {{"id", summary.name},
                       {"slots", cluster::ranges_text(summary.slots)},
                       {"source", summary.is_export ? self : summary.peer},
                       {"dest", summary.is_export ? summary.peer : self},
                       {"operation", summary.is_export ? "migrate" : "import"},
                       {"state", state},
                       {"last_error", summary.message},
                       {"retries", 0},
                       {"create_time", rules.unix_ms(summary.created_us)},
                       {"start_time", rules.unix_ms(summary.created_us)},
                       {"end_time", job.is_running() ? -1 : rules.unix_ms(summary.updated_us)},
                       {"write_pause_ms", (summary.pause_us + 999) / 1000}});
}

// CLUSTER SYNCSLOTS message [argument ...]
Status MigrationCommands::syncslots(Context& cx) {
    KEEL_TRY(SlotTransfers* const all, transfers());
    Session& session = session_of(cx);
    std::string message{cx.args.next<Bytes>().substr(0, 32)};
    for (char& letter : message) letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
    if (session.import_slots != nullptr) {
        all->channels().on_message(session, message);
        return {};
    }
    if (message != "ESTABLISH" && message != "RESOLVE" && message != "EXPORT")
        return Error{fmt::format("ERR CLUSTER SYNCSLOTS {} should only be used by slot migration clients", message)};
    if (session.deny_blocking) return Error{"ERR CLUSTER SYNCSLOTS cannot be used inside MULTI or a script"};
    KEEL_TRY(const cluster::SyncRequest request, read_sync_request(cx.args));
    cluster::AtomicMigrations& migrations = all->migrations();
    if (message == "EXPORT") {
        KEEL_TRY(migrations.check_start());
        KEEL_TRY(migrations.check_export(request.slots, request.node));
        KEEL_TRY(all->shard_settings().check_export(request.node));
        const auto has_name = [&](const auto& job) { return job->summary().name == request.name; };
        if (std::ranges::any_of(migrations.jobs(), has_name)) return Error{"ERR A migration with this name exists"};
        migrations.start_export(request.slots, request.node, request.name);
        cx.reply().ok();
        return {};
    }
    if (message == "ESTABLISH") {
        KEEL_TRY(all->shard_settings().check_import(request.node));
    }
    const cluster::ChannelId channel = all->channels().next_id();
    KEEL_TRY(message == "ESTABLISH" ? migrations.establish(channel, request) : migrations.resolve(channel, request));
    all->channels().accept(channel, session);
    return {};
}

}  // namespace keel
