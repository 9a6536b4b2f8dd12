// SPDX-License-Identifier: BSD-3-Clause
//
// `switch` and `cancel`.
//
//     step       by replication                    by scan                    if the tool dies after it
//     prepare    wait for the link, and verify     a pass                     the source works as before
//     pause      CLIENT PAUSE                      the same                   writes resume when the pause expires
//     complete   wait for the source's offset      compare what has changed   the same
//     raise      fence the source, and complete again if it has changed       the source refuses writes until
//     commit     save the fence                    the same                     `switch` or `cancel` is run
//     release    promote the target                delete its claim           the target is the primary
//     retire     save, and attach the source       save the target
//
// Invariants:
//   1. The source refuses writes before the target is released, and does so without a time limit (fence.h).
//   2. The pause only spares clients errors. If it ends early, no write is lost.
//   3. An error before the commit lifts the fence. After the commit, only a later run does, and only while the target
//      has not been released.
#include <fmt/core.h>

#include "tools/migrate/change_tracker.h"
#include "tools/migrate/commands.h"
#include "tools/migrate/console.h"
#include "tools/migrate/migration.h"
#include "tools/migrate/replication.h"
#include "tools/migrate/settings_comparison.h"
#include "tools/migrate/target_guard.h"
#include "tools/migrate/target_snapshot.h"
#include "tools/migrate/verifier.h"

