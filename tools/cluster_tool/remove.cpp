// SPDX-License-Identifier: BSD-3-Clause
//
// `remove`:
//
//     check -> (drain) -> forget dead nodes -> assign lost slots -> drain -> reattach replicas -> reset -> forget -> new IDs
//
// Slots move before any replica leaves, because a shard with voters needs its majority to export them. A node is reset
// before it is forgotten: as long as the cluster lists it, a repeated command finds it and continues. The reset also
// takes it off its voter list. The final hard reset gives it a new ID, which is not banned, so it can be added again at
// once.
#include <fmt/core.h>

#include <algorithm>

#include "tools/cluster_tool/commands.h"
#include "tools/cluster_tool/health.h"
#include "tools/cluster_tool/migrator.h"
#include "tools/cluster_tool/proposal.h"

namespace keel::cluster_tool {

namespace {

class Removal {
  public:
    Removal(Cluster& cluster, const Options& options) : cluster_(cluster), options_(options) {}

    Result<Report> run() {
        KEEL_TRY(cluster_.refresh());
        KEEL_TRY(identify_nodes());
        KEEL_TRY(check());
        const Ids orphans = orphaned_replicas();
        // If possible, the moves come first, so that a refusal changes nothing.
        const auto blocks_moves = [this](const Member& member) {
            return dead_.contains(member.id) && (!member.is_failed || member.slots.any());
        };
        if (!options_.accept_data_loss && std::ranges::none_of(cluster_.members(), blocks_moves)) {
            KEEL_TRY(drain());
        }
        KEEL_TRY(reattach_replicas(dead_));
        KEEL_TRY(forget(dead_));
        if (options_.accept_data_loss) {
            KEEL_TRY(assign_lost_slots());
        }
        KEEL_TRY(drain());
        KEEL_TRY(reattach_replicas(live_));
        KEEL_TRY(reset_and_forget());
        return describe(orphans);
    }

  private:
    using Ids = std::set<std::string>;

    [[nodiscard]] bool stays(const Member& member) const { return member.is_reachable() && !live_.contains(member.id); }

    Status identify_nodes() {
        if (cluster_.members().size() == 1 && cluster_.unassigned_slots().all()) {
            notes_.push_back(
                fmt::format("{} is not in a cluster. If one still lists it, name a node of that cluster "
                            "with -h and -p.",
                            options_.seed.text()));
            KEEL_TRY(const std::string id, cluster_.identify(options_.operands.front()));
            if (id.empty()) return Error{notes_.back()};
            return {};
        }
        for (const std::string& name : options_.operands) {
            KEEL_TRY(const std::string id, cluster_.identify(name));
            if (id.empty()) {
                notes_.push_back(fmt::format("{} is not in the cluster.", name));
                continue;
            }
            const Member* const member = cluster_.find(id);
            const bool is_live = member != nullptr && member->is_reachable();
            if (!(is_live ? live_ : dead_).insert(id).second) continue;
            notes_.push_back(is_live ? fmt::format("Removed {}. It is empty and still running.", member->name())
                                     : fmt::format("Removed {}, which is unreachable. Delete its nodes.conf before you "
                                                   "start it again.",
                                                   cluster_.name_of(id)));
        }
        return {};
    }

    Status check() {
        if (live_.empty() && dead_.empty()) return {};
        if (remaining_primaries().empty()) return Error{"no primary would be left in the cluster"};
        for (const Member& member : cluster_.members()) {
            if (dead_.contains(member.id) && member.slots.any()) {
                KEEL_TRY(check_lost_shard(member));
            }
            if (dead_.contains(member.id) && !member.is_failed && !member.is_suspected && !options_.force)
                return Error{fmt::format("{}. The cluster has not marked it as failed; wait for that, or use --force",
                                         member.error)};
            if (live_.contains(member.id) && member.is_replica) {
                KEEL_TRY(check_not_ahead(member));
            }
            if (stays(member) && member.slots.any() && !options_.force) {
                KEEL_TRY(check_voters(member));
            }
            if (!member.is_reachable() && member.slots.any() && !dead_.contains(member.id)) {
                KEEL_TRY(check_last_copy(member));
            }
        }
        return {};
    }

    [[nodiscard]] Status check_lost_shard(const Member& primary) const {
        if (!primary.is_failed && !primary.is_suspected)
            return Error{fmt::format("{}. It has slots, and the cluster has not marked it as failed", primary.error)};
        for (const Member& replica : cluster_.members()) {
            const bool is_dead = !replica.is_reachable() && (replica.is_failed || replica.is_suspected);
            if (replica.primary != primary.id || is_dead) continue;
            return Error{
                fmt::format("node {} has failed, but its replica {} has not taken over. Wait for that, or run "
                            "CLUSTER FAILOVER TAKEOVER on the replica",
                            primary.name(), replica.name())};
        }
        if (options_.accept_data_loss) return {};
        return Error{
            fmt::format("node {} has failed, and no replica has its {}. Restart it, or give up their keys "
                        "with --accept-data-loss",
                        primary.name(), counted(primary.slots.count(), "slot"))};
    }

