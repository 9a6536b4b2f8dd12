// SPDX-License-Identifier: BSD-3-Clause
//
// Periodic requests, their replies, and failure detection (SDOWN and ODOWN).
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "sentinel/group.h"

namespace keel::sentinel {

namespace {

bool is_auth_error(const Answer& answer) {
    const std::string& text = answer.text;
    return answer.is_error &&
           (text.starts_with("NOAUTH") || text.starts_with("NOPERM") || text.starts_with("WRONGPASS"));
}

}  // namespace

// ---- Requests

void Group::send_periodic_requests(Instance& instance) {
    if (!instance.is_connected) return;
    const std::int64_t now_us = clock_.steady_us();
    const Times& times = common_.times;
    // The period adds to the time that detecting a failure takes.
    const std::int64_t ping_us = std::max(std::min(settings_.down_after_ms / 5, times.ping_ms) * kMsUs, kTickUs);
    if (now_us - instance.ping_sent_us >= ping_us) {
        instance.ping_sent_us = now_us;
        if (instance.ping_pending_us == 0) instance.ping_pending_us = now_us;
        host_.send(instance, RequestKind::ping, {"PING"});
    }
    if (instance.kind != Instance::Kind::sentinel &&
        (instance.info_sent_us == 0 || now_us - instance.info_sent_us >= info_period_us(instance)))
        request_info(instance);
    if (now_us - instance.hello_sent_us >= times.publish_ms * kMsUs) send_hello(instance);
}

std::int64_t Group::info_period_us(const Instance& server) const {
    if (state_ == State::reconf_replicas || &server == promoted_) return kFailoverTickUs;
    if (state_ == State::wait_promotion && server.pause_end_us != 0) return kTickUs;  // it may abort FAILOVER
    const std::int64_t usual_us = common_.times.info_ms * kMsUs;
    bool is_urgent = diverged_us_ != 0 || server.report.is_loading || primary_->rejects_ping_us != 0;
    if (server.kind == Instance::Kind::replica) {
        is_urgent =
            is_urgent || is_odown_ || state_ != State::none || !server.report.link_up || is_misconfigured(server);
        // Voters may be electing a successor.
        const bool is_primary_in_doubt =
            !primary_->report.has_majority || primary_->silence_us(clock_.steady_us()) > kSecondUs;
        is_urgent = is_urgent || (server.report.has_voters && is_primary_in_doubt);
    } else {
        // Replicas tend to join together, and without one there is no failover.
        const bool is_growing =
            replicas_.empty() || (replica_added_us_ != 0 && clock_.steady_us() - replica_added_us_ < 2 * usual_us);
        const bool is_outdated = std::any_of(replicas_.begin(), replicas_.end(), [this](const auto& replica) {
            const bool has_new_id = replica->report.link_up && !lineage_.includes(replica->report);
            return is_misconfigured(*replica) || (has_new_id && replica->is_connected && !is_foreign(*replica));
        });
        is_urgent = is_urgent || is_growing || is_outdated || !server.report.is_primary || server.report.has_voters;
    }
    return is_urgent ? std::min(kSecondUs, usual_us) : usual_us;
}

void Group::request_info(Instance& server) {
    if (!server.is_connected) return;
    server.info_sent_us = clock_.steady_us();
    host_.send(server, RequestKind::info, {"INFO"});
}

// The peer may have lost the connection without a FIN or RST, and be reachable over a new one.
void Group::reconnect_if_silent(Instance& instance) {
    if (!instance.is_connected || instance.ping_pending_us == 0) return;
    const std::int64_t now_us = clock_.steady_us();
    if (now_us - instance.connected_us < common_.times.min_link_reconnect_ms * kMsUs) return;
    const std::int64_t silent_us =
        now_us - std::max({instance.ping_pending_us, instance.last_reply_us, instance.connected_us});
    if (silent_us > settings_.down_after_ms * kMsUs / 2) host_.reconnect(instance);
}

// Finds missing ACL permissions before a failover needs them. The arguments are invalid, so nothing changes.
void Group::probe_permissions(Instance& server) {
    host_.send(server, RequestKind::acl_probe, {"MULTI"});
    host_.send(server, RequestKind::acl_probe, {"EXEC"});
    host_.send(server, RequestKind::acl_probe, {"SLAVEOF", "acl", "probe"});
    host_.send(server, RequestKind::acl_probe, {"CLIENT", "KILL", "TYPE", "acl-probe"});
    host_.send(server, RequestKind::acl_probe, {"CLIENT", "PAUSE", "acl-probe"});
    host_.send(server, RequestKind::acl_probe, {"FAILOVER", "TIMEOUT", "0"});
}

void Group::ask_other_sentinels(bool at_once) {
    const std::int64_t now_us = clock_.steady_us();
    const std::int64_t ask_us = common_.times.ask_ms * kMsUs;
    const bool wants_votes = state_ == State::wait_start;
    const std::int64_t period_us = wants_votes || !is_odown_ ? std::min(kTickUs, ask_us) : ask_us;
    for (const auto& sentinel : sentinels_) {
        if (now_us - sentinel->down_reply_us > 5 * ask_us) {
            sentinel->reports_primary_down = false;
            sentinel->leader.clear();
        }
        const bool is_due = at_once || now_us - sentinel->down_query_us >= period_us;
        if ((!primary_->is_sdown && !wants_votes) || !sentinel->is_connected || !is_due) continue;
        // This Sentinel has taken over the other's address, and would count its own opinion and vote twice.
        if (common_.has_announced(host_.shown(sentinel->address))) continue;
        sentinel->down_query_us = now_us;
        const repl::Address at = host_.shown(primary_->address);
        // The failover of another group may have raised the current epoch.
        host_.send(*sentinel, RequestKind::is_primary_down,
                   {"SENTINEL", "is-master-down-by-addr", at.host, std::to_string(at.port),
                    std::to_string(wants_votes ? failover_epoch_ : common_.epoch), wants_votes ? common_.id : "*"});
    }
}

// ---- Replies

void Group::on_answer(Instance& instance, RequestKind request, const Answer& answer) {
    if (is_auth_error(answer)) log_auth_error(instance, answer);
    for (const Answer& one : answer.all) {  // of EXEC
        if (is_auth_error(one)) log_auth_error(instance, one);
    }
    switch (request) {
        case RequestKind::ping: return handle_ping_reply(instance, answer);
        case RequestKind::info:
            instance.has_answered_info = true;
            if (!answer.is_error) handle_info(instance, answer.text);
            return;
        case RequestKind::is_primary_down: return handle_down_reply(instance, answer);
        case RequestKind::replicaof_exec:
        case RequestKind::replicaof_retry: return handle_replicaof_reply(instance, request, answer);
        case RequestKind::failover: return handle_failover_reply(answer);
        case RequestKind::hello:
        case RequestKind::command:
        case RequestKind::acl_probe: return;
    }
}

void Group::handle_down_reply(Instance& sentinel, const Answer& answer) {
    // This Sentinel may have taken over the other one's address, and would count itself twice.
    if (answer.all.size() != 3 || host_.known_as(host_.own_address(sentinel)) == sentinel.address) return;
    sentinel.down_reply_us = clock_.steady_us();
    sentinel.reports_primary_down = answer.all[0].number == 1;
    if (answer.all[1].text == "*") return;
    sentinel.leader = answer.all[1].text;
    sentinel.leader_epoch = static_cast<std::uint64_t>(std::max<std::int64_t>(answer.all[2].number, 0));
}

void Group::handle_ping_reply(Instance& instance, const Answer& answer) {
    const std::int64_t now_us = clock_.steady_us();
    const auto track = [now_us](std::int64_t& since_us, bool holds) {
        if (!holds || since_us == 0) since_us = holds ? now_us : 0;
    };
    const auto is_error = [&answer](const char* code) { return answer.is_error && answer.text.starts_with(code); };
    const bool is_pong = !answer.is_error && answer.text == "PONG";
    instance.last_reply_us = now_us;
    if (instance.loading_us != 0 && !is_error("LOADING")) {  // a voter's role is decided only now
        instance.role_us = now_us;
        request_info(instance);
    }
    track(instance.loading_us, is_error("LOADING"));
    // A Sentinel that rejects the password can't vote, so it counts as down.
    track(instance.rejects_ping_us, instance.kind != Instance::Kind::sentinel && is_auth_error(answer));
    if (is_pong) {
        instance.auth_error.clear();
        if (!std::exchange(instance.was_reached, true) && instance.kind == Instance::Kind::sentinel) host_.save();
    }
    if (is_pong || instance.loading_us != 0 || instance.rejects_ping_us != 0 || is_error("MASTERDOWN")) {
        instance.last_ok_reply_us = now_us;
        instance.ping_pending_us = 0;
    } else if (is_error("BUSY") && instance.is_sdown && !std::exchange(instance.script_kill_sent, true)) {
        host_.send(instance, RequestKind::command, {"SCRIPT", "KILL"});
    }
}

void Group::log_auth_error(Instance& instance, const Answer& answer) {
    if (std::exchange(instance.auth_error, answer.text) == answer.text) return;
    host_.log(fmt::format("{} {} of {} rejected a command that failover needs: {}", kind_name(instance.kind),
                          label(instance.address), name_, answer.text));
}

void Group::handle_info(Instance& server, const std::string& text) {
    const std::int64_t now_us = clock_.steady_us();
    const ServerReport before = std::exchange(server.report, ServerReport::read(text));
    ServerReport& report = server.report;
    if (report.is_primary) report.priority = before.priority;
    server.info = text;
    const bool is_first = std::exchange(server.info_us, now_us) == 0;
    const bool has_restarted = !is_first && before.run_id != report.run_id;
    const bool has_new_role = !is_first && before.is_primary != report.is_primary;
    if (is_first || has_restarted || has_new_role || before.primary != report.primary) server.role_us = now_us;
    if (has_new_role) {
        const bool is_expected = report.is_primary == (server.kind == Instance::Kind::primary);
        emit_event(Host::Level::verbose, is_expected ? "+role-change" : "-role-change", server,
                   fmt::format("new reported role is {}", report.is_primary ? "master" : "slave"));
    }
    if (has_restarted) {
        emit_event(Host::Level::notice, "+reboot", server);
        server.foreign_us = 0;
    }
    if (has_restarted || has_new_role) server.was_promoted = report.is_primary && !has_restarted;
    classify(server);
    if (server.kind != Instance::Kind::primary) return;
    if (has_restarted || !report.is_primary) {
        primary_data_ = PrimaryData::unchecked;
        diverged_us_ = 0;
    }
    check_primary_data();
    if (report.is_primary && primary_data_ != PrimaryData::unchecked && !is_foreign(server)) {
        for (const repl::Address& replica : report.replicas) discover_replica(host_.known_as(replica));
        before_reset_.replicas.clear();
        before_reset_.sentinels.clear();
    } else if (report.link_up && lineage_.includes(report)) {  // this Sentinel has missed a failover
        discover_replica(host_.known_as(report.primary));
    }
}

// ---- Failure detection

// Replicas would copy the data of a primary that restarted empty, or of a foreign server at its address. Such a primary is
// down while a replica with the group's data can replace it. Otherwise its data becomes the group's, as with Redis.
void Group::check_primary_data() {
    constexpr std::int64_t kKeepDataMs = 60'000;  // the default of `replica-keep-data-time`
    Instance& primary = *primary_;
    const ServerReport& report = primary.report;
    if (!primary.has_current_report() || !report.is_primary || report.is_loading) return;
    const std::int64_t now_us = clock_.steady_us();
    if (!is_foreign(primary)) primary.primary_run_id = report.run_id;
    if (primary_data_ == PrimaryData::unchecked && !lineage_.includes(report) &&
        (report.began_empty || is_foreign(primary))) {
        primary_data_ = PrimaryData::undecided;
        diverged_us_ = now_us;
        undo_reset();
        for (const auto& replica : replicas_) request_info(*replica);
    }
    if (diverged_us_ != 0) {
        if (state_ == State::wait_promotion || state_ == State::reconf_replicas) return;
        // The other Sentinels may be Redis Sentinels, which never agree to this failover.
        const bool has_time = now_us - diverged_us_ < std::max(kKeepDataMs, settings_.failover_timeout_ms) * kMsUs;
        if (has_time && has_replica_with_data(diverged_us_)) {
            if (std::exchange(primary_data_, PrimaryData::lost) != PrimaryData::lost)
                host_.log(
                    fmt::format("Primary {} of {} restarted without the group's data, which a replica still has. "
                                "Marking it as down",
                                label(primary.address), name_));
            return;
        }
        primary_data_ = PrimaryData::undecided;
        const bool awaits_report = std::any_of(replicas_.begin(), replicas_.end(), [this](const auto& replica) {
            const bool has_reported = replica->has_current_report() && replica->info_us > diverged_us_;
            return !replica->is_sdown && (!has_reported || replica->is_loading());
        });
        if (has_time && awaits_report) return;
        host_.log(fmt::format("Primary {} of {} has a new replication history and stays the primary: {}",
                              label(primary.address), name_,
                              has_time ? "no eligible replica has the earlier data" : "no failover succeeded in time"));
    }
    primary_data_ = PrimaryData::accepted;
    diverged_us_ = primary.foreign_us = 0;
    primary.primary_run_id = report.run_id;
    if (lineage_.record(report)) host_.save();
}

// Whether the primary is down although it replies to PING.
bool Group::is_primary_unusable() const {
    const std::int64_t now_us = clock_.steady_us();
    const std::int64_t down_after_us = settings_.down_after_ms * kMsUs;
    const Instance& primary = *primary_;
    const auto any_replica = [this](const auto& holds) {
        return std::any_of(replicas_.begin(), replicas_.end(),
                           [&](const auto& replica) { return replica->has_current_report() && holds(*replica); });
    };
    if (primary_data_ == PrimaryData::lost) return true;
    // If a Sentinel has promoted the successor, its hello message arrives within that second.
    const auto is_elected = [&](const Instance& one) {
        // Both have a majority if former voters return after a recovery. Their epochs are then not comparable.
        const bool still_leads = primary.report.has_majority && primary.info_us > one.role_us;
        return !still_leads && !one.is_sdown && now_us - one.role_us > kSecondUs &&
               lineage_.is_elected_successor(one.report, primary.report);
    };
    const bool is_planned = is_forced_ && state_ != State::none;
    if (!is_planned && any_replica(is_elected)) return true;
    if (primary.info_us != 0 && !primary.report.is_primary) {
        // After FAILOVER, or an election of voters, it replicates from its successor.
        const bool has_successor =
            any_replica([&](const Instance& one) { return one.report.is_primary && replicates_from(primary, one); });
        const std::int64_t limit_us = is_foreign(primary) ? down_after_us
                                      : has_successor     ? propagation_us()
                                                          : down_after_us + 2 * common_.times.info_ms * kMsUs;
        if (now_us - primary.role_us > limit_us) return true;
    }
    // While a replica is connected to it, only this Sentinel's password is wrong.
    if (primary.rejects_ping_us != 0 && now_us - primary.rejects_ping_us > down_after_us)
        return any_replica([](const Instance&) { return true; }) &&
               !any_replica([&](const Instance& one) { return one.report.link_up && replicates_from(one, primary); });
    if (primary.loading_us == 0) return false;
    if (settings_.reboot_down_after_ms > 0) return now_us - primary.loading_us > settings_.reboot_down_after_ms * kMsUs;
    return now_us - primary.loading_us > down_after_us && has_replica_with_data(0);
}

void Group::check_sdown(Instance& instance) {
    const std::int64_t now_us = clock_.steady_us();
    const bool is_primary = &instance == primary_.get();
    const bool is_sdown =
        instance.silence_us(now_us) > settings_.down_after_ms * kMsUs || (is_primary && is_primary_unusable());
    if (is_sdown == std::exchange(instance.is_sdown, is_sdown)) return;
    instance.sdown_changed_us = now_us;
    instance.script_kill_sent = false;
    emit_event(Host::Level::warning, is_sdown ? "+sdown" : "-sdown", instance);
    if (is_sdown && is_primary) ask_other_sentinels(true);
}

void Group::check_odown() {
    constexpr std::uint64_t kDesyncUs = 300'000;
    if (primary_->is_sdown) undo_reset();
    std::size_t agree = primary_->is_sdown ? 1 : 0;
    for (const auto& sentinel : sentinels_) agree += sentinel->reports_primary_down ? 1 : 0;
    const bool is_odown = primary_->is_sdown && agree >= settings_.quorum;
    if (is_odown == std::exchange(is_odown_, is_odown)) return;
    failed_attempts_ = 0;
    next_futile_attempt_us_ = 0;
    if (!is_odown) return emit_event(Host::Level::warning, "-odown", *primary_);
    odown_us_ = clock_.steady_us();
    emit_event(Host::Level::warning, "+odown", *primary_, fmt::format("#quorum {}/{}", agree, settings_.quorum));
    // A random delay avoids split votes.
    next_attempt_us_ = std::max(next_attempt_us_, odown_us_ + static_cast<std::int64_t>(random_.below(kDesyncUs)));
}

}  // namespace keel::sentinel