namespace keel::migrate {

namespace {

constexpr Bytes kUnfinished =
    "The source may still refuse writes. Finish with keel-migrate switch, or undo it with keel-migrate cancel";
constexpr Bytes kManualRemedy =
    "If no client has written to the target, set min-replicas-to-write to its last six digits on all nodes of the "
    "source, "
    "and send them CONFIG REWRITE";

Error cannot_pause(const Error& cause) {
    if (is_temporary(cause)) return cause;
    return Error{
        fmt::format("the source cannot be paused: {}. Stop all clients that write to it, repeat the command "
                    "with --writers-stopped, and then start them with the target's address",
                    cause.text())};
}

Status require_complete_copy(const PassResult& pass) {
    print_problems(pass.problems);
    if (pass.problems.count == 0) return {};
    return Error{"some data cannot be copied. Correct that or delete it from the source, and repeat the command"};
}

// A failover of the target must not lose the copy. Voters elect a server that has what a majority has.
Status await_target_replicas(Shard& shard, const std::function<Status()>& keep_waiting) {
    KEEL_TRY(const client::InfoFields start, shard.node.info("replication"));
    const std::int64_t voters = integer_field(start, "consistency_voters");
    const auto is_online = [](const client::InfoFields& line) { return line.text("state") == "online"; };
    const std::int64_t needed =
        std::max<std::int64_t>(voters / 2, std::ranges::count_if(replica_lines(start), is_online));
    const auto is_current = [&](const client::InfoFields& line) {
        return integer_field(line, "offset") >= integer_field(start, "master_repl_offset");
    };
    while (needed > 0) {
        KEEL_TRY(shard.node.ask({"WAIT", integer_text(needed), "10"}));  // asks the replicas for their offsets
        KEEL_TRY(const client::InfoFields now, shard.node.info("replication"));
        if (std::ranges::count_if(replica_lines(now), is_current) >= needed) break;
        KEEL_TRY(keep_waiting());
        KEEL_TRY(sleep_ms(2));
    }
    return {};
}

// After a full resynchronization, the target's AOF lacks the data until it has been rewritten.
Status await_background_work(Deployment& target, const std::function<Status()>& keep_waiting) {
    while (true) {
        KEEL_TRY(const std::int64_t building, target.sum("search", "search_building_indexes"));
        KEEL_TRY(const std::int64_t scheduled, target.sum("persistence", "aof_rewrite_scheduled"));
        KEEL_TRY(const std::int64_t rewriting, target.sum("persistence", "aof_rewrite_in_progress"));
        if (building + scheduled + rewriting == 0) return {};
        print_status(building > 0 ? "Waiting for the target's search indexes" : "Waiting for the target's AOF rewrite");
        KEEL_TRY(keep_waiting());
        KEEL_TRY(sleep_ms(50));
    }
}

// Equal results prove that no client has written in between. A snapshot resets the first counter, and changes the others.
Result<std::string> read_write_counters(Deployment& source) {
    std::string counters;
    for (Shard& shard : source.shards()) {
        KEEL_TRY(const client::InfoFields info, shard.node.info("persistence"));
        if (!info.values.contains("rdb_changes_since_last_save"))
            return Error{fmt::format("{} hides rdb_changes_since_last_save in INFO", shard.node.name())};
        for (const Bytes name :
             {"rdb_changes_since_last_save", "rdb_last_save_time", "rdb_saves", "rdb_bgsave_in_progress"})
            counters += info.text(name) + ' ';
    }
    return counters;
}

// Equal results prove the same, and ignore snapshots and expiry, which keel counts as a change. Nothing if the
// statistics are hidden.
Result<std::optional<std::string>> read_write_calls(Deployment& source) {
    std::string calls;
    for (Shard& shard : source.shards()) {
        KEEL_TRY(const CommandStatistics statistics, read_command_statistics(shard.node));
        if (statistics.empty()) return std::optional<std::string>{};
        std::vector<std::string> names;
        for (const auto& [name, count] : statistics) names.push_back(name);
        KEEL_TRY(const std::vector<CommandKind> kinds, read_command_kinds(shard.node, names));
        for (std::size_t i = 0; i < names.size(); ++i) {
            if (kinds[i] != CommandKind::other || names[i] == "config|resetstat")
                calls += fmt::format("{} {} ", names[i], statistics.at(names[i]).total);
        }
    }
    return std::optional{calls};
}

Result<std::int64_t> count_expirations(Migration& migration) {
    std::int64_t total = 0;
    for (Deployment* const side : {&migration.source, &migration.target}) {
        for (const Bytes name : {"expired_keys", "expired_subkeys", "expired_fields"}) {
            KEEL_TRY(const std::int64_t count, side->sum("stats", name));
            total += count;
        }
    }
    return total;
}

// A replica advances its offset past a command that it does not know.
Result<std::int64_t> count_skipped_commands(Deployment& replica) {
    return replica.sum("stats", "unexpected_error_replies");
}

// A replica also ignores its min-replicas-to-write.
Status check_enough_replicas(Node& target, bool source_will_follow) {
    KEEL_TRY(const std::optional<std::string> needed, target.setting("min-replicas-to-write"));
    KEEL_TRY(const std::optional<std::string> max_lag, target.setting("min-replicas-max-lag"));
    KEEL_TRY(const client::InfoFields info, target.info("replication"));
    const std::int64_t replicas = integer_field(info, "connected_slaves") + (source_will_follow ? 1 : 0);
    if (max_lag == "0" || parse_integer(needed.value_or("")).value_or(0) <= replicas) return {};
    return Error{
        fmt::format("{} would refuse writes, because it has too few replicas for its min-replicas-to-write. "
                    "Add replicas or lower that setting, and repeat the command",
                    target.name())};
}

// A replica ignores its maxmemory, but would evict keys as a primary.
Status check_memory_limit(Node& target) {
    KEEL_TRY(const client::InfoFields info, target.info("memory"));
    const std::int64_t limit = integer_field(info, "maxmemory");
    const std::int64_t used = integer_field(info, "used_memory") - integer_field(info, "mem_not_counted_for_evict");
    if (limit == 0 || used <= limit) return {};
    return Error{fmt::format("the data exceeds the maxmemory of {}. Raise it, and repeat the command", target.name())};
}

// A replica loses its data if its primary restarts empty.
Result<bool> can_follow_target(Migration& migration) {
    KEEL_TRY(const bool source_persists, has_persistence(migration.source.first().node));
    KEEL_TRY(const bool target_persists, has_persistence(migration.target.first().node));
    KEEL_TRY(const std::string obstacle, find_replication_obstacle(migration.target, migration.source));
    return obstacle.empty() && (target_persists || !source_persists);
}

// Returns false after a warning. Fails if the target may have crashed, because it then lacks the source's last writes.
Result<bool> save_or_warn(Deployment& target) {
    const Result<bool> saved = save_switched_data(target);
    if (!saved && is_temporary(saved.error()))
        return Error{
            fmt::format("{}. The target may have crashed before it had saved the source's last writes. "
                        "Keep clients away from it, and repeat switch when it is back",
                        saved.error().text())};
    if (!saved.value_or(false))
        print_warning(
            fmt::format("{}. Keep the source's data until the target has saved a snapshot. If the target "
                        "restarts before that, repeat switch",
                        saved ? "the target is still saving" : saved.error().text()));
    return saved.value_or(false);
}

class Switch {
  public:
    Switch(const Options& options, Migration& migration, Method method)
        : options_(options), migration_(migration), method_(method) {}