    // The replica of an unreachable primary may have the only copy of its slots.
    [[nodiscard]] Status check_last_copy(const Member& primary) const {
        for (const Member& replica : cluster_.members()) {
            if (replica.primary != primary.id || !live_.contains(replica.id)) continue;
            return Error{
                fmt::format("{}. Its replica {} may have the only copy of its keys", primary.error, replica.name())};
        }
        return {};
    }

    // So may the replica of a primary that has restarted empty.
    [[nodiscard]] Status check_not_ahead(const Member& replica) const {
        const Member* const primary = cluster_.find(replica.primary);
        if (primary == nullptr || !primary->is_reachable() || primary->slots.none()) return {};
        KEEL_TRY(const client::InfoFields own, replica.peer->info());
        KEEL_TRY(const client::InfoFields primarys, primary->peer->info());
        if (own.text("master_link_status") == "up" || count_keys(own) == 0 || count_keys(primarys) > 0) return {};
        return Error{
            fmt::format("node {} has keys, and its primary {} has none. Wait until it has taken over or resynced",
                        replica.name(), primary->name())};
    }

    // A live voter leaves the list when it is reset. A dead one stays on it until a new replica replaces it.
    [[nodiscard]] Status check_voters(const Member& primary) const {
        KEEL_TRY(const client::InfoFields info, primary.peer->info());
        std::size_t leaving = 0;
        std::size_t listed = 0;
        std::size_t online = 0;
        for (const auto& [name, value] : info.values) {
            if (!name.starts_with("consistency_voter") || name == "consistency_voters") continue;
            const client::InfoFields voter{value, ",", '='};
            if (is_leaving_replica(primary, voter)) {
                ++leaving;
                continue;
            }
            ++listed;
            online += voter.text("self") == "1" || voter.text("state") == "online" ? 1U : 0U;
        }
        if (leaving == 0 || (online >= 2 && 2 * online > listed)) return {};
        return Error{fmt::format(
            "the shard of {} would be left with {} of {} online, and refuse {}. Add a replica "
            "first, or use --force",
            primary.name(), online, counted(listed, "voter"), listed == 1 ? "QUORUM and STRONG" : "writes")};
    }

    [[nodiscard]] bool is_leaving_replica(const Member& primary, const client::InfoFields& voter) const {
        const client::Address address{voter.text("ip"), client::parse_port(voter.text("port")).value_or(0)};
        return std::any_of(cluster_.members().begin(), cluster_.members().end(), [&](const Member& member) {
            return live_.contains(member.id) && member.primary == primary.id && member.address.port == address.port &&
                   (member.address.host == address.host || member.hostname == address.host);
        });
    }

    [[nodiscard]] std::vector<const Member*> remaining_primaries() const {
        std::vector<const Member*> primaries;
        for (const Member& member : cluster_.members()) {
            if (stays(member) && !member.is_replica) primaries.push_back(&member);
        }
        return primaries;
    }

    [[nodiscard]] Ids orphaned_replicas() const {
        Ids ids;
        for (const Member& member : cluster_.members()) {
            if (stays(member) && (live_.contains(member.primary) || dead_.contains(member.primary)))
                ids.insert(member.id);
        }
        return ids;
    }

    Status forget(const Ids& ids) {
        if (ids.empty()) return {};
        for (const std::string& id : ids) cluster_.exclude(id);
        return cluster_.wait_until("the nodes to forget it", [&]() -> Result<std::string> {
            std::string pending;
            for (const Member& member : cluster_.members()) {
                for (const std::string& id : ids) {
                    if (member.view.find(id) == nullptr) continue;
                    KEEL_TRY(const ReplyValue reply, member.peer->send({"CLUSTER", "FORGET", id}));
                    if (reply.is_error() && !reply.text.starts_with("ERR"))
                        return Error{fmt::format("node {} refused CLUSTER FORGET: {}", member.name(), reply.text)};
                    pending = fmt::format("{} still lists {}: {}", member.name(), id, reply.text);
                }
            }
            return pending;
        });
    }

