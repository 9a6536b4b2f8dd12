// SPDX-License-Identifier: BSD-3-Clause
//
// Which replica a failover promotes. The newest data wins, and `replica-priority` decides between equals.
#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "sentinel/group.h"

namespace keel::sentinel {

bool Group::has_voters() const {
    const ServerReport& primary = primary_->report;
    if (primary.is_primary && !primary.is_loading && lineage_.includes(primary)) return primary.has_voters;
    return std::any_of(replicas_.begin(), replicas_.end(), [this](const auto& replica) {
        return replica->has_current_report() && replica->report.has_voters && !may_be_foreign(*replica);
    });
}

const char* Group::disqualification(const Instance& replica, std::int64_t since_us, bool is_forced) const {
    const ServerReport& report = replica.report;
    const Instance& primary = *primary_;
    if (!replica.is_connected) return "is disconnected";
    if (replica.is_sdown) return "is down";
    if (!replica.has_current_report() || replica.info_us <= since_us) return "has not replied to INFO";
    if (replica.is_loading()) return "is loading";
    if (report.is_primary && primary.has_current_report() && !report.run_id.empty() &&
        report.run_id == primary.report.run_id)
        return "has the run id of the primary";
    if (may_be_foreign(replica)) return "belongs to another replication group";
    // It has taken over already, by FAILOVER or an election of voters.
    if (report.is_primary && primary.report.link_up && !is_foreign(primary) && replicates_from(primary, replica))
        return nullptr;
    if (lineage_.is_elected_successor(report, primary.report)) return nullptr;
    if (report.priority == 0) return "has priority 0";
    // After a stall, a replaced primary reports its priority only when the other voters have told it of its successor.
    // They may be gone, so the wait is limited. If the successor has lost the data, this copy counts at once.
    constexpr std::int64_t kStepDownUs = 5 * kSecondUs;
    const std::int64_t now_us = clock_.steady_us();
    const bool may_step_down = replica.awaits_demotion && report.is_primary && report.is_voter &&
                               now_us - replica.sdown_changed_us < kStepDownUs;
    if (may_step_down && !is_forced && diverged_us_ == 0) return "is a replaced primary that has just returned";
    if (!report.is_voter && !replica.was_promoted && has_voters()) return "is not a voter";
    // A planned failover must not replace a working primary with older data.
    const bool primary_works =
        primary.has_current_report() && primary.report.is_primary && !primary.is_sdown && !primary.is_loading();
    if (is_forced && primary_works && !report.link_up) return "is not in sync with the primary";
    // The primary would copy its data on returning. Only the operator can decide that the primary will not return.
    const bool is_operators_choice = replica.was_promoted || (is_forced && primary.is_sdown);
    if (!lineage_.includes(report) && (report.began_empty || primary_data_ == PrimaryData::lost) &&
        !is_operators_choice)
        return "lacks the group's data (SENTINEL FAILOVER promotes it anyway while the primary is down)";
    std::int64_t failed_us = primary.is_sdown ? primary.sdown_changed_us : now_us;
    if (primary.info_us != 0 && !primary.report.is_primary) failed_us = std::min(failed_us, primary.role_us);
    if (report.link_down_s * 1000 > (now_us - failed_us) / kMsUs + 10 * settings_.down_after_ms)
        return "has been disconnected from the primary for too long";
    return nullptr;
}

Instance* Group::best_replica(std::int64_t since_us, bool is_forced) const {
    const auto rank = [this, is_forced](const Instance& replica) {
        const ServerReport& report = replica.report;
        const std::int64_t generation = lineage_.generation(report);
        // An earlier failover, the voters or the operator have promoted it, and other servers replicate from it.
        const bool has_taken_over =
            report.is_primary && !report.replicas.empty() && generation == lineage_.latest_generation();
        // In a handover it catches up first, so its priority ranks before its offset.
        const bool can_catch_up =
            is_forced && !primary_->is_sdown && report.link_up && replicates_from(replica, *primary_);
        return std::tuple{lineage_.includes(report),
                          lineage_.is_elected_successor(report, primary_->report) ? report.voter_epoch : 0,
                          can_catch_up,
                          has_taken_over,
                          settings_.priority_first || can_catch_up ? -report.priority : 0,
                          generation,
                          lineage_.shared_offset(report),
                          replica.was_promoted,
                          -report.priority};
    };
    Instance* best = nullptr;
    for (const auto& replica : replicas_) {
        if (disqualification(*replica, since_us, is_forced) != nullptr) continue;
        const bool is_better = best == nullptr || rank(*replica) > rank(*best) ||
                               (rank(*replica) == rank(*best) && replica->report.run_id < best->report.run_id);
        if (is_better) best = replica.get();
    }
    return best;
}

bool Group::has_replica_with_data(std::int64_t since_us) const {
    return std::any_of(replicas_.begin(), replicas_.end(), [&](const auto& replica) {
        // Voters do not replicate from a server outside their group, even if they have no keys.
        return (replica->report.has_keys || replica->report.is_voter) && lineage_.includes(replica->report) &&
               disqualification(*replica, since_us, false) == nullptr;
    });
}

void Group::log_candidates() {
    std::string text;
    for (const auto& replica : replicas_) {
        const ServerReport& report = replica->report;
        const char* const reason = disqualification(*replica, state_us_, is_forced_);
        text += fmt::format("{}{} ", text.empty() ? "" : ", ", label(replica->address));
        text += reason != nullptr ? reason : fmt::format("(offset {}, priority {})", report.offset, report.priority);
    }
    host_.log(fmt::format("Candidates for {}: {}", name_, text.empty() ? "no replica is known" : text));
}

}  // namespace keel::sentinel