    Status run() {
        if (const Status prepared = prepare(); !prepared) {
            if (migration_.is_fenced()) print_warning(kUnfinished);
            return prepared.error();
        }
        const std::int64_t start_ms = steady_ms();
        const auto pause_ms = static_cast<std::int64_t>(options_.max_pause_s * 1000);
        if (fence_) deadline_ms_ = start_ms + pause_ms;
        const Status completed = fence_ ? stop_writes_and_complete(pause_ms) : complete_without_fence();
        if (!completed) return roll_back(completed.error());
        if (const Status released = commit_and_release(); !released)
            return Error{fmt::format("{}. {}", released.error().text(), kUnfinished)};
        const std::int64_t paused_ms = steady_ms() - start_ms;
        KEEL_TRY(retire_source());
        if (fence_) print_result(fmt::format("Writes were paused for {} ms.", paused_ms));
        print_result(fmt::format("Switched. Direct all clients to {}.", options_.target.name()));
        return {};
    }

  private:
    Status prepare() {
        KEEL_TRY(connect_fence());
        if (const Status allowed = fence_ ? fence_->check_permissions() : Status{}; !allowed)
            return cannot_pause(allowed.error());
        KEEL_TRY(warn_of_lost_settings(migration_));
        KEEL_TRY(migration_.begin(method_));
        KEEL_TRY(state_at_start_, read_write_counters(migration_.source));
        if (!fence_) {
            KEEL_TRY(write_calls_at_start_, read_write_calls(migration_.source));
        }
        KEEL_TRY(method_ == Method::scan ? prepare_by_scan() : prepare_by_replication());
        const auto catch_up = [this] { return method_ == Method::scan ? catch_up_by_scan() : await_source_offset(); };
        KEEL_TRY(await_background_work(migration_.target, catch_up));
        KEEL_TRY(check_target_can_save(migration_.target, catch_up));
        KEEL_TRY(connect_fence());  // the source may have closed the idle connections
        // This fails if another run has taken over meanwhile, so a rollback never lifts the fence of a finished switch.
        KEEL_TRY(migration_.target.first().node.call({"PING"}));
        return catch_up();
    }

    // The source may close idle connections while the target saves.
    Status catch_up_by_scan() {
        for (Shard& shard : migration_.source.shards()) {
            KEEL_TRY(shard.node.call({"PING"}));
        }
        return tracker_.catch_up();
    }

    Status connect_fence() {
        if (options_.writers_stopped) return {};
        Result<Fence> fence = Fence::connect(migration_.source);
        if (!fence) return cannot_pause(fence.error());
        fence_ = *std::move(fence);
        return {};
    }

    Status prepare_by_scan() {
        KEEL_TRY(migration_.fence_stage == FenceStage::committed
                     ? Status{}
                     : record_new_switch(migration_.target, fence_.has_value()));
        KEEL_TRY(migration_.restore_notifications());
        KEEL_TRY(const PassResult pass, tracker_.prepare());
        print_result(fmt::format("Compared {}, and corrected {}.", counted(pass.keys, "key"), pass.corrected));
        return require_complete_copy(pass);
    }

    Status prepare_by_replication() {
        KEEL_TRY(await_link(migration_.source, migration_.target));
        KEEL_TRY(const bool omits_updates, may_omit_vector_updates(migration_.source));
        if (omits_updates && options_.method != Method::replication)
            return Error{
                "Redis does not replicate a VADD that updates an element. Send the target REPLICAOF NO ONE, and add "
                "--method scan --replace. If no VADD has updated an element, add --method replication instead"};
        const auto catch_up = [this] { return await_source_offset(); };
        KEEL_TRY(const std::int64_t skipped_before, count_skipped_commands(migration_.target));
        KEEL_TRY(const Verification verification, verify_data(migration_.source, migration_.target, catch_up));
        print_verification(verification);
        if (verification.differences.count > 0)
            return Error{
                "the target differs from the source, so nothing was switched. To copy the data in another way, "
                "send the target REPLICAOF NO ONE, and add --method scan --replace"};
        harmless_skips_ = verification.changing == 0 ? skipped_before : 0;
        KEEL_TRY(check_no_skipped_commands());
        KEEL_TRY(check_memory_limit(migration_.target.first().node));
        KEEL_TRY(source_can_follow_, can_follow_target(migration_));
        needs_source_as_replica_ = !check_enough_replicas(migration_.target.first().node, /*source_will_follow=*/false);
        // The source becomes a replica only after that snapshot, which can take long.
        KEEL_TRY(const bool must_save, relies_on_snapshots(migration_.target.first().node));
        return check_enough_replicas(migration_.target.first().node, source_can_follow_ && fence_ && !must_save);
    }

