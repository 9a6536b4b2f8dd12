// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/migrator.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <thread>

#include "tools/cluster_tool/health.h"
#include "tools/cluster_tool/migration_job.h"
#include "tools/cluster_tool/preflight.h"
#include "tools/cluster_tool/protection.h"
#include "tools/cluster_tool/report.h"
#include "tools/cluster_tool/throttle.h"

namespace keel::cluster_tool {

namespace {

constexpr int kBaselineProbes = 5;
constexpr auto kProbeInterval = std::chrono::milliseconds{10};
constexpr int kMaxProbesPerPoll = 20;
constexpr double kProgressSeconds = 2;

// The round-trip time of the slower of two nodes.
double probe_latency_ms(Peer& source, Peer& target) {
    double slowest_s = 0;
    for (Peer* const peer : {&source, &target}) {
        const double start = now_s();
        static_cast<void>(peer->send({"PING"}));  // the job's state reports a node that has failed
        slowest_s = std::max(slowest_s, now_s() - start);
    }
    return slowest_s * 1000;
}

// One atomic slot migration.
class Batch {
  public:
    Batch(Peer& source, Peer& target, const Move& move, double timeout_s)
        : source_(source), target_(target), move_(move), timeout_s_(timeout_s) {}

    // Returns the job, which has succeeded.
    Result<MigrationJob> run() {
        KEEL_TRY(start());
        KEEL_TRY(MigrationJob job, poll_until_finished());
        if (job.state == "success") return job;
        KEEL_TRY(sleep_for(0));
        return Error{fmt::format("the migration of slots {} from {} to {} {}: {}",
                                 client::short_ranges_text(move_.slots), source_.name(), target_.name(),
                                 job.state == "failed" ? "failed" : "was cancelled", job.message)};
    }

    // The 90th percentile of the probes.
    [[nodiscard]] double latency_ms() const { return quantile(latencies_ms_, 0.9); }

  private:
    Status start() {
        KEEL_TRY(const MigrationJobs jobs, read_migration_jobs(source_));
        for (const MigrationJob& job : jobs.all) older_jobs_.insert(job.name);
        client::Command command{"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"};
        client::append_ranges(command, move_.slots);
        command.insert(command.end(), {"NODE", move_.target});
        KEEL_TRY(source_.call(command));
        return {};
    }

    Result<MigrationJob> read_job() {
        KEEL_TRY(const MigrationJobs jobs, read_migration_jobs(source_));
        for (const MigrationJob& job : jobs.all) {
            if (job.is_export && job.slots == move_.slots && !older_jobs_.contains(job.name)) return job;
        }
        return Error{fmt::format("node {} no longer lists it", source_.name())};
    }

    // A running job has no time limit here, because the servers fail one that stalls.
    Result<MigrationJob> poll_until_finished() {
        double seen_s = now_s();
        double reported_s = seen_s;
        bool is_cancelled = false;
        for (int probes = 1;; probes = std::min(probes + 1, kMaxProbesPerPoll)) {
            for (int i = 0; i < probes && interrupting_signal() == 0; ++i) {
                latencies_ms_.push_back(probe_latency_ms(source_, target_));
                std::this_thread::sleep_for(kProbeInterval);
            }
            Result<MigrationJob> job = read_job();
            if (job && !job->is_running()) return job;
            if (job) seen_s = now_s();
            if (!job && (now_s() - seen_s > timeout_s_ || interrupting_signal() != 0)) return lost(job.error());
            if (now_s() - reported_s >= kProgressSeconds) {
                print_progress("  " + (job ? state_text(*job) : std::string{job.error().text()}));
                reported_s = now_s();
            }
            if (interrupting_signal() == 0) continue;
            if (!is_cancelled) cancel();
            is_cancelled = true;
            std::this_thread::sleep_for(kProbeInterval);
        }
    }

    // This cancels all exports of the source. No other was running when the moves began.
    void cancel() {
        print_progress("Cancelling the running migration");
        static_cast<void>(source_.send({"CLUSTER", "CANCELSLOTMIGRATIONS"}));  // it may have just finished
    }

    [[nodiscard]] Error lost(const Error& cause) const {
        return Error{
            fmt::format("the result of the migration of slots {} is unknown: {}. The servers complete it or "
                        "roll it back; check with keel-cluster status, and repeat the command",
                        client::short_ranges_text(move_.slots), cause.text())};
    }

    static std::string state_text(const MigrationJob& job) {
        return job.keys_total > 0 ? fmt::format("{}, {} of {} keys", job.state, job.keys_sent, job.keys_total)
                                  : job.state;
    }

