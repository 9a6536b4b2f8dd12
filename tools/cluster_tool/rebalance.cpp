// SPDX-License-Identifier: BSD-3-Clause
//
// `plan`, `apply` and `apply --watch`.
#include <fmt/core.h>

#include <cerrno>
#include <cstring>
#include <fstream>

#include "tools/cluster_tool/commands.h"
#include "tools/cluster_tool/migrator.h"
#include "tools/cluster_tool/preflight.h"
#include "tools/cluster_tool/proposal.h"
#include "tools/cluster_tool/watch_policy.h"

namespace keel::cluster_tool {

namespace {

// Sizes are estimates and rates are samples, so `apply` measures again after its moves, and corrects them.
constexpr int kMaxRounds = 3;

Status save_plan(const std::string& path, const SavedPlan& plan) {
    std::ofstream file{path};
    file << plan_file_text(plan);
    file.close();
    if (!file) return Error{fmt::format("cannot write {}: {}", path, std::strerror(errno))};
    return {};
}

Result<SavedPlan> load_plan(const std::string& path) {
    std::ifstream file{path};
    std::string text(std::size_t{4} << 20, '\0');  // more than a line for each slot
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
    if (!file.is_open() || file.bad()) return Error{fmt::format("cannot read {}: {}", path, std::strerror(errno))};
    text.resize(static_cast<std::size_t>(file.gcount()));
    Result<SavedPlan> plan = parse_plan_file(text);
    if (!plan) return Error{fmt::format("{} is not a valid plan: {}", path, plan.error().text())};
    return plan;
}

Result<Report> apply_saved_plan(Cluster& cluster, const Options& options) {
    KEEL_TRY(const SavedPlan plan, load_plan(options.plan_file));
    KEEL_TRY(wait_until_settled(cluster));
    KEEL_TRY(const std::vector<Move> moves, remaining_moves(plan, cluster.slot_map()));
    KEEL_TRY(const Load load, measure_slots(cluster, 0));
    KEEL_TRY(migrate(cluster, moves, load, options));
    MoveList done;
    done.add(cluster, moves, load);
    Report report;
    done.write("Moved", report);
    if (done.empty()) report.lines.emplace_back("Nothing in the plan remains to be moved.");
    return report;
}

// A source frees the moved keys in the background. Until then, its mean key size is wrong.
Status wait_for_deletions(const Cluster& cluster) {
    const Status finished = wait_for("the sources to delete the moved keys", cluster.timeout_s(), [&] {
        for (const Member& member : cluster.members()) {
            if (!member.is_reachable() || member.is_replica) continue;
            const Result<client::InfoFields> info = member.peer->info();
            if (info && info->number("lazyfree_pending_objects") > 0) return member.name() + " is freeing memory";
        }
        return std::string{};
    });
    return finished ? Status{} : sleep_for(0);  // a busy node may always have something to free
}

// One sample of --watch. Prints a report after moves, and when the cluster's state differs from the last one reported.
class Watcher {
  public:
    Watcher(Cluster& cluster, const Options& options) : cluster_(cluster), options_(options) {}

    Status observe(const Proposal& proposal) {
        if (is_rate(proposal.metric) && !is_busy(proposal, options_.sample_s)) {
            policy_.skip();
            print_on_change("idle", "The cluster is idle.");
            return {};
        }
        const std::vector<Move> moves = policy_.observe(proposal.input);
        if (!moves.empty()) return rebalance(moves, proposal);
        if (!proposal.plan.moves.empty()) {
            print_on_change("uneven", fmt::format("The load is uneven. Slots move if that lasts for {} samples.",
                                                  policy_.required_samples()));
        } else if (const char* const event = proposal.plan.is_balanced ? "balanced" : "blocked"; last_event_ != event) {
            Report report = begin_report(event);
            report_nodes(cluster_, proposal, report);
            report_verdict(cluster_, proposal, options_, report);
            print_report(report, options_.json);
        }
        return {};
    }

    void note_error(const Error& error) {
        policy_.skip();
        if (last_event_ == "error" && last_error_ == error.text()) return;
        last_error_ = error.text();
        Report report = begin_report("error");
        report.json.text("error", last_error_);
        report.lines.push_back("Not rebalancing: " + last_error_);
        print_report(report, options_.json);
    }