    Status stop_writes_and_complete(std::int64_t pause_ms) {
        // A pause also delays the messages of Sentinels, which would soon begin a failover.
        constexpr std::int64_t kSentinelPauseMs = 1000;
        if (migration_.source.kind() == Deployment::Kind::sentinel) {
            pause_ms = std::min(pause_ms, kSentinelPauseMs);
            early_fence_ms_ = steady_ms() + pause_ms / 2;
        }
        KEEL_TRY(fence_->pause(pause_ms));
        KEEL_TRY(const std::string paused_state, read_write_counters(migration_.source));
        KEEL_TRY(complete());
        KEEL_TRY(fence_->raise());
        KEEL_TRY(const std::string fenced_state, read_write_counters(migration_.source));
        if (method_ == Method::replication || fenced_state != paused_state) {
            KEEL_TRY(complete());
        }
        return check_before_commit();
    }

    // A key that expires between the reads of both sides is corrected too.
    Status complete_without_fence() {
        KEEL_TRY(const std::int64_t expired_before, count_expirations(migration_));
        KEEL_TRY(complete());
        KEEL_TRY(const std::int64_t expired_after, count_expirations(migration_));
        KEEL_TRY(const std::string state, read_write_counters(migration_.source));
        KEEL_TRY(const std::optional<std::string> write_calls, read_write_calls(migration_.source));
        const bool is_unwritten = state == state_at_start_ || (write_calls && write_calls == write_calls_at_start_);
        if (is_unwritten && std::cmp_less_equal(corrected_keys_, expired_after - expired_before))
            return check_before_commit();
        return Error{
            "clients still write to the source, or it has saved a snapshot. Stop them, and repeat the command"};
    }

    Status complete() {
        if (method_ == Method::replication) return await_source_offset();
        KEEL_TRY(const PassResult pass, tracker_.complete());
        KEEL_TRY(require_complete_copy(pass));
        corrected_keys_ = pass.corrected;
        for (Shard& shard : migration_.target.shards()) {
            KEEL_TRY(await_target_replicas(shard, [this] { return check_deadline(); }));
        }
        print_result(fmt::format("With writes stopped, compared {}, and corrected {}.", counted(pass.keys, "key"),
                                 pass.corrected));
        return {};
    }

    Status check_no_skipped_commands() {
        KEEL_TRY(const std::int64_t skipped, count_skipped_commands(migration_.target));
        if (skipped <= harmless_skips_) return {};
        return Error{
            "the target could not execute some of the source's writes, and its log names them. Stop using those "
            "commands, send the target REPLICAOF NO ONE, and add --method scan --replace"};
    }

    Status check_before_commit() {
        if (method_ == Method::replication) {  // the equal replication ID and offset already prove the rest
            KEEL_TRY(check_no_skipped_commands());
            return check_interrupt();
        }
        KEEL_TRY(migration_.source.check_unchanged());
        KEEL_TRY(migration_.target.check_unchanged());
        KEEL_TRY(const std::optional<Claim> claim, read_claim(migration_.target));
        if (!claim || !claim->is_own) return Error{"the target was flushed or taken over during the switch"};
        KEEL_TRY(check_no_client_writes(migration_.target, claim->baseline));
        target_id_ = claim->switch_id;
        KEEL_TRY(tracker_.restore_notifications());  // before the commit saves the configuration
        return check_interrupt();
    }

    Status commit_and_release() {
        if (fence_) {
            KEEL_TRY(fence_->commit(target_id_));
        }
        return method_ == Method::scan ? delete_claim(migration_.target)
                                       : promote(migration_.target, migration_.source);
    }