    Peer& source_;
    Peer& target_;
    const Move& move_;
    double timeout_s_;
    std::set<std::string> older_jobs_;
    std::vector<double> latencies_ms_;
};

class Migrator {
  public:
    Migrator(Cluster& cluster, const Load& load, const Options& options, std::size_t total_slots)
        : cluster_(cluster),
          load_(load),
          allows_weaker_(options.allow_weaker),
          throttle_(options.max_latency_rise_ms),
          total_slots_(total_slots) {}

    Status run(const Move& move) {
        KEEL_TRY(const Member* const source_member, cluster_.reachable(move.source));
        KEEL_TRY(const Member* const target_member, cluster_.reachable(move.target));
        Peer& source = *source_member->peer;
        Peer& target = *target_member->peer;
        std::vector<double> probes(kBaselineProbes);
        for (double& probe : probes) probe = probe_latency_ms(source, target);
        const double baseline_ms = quantile(probes, 0.5);

        for (client::Slots left = move.slots; left.any();) {
            KEEL_TRY(pause());
            const Move part{move.source, move.target, next_batch(left)};
            KEEL_TRY(check_free_memory(target, load_.sum(Metric::memory, part.slots)));
            KEEL_TRY(check_protection(cluster_, part, allows_weaker_));
            KEEL_TRY(wait_for("the search definitions", cluster_.timeout_s(),
                              [&] { return compare_search_definitions(source, target); }));
            Batch batch{source, target, part, cluster_.timeout_s()};
            KEEL_TRY(const MigrationJob job, batch.run());
            left &= ~part.slots;
            moved_slots_ += part.slots.count();
            print_batch(part, job);
            rise_ms_ = batch.latency_ms() - baseline_ms;
            throttle_.record_batch(rise_ms_);
            KEEL_TRY(wait_for_new_owner(part));
        }
        return {};
    }

    [[nodiscard]] std::size_t moved_slots() const { return moved_slots_; }

  private:
    Status pause() {
        if (throttle_.pause_s() > 0)
            print_progress(fmt::format("Latency rose by {:.1f} ms: pausing for {} s, then moving at most {} at a time",
                                       rise_ms_, throttle_.pause_s(), bytes_text(throttle_.batch_bytes())));
        return sleep_for(throttle_.pause_s());
    }

    // At least one slot.
    [[nodiscard]] client::Slots next_batch(const client::Slots& left) const {
        client::Slots batch;
        double bytes = 0;
        for (const unsigned slot : client::slots_in(left)) {
            const double slot_bytes = load_.slots[slot].bytes;
            if (bytes > 0 && slot_bytes > 0 && bytes + slot_bytes > throttle_.batch_bytes()) break;
            batch.set(slot);
            bytes += slot_bytes;
        }
        return batch;
    }

    void print_batch(const Move& part, const MigrationJob& job) const {
        std::string waits = job.pause_ms < 0 ? "" : fmt::format("; writes paused for {} ms", job.pause_ms);
        if (job.write_delay_ms > 0) waits += fmt::format("; some waited {} ms for the snapshot", job.write_delay_ms);
        print_progress(fmt::format("[{:3}%] Moved {} ({}) from {} to {}{}", 100 * moved_slots_ / total_slots_,
                                   counted(part.slots.count(), "slot"),
                                   bytes_text(load_.sum(Metric::memory, part.slots)), cluster_.name_of(part.source),
                                   cluster_.name_of(part.target), waits));
    }

    // After a failover of the target, the new owner is another node of its shard.
    Status wait_for_new_owner(const Move& part) {
        return cluster_.wait_until("the nodes to agree on the new owner", [&] {
            const Member* const source = cluster_.find(part.source);
            const client::Slots pending =
                (cluster_.unassigned_slots() | (source != nullptr ? source->slots : client::Slots{})) & part.slots;
            return pending.none() ? ""
                                  : fmt::format("slots {} are not with the target", client::short_ranges_text(pending));
        });
    }

    Cluster& cluster_;
    const Load& load_;
    bool allows_weaker_;
    Throttle throttle_;
    double rise_ms_ = 0;
    std::size_t total_slots_;
    std::size_t moved_slots_ = 0;
};

}  // namespace

Status migrate(Cluster& cluster, const std::vector<Move>& moves, const Load& load, const Options& options) {
    if (moves.empty()) return {};
    KEEL_TRY(wait_until_settled(cluster));
    KEEL_TRY(check_moves(cluster, moves, load, options.allow_weaker));
    warn_of_unreplicated_targets(cluster, moves);
    std::size_t total_slots = 0;
    for (const Move& move : moves) total_slots += move.slots.count();
    Migrator migrator{cluster, load, options, total_slots};
    for (const Move& move : moves) {
        if (const Status moved = migrator.run(move); !moved)
            return Error{fmt::format("after moving {} of {}: {}", migrator.moved_slots(), counted(total_slots, "slot"),
                                     moved.error().text())};
    }
    return {};
}

}  // namespace keel::cluster_tool