    Status assign_lost_slots() {
        KEEL_TRY(cluster_.wait_for_agreement());
        lost_ = cluster_.unassigned_slots();
        if (lost_.none()) return {};
        std::vector<const Member*> primaries = remaining_primaries();
        if (primaries.empty()) return Error{"no primary is left to take the slots"};
        const std::vector<client::Slots> shares = client::divide(lost_, primaries.size());
        for (std::size_t i = 0; i < primaries.size(); ++i) {
            if (shares[i].none()) continue;
            client::Command command{"CLUSTER", "ADDSLOTSRANGE"};
            client::append_ranges(command, shares[i]);
            KEEL_TRY(primaries[i]->peer->call(command));
        }
        notes_.push_back(fmt::format("The keys of slots {} are lost. Other primaries now serve these slots.",
                                     client::short_ranges_text(lost_)));
        return cluster_.wait_until("the nodes to agree", [this] {
            return std::string{cluster_.unassigned_slots().any() ? "some slots have no owner" : ""};
        });
    }

    Status drain() {
        const auto has_slots = [this](const Member& member) { return live_.contains(member.id) && member.slots.any(); };
        if (std::none_of(cluster_.members().begin(), cluster_.members().end(), has_slots)) return {};
        KEEL_TRY(const Proposal proposal, propose(cluster_, options_, Scope{"", live_}));
        KEEL_TRY(migrate(cluster_, proposal.plan.moves, proposal.load, options_));
        moves_.add(cluster_, proposal.plan.moves, proposal.load);
        return {};
    }

    // A replica whose primary leaves goes to the primary with the fewest replicas.
    Status reattach_replicas(const Ids& primaries) {
        std::map<std::string, std::size_t> replica_counts;
        for (const Member* const primary : remaining_primaries()) replica_counts[primary->id] = 0;
        for (const Member& member : cluster_.members()) {
            if (stays(member) && replica_counts.contains(member.primary)) ++replica_counts[member.primary];
        }
        for (const Member& member : cluster_.members()) {
            if (!stays(member) || !primaries.contains(member.view.self().primary)) continue;
            const auto fewest = std::min_element(replica_counts.begin(), replica_counts.end(),
                                                 [](const auto& a, const auto& b) { return a.second < b.second; });
            if (fewest == replica_counts.end()) return Error{"no primary is left to take the replicas"};
            KEEL_TRY(member.peer->call({"CLUSTER", "REPLICATE", fewest->first}));
            ++fewest->second;
        }
        return {};
    }

    Status reset_and_forget() {
        std::vector<const Member*> members;
        for (const std::string& id : live_) {
            KEEL_TRY(const Member* const member, cluster_.reachable(id));
            members.push_back(member);
        }
        std::stable_partition(members.begin(), members.end(), [](const Member* member) { return member->is_replica; });
        std::vector<Peer*> peers;
        for (const Member* const member : members) {
            KEEL_TRY(
                wait_for("the node to be reset", cluster_.timeout_s(), [member] { return try_reset(*member->peer); }));
            peers.push_back(member->peer);
        }
        KEEL_TRY(forget(live_));
        for (Peer* const peer : peers) KEEL_TRY(peer->call({"CLUSTER", "RESET", "HARD"}));
        return {};
    }

    // A drained primary refuses the reset until it has deleted the moved keys.
    static Result<std::string> try_reset(Peer& peer) {
        KEEL_TRY(const client::View view, peer.view());
        if (view.self().slots.any())
            return Error{fmt::format("node {} has received slots meanwhile. Repeat the command", peer.name())};
        KEEL_TRY(const ReplyValue reply, peer.send({"CLUSTER", "RESET", "SOFT"}));
        if (!reply.is_error()) return std::string{};
        const std::string refusal = fmt::format("node {} refused CLUSTER RESET: {}", peer.name(), reply.text);
        if (reply.text.starts_with("NOPERM")) return Error{refusal};
        return refusal;
    }

    Report describe(const Ids& orphans) {
        for (const Member& member : cluster_.members()) {
            if (!orphans.contains(member.id)) continue;
            notes_.push_back(fmt::format("{} is now a replica of {}. Its first sync may still be running.",
                                         member.name(), cluster_.name_of(member.primary)));
        }
        Report report;
        moves_.write("Moved", report);
        std::vector<std::string> removed{live_.begin(), live_.end()};
        removed.insert(removed.end(), dead_.begin(), dead_.end());
        report.json.texts("removed", removed).text("lost_ranges", client::ranges_text(lost_));
        report.add_messages("notes", "", notes_);
        report.add_messages("warnings",
                            "Warning: ", removed.empty() ? std::vector<std::string>{} : find_warnings(cluster_));
        return report;
    }

    Cluster& cluster_;
    const Options& options_;
    Ids live_;
    Ids dead_;
    client::Slots lost_;
    MoveList moves_;
    std::vector<std::string> notes_;
};

}  // namespace

Result<Report> run_remove(const client::Connector& connector, const Options& options) {
    Cluster cluster{connector, options.seed, options.timeout_s};
    return Removal{cluster, options}.run();
}

}  // namespace keel::cluster_tool