    Error roll_back(const Error& cause) {
        if (!fence_) return cause;
        const bool is_lifted = fence_->lift().has_value();
        return Error{
            fmt::format("{}. {}", cause.text(),
                        is_lifted ? "Nothing was switched, and the source accepts writes again" : kUnfinished)};
    }

    // The switch has succeeded, so failures of the source are only warnings.
    Status retire_source() {
        const auto succeeds = [](const Status& status) {
            if (!status) print_warning(status.error().text());
            return status.has_value();
        };
        if (fence_) succeeds(fence_->dismiss_clients());
        KEEL_TRY(const bool is_saved, save_or_warn(migration_.target));
        if (!fence_) {
            print_warning("the source still accepts writes, which would be lost. Shut it down");
            return {};
        }
        if (!(is_saved && source_can_follow_ && succeeds(attach_source()) && succeeds(fence_->lift())))
            print_result("The source keeps its data, and refuses writes with NOREPLICAS.");
        else if (succeeds(check_source_follows()))
            print_result("The source is now a replica of the target.");
        return {};
    }

    // The tool's own connection was closed with those of the clients, some of which may have returned since.
    Status attach_source() {
        KEEL_TRY(Deployment source, Deployment::connect(options_.source));
        KEEL_TRY(start_replication(source, migration_.target));
        return fence_->dismiss_clients();
    }

    Status check_source_follows() {
        KEEL_TRY(Deployment source, Deployment::connect(options_.source));
        KEEL_TRY(const bool has_contact, await_contact(migration_.target.first().node, source.first().node));
        KEEL_TRY(const LinkState link, read_link_state(migration_.target.first().node, source.first().node));
        if (needs_source_as_replica_ && !link.is_up)
            print_warning(
                "because of its min-replicas-to-write, the target refuses writes until the source has synchronized");
        if (has_contact) return {};
        return Error{
            "the source is now a replica, but has not reached the target, so its data falls behind. See its log"};
    }

    Status await_source_offset() {
        return await_offset(migration_.source.first().node, migration_.target.first().node,
                            [this] { return check_deadline(); });
    }

    Status check_deadline() {
        if (steady_ms() > early_fence_ms_) {
            early_fence_ms_ = INT64_MAX;
            KEEL_TRY(fence_->raise());
        }
        if (steady_ms() <= deadline_ms_) return check_interrupt();
        return Error{fmt::format("the pause has exceeded {} s. Raise --max-pause", options_.max_pause_s)};
    }

