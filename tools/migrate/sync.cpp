// SPDX-License-Identifier: BSD-3-Clause
//
// `sync` runs one attempt after the other. Each connects to both sides, and ends at the first error.
//
// Invariant: only the first attempt may take the target over or honor --replace. A later one continues only if the target
// is still this run's, or has restarted empty. So a `sync` that outlives the switch cannot overwrite newer data.
#include <fmt/core.h>

#include "tools/migrate/commands.h"
#include "tools/migrate/console.h"
#include "tools/migrate/follower.h"
#include "tools/migrate/key_walk.h"
#include "tools/migrate/replication.h"
#include "tools/migrate/settings_comparison.h"

namespace keel::migrate {

namespace {

// A switch without a fence, an eviction and a flush all leave a target without a claim.
Status check_claim_was_not_lost(Migration& migration) {
    KEEL_TRY(const std::int64_t evicted_keys, migration.target.sum("stats", "evicted_keys"));
    if (evicted_keys > 0)
        return Error{
            fmt::format("the target has evicted keys, and no longer has the key {}. Unless a switch has finished, "
                        "raise the target's maxmemory, and repeat the command with --replace",
                        kClaimKey)};
    KEEL_TRY(const std::uint64_t keys, migration.target.count_all_keys());
    KEEL_TRY(const std::uint64_t source_keys, migration.source.count_all_keys());
    if (keys == 0 && source_keys > 0) return Error{"the target was flushed. Repeat the command to copy the data again"};
    return {};
}

class SyncRun {
  public:
    explicit SyncRun(Options options) : options_(std::move(options)) {}

    Result<ExitStatus> run() {
        Result<ExitStatus> outcome = retry_until_done();
        if (has_begun_ && options_.method == Method::scan) restore_notifications_or_warn(options_);
        if (!outcome && outcome.error().is(kInterrupted) && options_.method == Method::replication)
            print_note("The target remains a replica of the source.");
        return outcome;
    }

  private:
    Result<ExitStatus> retry_until_done() {
        constexpr std::int64_t kRetryMs = 500;
        while (true) {
            Result<ExitStatus> outcome = has_begun_ ? resume() : begin();
            if (outcome || !has_begun_ || !is_temporary(outcome.error())) return outcome;
            report_failure();
            failure_ = outcome.error().text();
            KEEL_TRY(sleep_ms(kRetryMs));
        }
    }

    // A failure is reported one attempt later, because it needs no mention if a switch has caused it.
    void report_failure() {
        if (!failure_.empty() && failure_ != reported_failure_) print_note("Reconnecting after a " + failure_);
        reported_failure_ = std::exchange(failure_, "");
    }

    Result<ExitStatus> begin() {
        KEEL_TRY(Migration migration, Migration::open(options_));
        KEEL_TRY(migration.is_finished() ? migration.check_target_kept_switched_data() : Status{});
        if (migration.is_finished())
            return Error{
                "the source has been switched, so its data is outdated. To move back, exchange SOURCE and TARGET"};
        if (migration.is_fenced())
            return Error{
                "a switch is running or was interrupted. Finish it with keel-migrate switch, or undo it with "
                "keel-migrate cancel"};
        KEEL_TRY(options_.method, migration.plan(options_));
        print_note(fmt::format("Copying from {} to {}, by {}.", migration.source.description(),
                               migration.target.description(),
                               options_.method == Method::scan ? "scan" : "replication"));
        KEEL_TRY(warn_of_lost_settings(migration));
        KEEL_TRY(const bool is_at_risk,
                 would_restart_empty_target(migration.source.first().node, migration.target.first().node));
        if (options_.method == Method::replication && is_at_risk)
            print_warning(
                "the source has no persistence, so its restart would also empty the target. A copy by scan would be "
                "kept");
        KEEL_TRY(migration.begin(options_.method));
        has_begun_ = true;
        options_.replace = false;
        return follow(migration);
    }

    Result<ExitStatus> resume() {
        KEEL_TRY(Migration migration,
                 options_.method == Method::scan ? Migration::open(options_) : Migration::inspect(options_));
        const bool is_under_way =
            migration.current_method().has_value() || (migration.claim && migration.claim->is_own);
        const bool was_released = !is_under_way && migration.target.process_ids() == target_ids_;
        if (was_released && !migration.claim && !migration.is_fenced()) {
            KEEL_TRY(end_without_fence(migration));
        }
        if (migration.is_finished() || migration.is_fenced() || was_released ||
            (migration.claim && !migration.claim->is_own)) {
            print_result("Stopped following, because a switch or another command has taken over the target.");
            return ExitStatus::success;
        }
        if (!is_under_way) {
            KEEL_TRY(migration.plan(options_));
            KEEL_TRY(migration.begin(options_.method));
        } else if (options_.method == Method::scan && migration.claim) {
            KEEL_TRY(migration.renew_baseline());
        } else if (options_.method == Method::replication) {
            KEEL_TRY(check_source_not_emptied(migration.source, migration.target, false));
        }
        return follow(migration);
    }

    // After `switch --writers-stopped`, or after an operator has ended the migration by hand.
    Status end_without_fence(Migration& migration) const {
        if (options_.method == Method::scan) {
            if (has_enabled_notifications_) disable_notifications(migration.source);  // their record was in the claim
            KEEL_TRY(check_claim_was_not_lost(migration));
        } else if (migration.target.first().info.text("role") == "master") {
            KEEL_TRY(complete_manual_promotion(migration.target, migration.source));
        }
        if (!migration.is_finished())
            print_warning("the source still accepts writes, which no longer reach the target");
        return {};
    }

    Result<ExitStatus> follow(Migration& migration) {
        report_failure();
        target_ids_ = migration.target.process_ids();
        return options_.method == Method::scan ? follow_by_scan(migration) : watch_replication(migration);
    }

    Result<ExitStatus> follow_by_scan(Migration& migration) {
        const auto record = [&] {
            has_enabled_notifications_ = true;
            return record_notifications(migration.target, true);
        };
        KEEL_TRY(ChangeListener listener, ChangeListener::subscribe(migration.source, record));
        if (!listener.limitation().empty() && !options_.once)
            print_warning(listener.limitation() + ". Changes are found by repeated passes, so the lag can be long");
        return Follower{migration, listener}.run(options_.once);
    }

    Result<ExitStatus> watch_replication(Migration& migration) const {
        constexpr std::int64_t kPollMs = 200;
        Node& source = migration.source.first().node;
        Node& target = migration.target.first().node;
        KEEL_TRY(target.call({"CLIENT", "SETNAME", ""}));  // it only reads from now on, so a switch need not close it
        KEEL_TRY(await_link(migration.source, migration.target));
        KEEL_TRY(await_offset(source, target, check_interrupt));
        print_result("The target has caught up, and is a replica of the source.");
        while (!options_.once) {
            KEEL_TRY(const LinkState link, read_link_state(source, target));
            if (!link.is_up) return temporary_error(fmt::format("the replication link of {} is down", target.name()));
            print_status("Following: lag " + human_bytes(static_cast<std::uint64_t>(link.lag_bytes)));
            KEEL_TRY(sleep_ms(kPollMs));
        }
        return ExitStatus::success;
    }

    Options options_;  // after the first attempt, with the chosen method and without --replace
    bool has_begun_ = false;
    bool has_enabled_notifications_ = false;
    std::string target_ids_;
    std::string failure_;
    std::string reported_failure_;
};

}  // namespace

Result<ExitStatus> run_sync(const Options& options) { return SyncRun{options}.run(); }

}  // namespace keel::migrate