  private:
    Status rebalance(const std::vector<Move>& moves, const Proposal& proposal) {
        KEEL_TRY(migrate(cluster_, moves, proposal.load, options_));
        MoveList done;
        done.add(cluster_, moves, proposal.load);
        Report report = begin_report("moved");
        done.write("Moved", report);
        print_report(report, options_.json);
        return wait_for_deletions(cluster_);
    }

    Report begin_report(Bytes event) {
        last_event_ = event;
        Report report;
        report.json.text("event", event);
        return report;
    }

    void print_on_change(Bytes event, const std::string& line) {
        if (last_event_ == event) return;
        Report report = begin_report(event);
        report.lines.push_back(line);
        print_report(report, options_.json);
    }

    Cluster& cluster_;
    const Options& options_;
    WatchPolicy policy_;
    std::string last_event_;
    std::string last_error_;
};

}  // namespace

Result<Report> run_plan(const client::Connector& connector, const Options& options) {
    Cluster cluster{connector, options.seed, options.timeout_s};
    KEEL_TRY(const Proposal proposal, propose(cluster, options));
    const std::vector<Move>& moves = proposal.plan.moves;
    if (!options.save_file.empty()) {
        KEEL_TRY(save_plan(options.save_file, SavedPlan{cluster.slot_map(), moves}));
    }
    Report report;
    report_nodes(cluster, proposal, report);
    MoveList planned;
    planned.add(cluster, moves, proposal.load);
    planned.write("The plan moves", report);
    report_verdict(cluster, proposal, options, report);
    std::vector<std::string> problems;
    if (const Status checked = check_moves(cluster, moves, proposal.load, options.allow_weaker); !checked) {
        KEEL_TRY(sleep_for(0));
        problems.emplace_back(checked.error().text());
        report.status = ExitStatus::needs_attention;
    }
    report.add_messages("problems", "The plan cannot be applied: ", problems);
    return report;
}

Result<Report> run_apply(const client::Connector& connector, const Options& options) {
    Cluster cluster{connector, options.seed, options.timeout_s};
    if (!options.plan_file.empty()) return apply_saved_plan(cluster, options);
    KEEL_TRY(Proposal proposal, propose(cluster, options));
    Options fixed = options;
    fixed.metric = proposal.metric;
    MoveList done;
    for (int round = 0; round < kMaxRounds && !proposal.plan.moves.empty(); ++round) {
        KEEL_TRY(migrate(cluster, proposal.plan.moves, proposal.load, options));
        done.add(cluster, proposal.plan.moves, proposal.load);
        KEEL_TRY(wait_for_deletions(cluster));
        Result<Proposal> next = propose(cluster, fixed);
        if (!next)
            return Error{fmt::format("the slots have moved, but the result is unchecked: {}", next.error().text())};
        proposal = *std::move(next);
    }
    Report report;
    report_nodes(cluster, proposal, report);
    done.write("Moved", report);
    if (proposal.plan.moves.empty()) {
        report_verdict(cluster, proposal, options, report);
        return report;
    }
    const Bytes cause = is_rate(proposal.metric)
                            ? "It changes between samples: use a longer --sample, or --watch."
                            : "The data is changing, or a few big keys distort the estimated sizes of slots.";
    report.lines.push_back(fmt::format("The load is still uneven after {} rounds. {}", kMaxRounds, cause));
    report.json.boolean("balanced", false).objects("obstacles", {});
    report.status = ExitStatus::needs_attention;
    return report;
}

// An error before the first sample ends the command, because it is probably in the arguments. Later ones are reported.
Status run_watch(const client::Connector& connector, const Options& options) {
    Cluster cluster{connector, options.seed, options.timeout_s};
    Result<Proposal> proposal = propose(cluster, options);
    if (!proposal) return proposal.error();
    Options fixed = options;
    if (is_rate(proposal->metric)) fixed.metric = proposal->metric;
    Watcher watcher{cluster, fixed};
    while (true) {
        const Status observed = proposal ? watcher.observe(*proposal) : Status{proposal.error()};
        if (interrupting_signal() != 0) return {};
        if (!observed) watcher.note_error(observed.error());
        // Measuring a rate takes a sample period of its own.
        if ((!observed || !is_rate(proposal->metric)) && !sleep_for(options.sample_s)) return {};
        proposal = propose(cluster, fixed);
    }
}

}  // namespace keel::cluster_tool