    const Options& options_;
    Migration& migration_;
    Method method_;
    std::optional<Fence> fence_;  // none with --writers-stopped
    ChangeTracker tracker_{migration_.source, migration_.target, [this] { return check_deadline(); }};
    std::int64_t deadline_ms_ = INT64_MAX;
    std::int64_t early_fence_ms_ = INT64_MAX;         // before a short pause ends
    std::string target_id_ = options_.target.name();  // as Migration::target_id() will find it
    std::string state_at_start_;
    std::optional<std::string> write_calls_at_start_;
    std::uint64_t corrected_keys_ = 0;  // by the final pass
    std::int64_t harmless_skips_ = 0;   // those before a verification that has compared every key
    bool source_can_follow_ = false;
    bool needs_source_as_replica_ = false;  // for the target's min-replicas-to-write
};

// The target may be that of a rehearsal, so the source is not made its replica.
Status check_unattached_target(Migration& migration) {
    KEEL_TRY(save_or_warn(migration.target));
    if (migration.target.kind() != Deployment::Kind::single) return {};
    const Status is_writable = check_enough_replicas(migration.target.first().node, /*source_will_follow=*/false);
    if (is_writable) return {};
    return Error{fmt::format("the source has been switched, but {}. REPLICAOF makes the source such a replica",
                             is_writable.error().text())};
}

// An earlier run may have died before it had ended the pause.
Status confirm_finished(const Options& options, Migration& migration) {
    if (migration.fence_stage == FenceStage::committed) {
        KEEL_TRY(const std::uint64_t source_keys, migration.source.count_all_keys());
        KEEL_TRY(const std::uint64_t target_keys, migration.target.count_all_keys());
        const bool is_replica = is_replica_of(migration.source, migration.target);
        if (!is_replica && source_keys > 0 && target_keys == 0)
            return Error{fmt::format("the source has been switched, but this target is empty. {}", kManualRemedy)};
        KEEL_TRY(Fence fence, Fence::connect(migration.source));
        KEEL_TRY(fence.dismiss_clients());
        KEEL_TRY(migration.check_target_kept_switched_data());
        KEEL_TRY(is_replica ? fence.lift() : check_unattached_target(migration));
    }
    print_result(
        fmt::format("The source has already been switched, and refuses writes. If that switch was to {}, "
                    "direct all clients there.",
                    options.target.name()));
    return {};
}

// The target of a rehearsal is still a copy, although clients may write to another one.
Status check_same_target(Migration& migration) {
    if (migration.fence_stage == FenceStage::committed && migration.claim && !migration.current_method())
        return Error{fmt::format("the target is an unfinished copy of {}. If that is this source, name it in that way",
                                 migration.claim->source)};
    KEEL_TRY(const bool is_other, is_committed_to_other(migration.source, migration.target_id()));
    if (!is_other) return {};
    return Error{
        fmt::format("the source was switched to a target other than {}. Name the target of that switch in the same way",
                    migration.target.endpoint().name())};
}

// Afterwards, no earlier run can release the target.
Status check_unreleased(const Options& options) {
    KEEL_TRY(Deployment target, Deployment::connect(options.target));
    KEEL_TRY(disconnect_other_runs(target));
    KEEL_TRY(Migration migration, Migration::inspect(options));
    const std::optional<Method> method = migration.current_method();
    if (!method && !migration.claim) {
        const Status kept = migration.check_target_kept_switched_data();
        return Error{fmt::format("{}. To move back, run sync and switch with SOURCE and TARGET exchanged",
                                 kept ? "the switch is finished" : kept.error().text())};
    }
    KEEL_TRY(check_same_target(migration));
    // A crash of the target can bring back the claim of a finished switch.
    const Status is_unused =
        method == Method::scan ? check_unused_since(migration.target, migration.claim->baseline) : Status{};
    return is_unused ? Status{} : Error{"clients may already write to the target"};
}

// A run that was killed has left them enabled.
Status restore_abandoned_notifications(const Options& options) {
    KEEL_TRY(Migration migration, Migration::inspect(options));
    if (migration.current_method() != Method::scan || !migration.claim->has_enabled_notifications) return {};
    KEEL_TRY(const bool is_in_use, has_other_runs(migration.target.first().node));
    if (is_in_use) return {};
    disable_notifications(migration.source);
    return record_notifications(migration.target, false);
}

}  // namespace

Result<ExitStatus> run_switch(const Options& options) {
    KEEL_TRY(Migration migration, Migration::open(options));
    if (migration.is_finished()) {
        KEEL_TRY(confirm_finished(options, migration));
        return ExitStatus::success;
    }
    if (const Status same = check_same_target(migration); !same)
        return Error{fmt::format("{}. {}", same.error().text(), kManualRemedy)};
    KEEL_TRY(const Method method, migration.plan(options));
    Switch procedure{options, migration, method};
    const Status switched = procedure.run();
    if (switched) return ExitStatus::success;
    if (method == Method::scan) restore_notifications_or_warn(options);
    return switched.error();
}

Result<ExitStatus> run_cancel(const Options& options) {
    KEEL_TRY(Deployment source, Deployment::connect(options.source));
    if (source.first().info.text("role") != "master")
        return Error{"the source is a replica. To move back, run switch with SOURCE and TARGET exchanged"};
    KEEL_TRY(Fence fence, Fence::connect(source));
    KEEL_TRY(const std::optional<FenceStage> stage, read_fence_stage(source));
    if (stage == FenceStage::committed) {
        if (const Status unreleased = check_unreleased(options); !unreleased)
            return Error{fmt::format("{}. {}", unreleased.error().text(), kManualRemedy)};
    }
    KEEL_TRY(fence.lift());
    print_result("The source accepts writes. The target is unchanged, so sync or switch can continue the migration.");
    if (const Status restored = restore_abandoned_notifications(options); !restored)
        print_warning(fmt::format("{}. Check the source's notify-keyspace-events", restored.error().text()));
    return ExitStatus::success;
}

}  // namespace keel::migrate
