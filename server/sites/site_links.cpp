// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/site_links.h"

#include "protocol/base/background_time.h"
#include "protocol/base/single_line.h"
#include "server/core/scheduler.h"
#include "server/storage/append_log.h"

namespace keel::sites {

void SiteLinks::configure() {
    constexpr std::int64_t kSilenceMs = 3000;
    const std::vector<SitePeer>& peers = deps_.settings.sites.peers;
    // A silent site may have sponsored a join that it could not announce.
    const bool seeks_joins = deps_.keyspace.now() - ms_of(site_.group().frontier()) > kSilenceMs;
    const auto is_wanted = [&](const SitePeer& peer) {
        return peer.name != site_.group().self().name &&
               (seeks_joins || site_.group().find_active(peer.name) != nullptr) && std::ranges::count(peers, peer) != 0;
    };
    inbound_.remove_if([&](const InboundLink& link) { return !is_wanted(link.peer()); });
    for (const SitePeer& peer : peers) {
        if (is_wanted(peer) && std::ranges::count(inbound_, peer, &InboundLink::peer) == 0)
            inbound_.emplace_back(deps_, stalls_, peer);
    }
}

void SiteLinks::add_outbound(const Session& session, const Greeting& receiver) {
    outbound_.remove_if([&session](const OutboundLink& link) { return link.session() == &session; });
    outbound_.emplace_back(deps_, stalls_, session.id, receiver).is_newer_than_silence = true;
}

void SiteLinks::end_outbound(Bytes cause) const {
    for (const OutboundLink& link : outbound_) link.end(kUnavailableCode, cause);
}

void SiteLinks::refuse_receivers(Bytes cause) const {
    for (const OutboundLink& link : outbound_) link.end(kRefusedCode, cause);
}

// A restored site learns of its loss from a site that has the lost records. Until then, a third one that lacks them
// would accept its new records.
bool SiteLinks::may_have_forked(std::int64_t now_us) const {
    const auto is_awaited = [&](const InboundLink& link) {
        return link.awaits_first_frame(now_us) && site_.group().find_active(link.peer().name) != nullptr;
    };
    return std::ranges::count_if(site_.group().members(), &Member::is_active) > 2 &&
           (std::ranges::any_of(inbound_, is_awaited) || find_refusal());
}

void SiteLinks::receive(SharedData& data, UnixMs stamp_ms, std::int64_t end_us) {
    // The skew is that of the wall clock. If its jump was a correction, the records of the other sites confirm it.
    const Receiver::Limits limits{stamp_ms, deps_.settings.sites.max_clock_skew_ms + deps_.keyspace.now() - stamp_ms};
    for (std::int64_t now_us = deps_.clock.steady_us(); next_receive_us(now_us) <= now_us;) {
        for (InboundLink& link : inbound_) {
            link.poll(site_, now_us);
            link.merge_some(site_, data, limits);
        }
        now_us = deps_.clock.steady_us();
        if (now_us >= end_us) break;
    }
}

// A receiver that is alive connects again, and is then served although it cannot answer.
void SiteLinks::follow_silence(OutboundLink& link, std::int64_t now_us, bool may_pause) {
    const Member* const member = site_.group().find(link.receiver().site);
    const InboundLink* const opposite = member != nullptr && member->is_active() ? inbound_from(*member) : nullptr;
    const bool is_silent = opposite != nullptr && opposite->is_silent(now_us);
    const bool is_down = opposite != nullptr && opposite->state() == LinkState::down;
    if (link.has_silent_receiver && is_down) return link.end(kUnavailableCode, "the opposite link has timed out");
    link.is_newer_than_silence = link.is_newer_than_silence && is_silent;
    link.has_silent_receiver = is_silent && !link.is_newer_than_silence;
    link.is_paused = link.has_silent_receiver && (may_pause || link.is_paused);
}

// A connected site relays records to all others, unless it says otherwise. Returns the absent sites that this one does not
// send to.
std::vector<SiteId> SiteLinks::follow_reach(std::int64_t now_us) {
    std::vector<SiteId> cut_off;
    const Group& group = site_.group();
    for (const Member& member : group.members()) {
        if (member.state == Member::State::removed || &member == &group.self()) continue;
        const bool sends = std::ranges::any_of(outbound_, [&](const OutboundLink& link) {
            return link.receiver().site == member.id && !holds_records(link) &&
                   link.next_work_us(durable(), now_us) != kNeverUs;
        });
        const auto may_relay = [&](const InboundLink& link) {
            return link.peer().name != member.name && link.state() != LinkState::down && !link.is_silent(now_us) &&
                   !std::ranges::contains(link.notice().cut_off, member.id);
        };
        if (sends || std::ranges::any_of(inbound_, may_relay)) offered_.raise(Stamp{group.newest(), member.id});
        if (!sends && is_absent(member, now_us)) cut_off.push_back(member.id);
    }
    return cut_off;
}

bool SiteLinks::is_absent(const Member& member, std::int64_t now_us) const {
    const InboundLink* const link = inbound_from(member);
    return link == nullptr || link->state() == LinkState::down || link->is_silent(now_us);
}

bool SiteLinks::send(std::int64_t now_us, JournalSpill& spill, const Situation& situation) {
    const std::int64_t end_us = deps_.clock.steady_us() + slices::kSiteSendingUs;
    bool has_output = durable_.update(site_, now_us);
    held_.vector = durable().vector;
    holds_all_ = situation.is_starting && may_have_forked(now_us);
    Notice notice = situation.notice;
    notice.wants_pause = situation.is_short_of_memory && has_silent_site(now_us);
    const auto wants_pause = [](const InboundLink& link) { return link.notice().wants_pause; };
    for (OutboundLink& link : outbound_)
        follow_silence(link, now_us, notice.wants_pause || std::ranges::any_of(inbound_, wants_pause));
    outbound_.remove_if([](const OutboundLink& link) { return link.session() == nullptr; });
    notice.cut_off = follow_reach(now_us);
    // The only other site has no use for these two.
    if (std::ranges::count_if(site_.group().members(), &Member::is_active) <= 2) notice = situation.notice;
    if (notice.is_full != notice_.is_full || notice.wants_pause != notice_.wants_pause ||
        notice.cut_off != notice_.cut_off) {
        for (OutboundLink& link : outbound_) link.hasten_keepalive(now_us);
    }
    notice_ = std::move(notice);
    for (OutboundLink& link : outbound_) {
        // One frame in each iteration would fall behind clients that pipeline.
        while (link.next_work_us(sendable(link), now_us) <= now_us) {
            send_frame(link, spill);
            has_output = true;
            if (deps_.clock.steady_us() >= end_us) break;
        }
    }
    buffer_bytes_ = wanted_bytes_ = 0;
    for (const InboundLink& link : inbound_) {
        buffer_bytes_ += link.buffer_bytes();
        wanted_bytes_ = std::max(wanted_bytes_, link.wanted_bytes());
    }
    for (const OutboundLink& link : outbound_) buffer_bytes_ += link.buffer_bytes();
    return has_output;
}

void SiteLinks::send_frame(OutboundLink& link, JournalSpill& spill) {
    if (const Status valid = check_peer(site_.group(), link.receiver()); !valid)
        return link.end(kRefusedCode, valid.error().text());
    Bytes complaint = durable_.obstacle();
    if (const InboundLink* const opposite = inbound_from(*site_.group().find(link.receiver().site))) {
        if (opposite->sender().continues(link.receiver())) link.skip(opposite->sender().vector);
        if (opposite->state() == LinkState::stopped) complaint = opposite->cause();
    }
    if (deps_.append_log.refusal() != nullptr) complaint = "the other site cannot write its AOF";
    link.send_frame(site_, sendable(link), complaint.empty() ? notice_.text() : std::string{complaint}, spill);
}

std::int64_t SiteLinks::next_receive_us(std::int64_t now_us) const {
    std::int64_t next_us = kNeverUs;
    for (const InboundLink& link : inbound_) next_us = std::min(next_us, link.next_work_us(now_us));
    return next_us;
}

std::int64_t SiteLinks::next_send_us(std::int64_t now_us) const {
    std::int64_t next_us = durable_.next_work_us(site_);
    for (const OutboundLink& link : outbound_) next_us = std::min(next_us, link.next_work_us(sendable(link), now_us));
    return next_us;
}

const InboundLink* SiteLinks::inbound_from(const Member& member) const {
    const auto found =
        std::ranges::find_if(inbound_, [&member](const InboundLink& link) { return link.peer().name == member.name; });
    return found == inbound_.end() ? nullptr : &*found;
}

bool SiteLinks::is_catching_up() const {
    return site_.journal().bytes() > deps_.settings.sites.journal_memory_bytes && !inbound_.empty() && are_all_up();
}

bool SiteLinks::are_all_up() const {
    const auto is_linked = [this](const Member& member) {
        const InboundLink* const link = inbound_from(member);
        return !member.is_active() || &member == &site_.group().self() ||
               (link != nullptr && link->state() == LinkState::up);
    };
    return std::ranges::all_of(site_.group().members(), is_linked);
}

bool SiteLinks::has_silent_site(std::int64_t now_us) const {
    return std::ranges::any_of(inbound_, [now_us](const InboundLink& link) { return link.is_silent(now_us); });
}

bool SiteLinks::is_behind(std::int64_t now_us) const {
    // With a clock that is behind its own records, it would refuse those of the others, and give keys too short a TTL.
    const Group& group = site_.group();
    if (ms_of(group.newest()) - deps_.clock.wall_ms() > deps_.settings.sites.max_clock_skew_ms &&
        std::ranges::count_if(group.members(), &Member::is_active) > 1)
        return true;
    return std::ranges::any_of(inbound_, [&](const InboundLink& link) {
        return site_.group().find_active(link.peer().name) != nullptr && link.is_behind(site_.group(), now_us);
    });
}

std::optional<SiteLinks::Refusal> SiteLinks::find_refusal() const {
    for (const InboundLink& link : inbound_) {
        if (link.state() != LinkState::stopped) continue;
        const Member* const member = site_.group().find_active(link.peer().name);
        if (member != nullptr && demands_rejoin(link.cause(), site_.group().self().name))
            return Refusal{member->id, single_line(link.cause())};
    }
    return std::nullopt;
}

Bytes SiteLinks::full_site() const {
    const auto found = std::ranges::find_if(inbound_, [](const InboundLink& link) { return link.notice().is_full; });
    return found == inbound_.end() ? Bytes{} : found->peer().name;
}

ClockReports SiteLinks::clock_reports(UnixMs wall_ms) const {
    constexpr std::int64_t kTransitMs = 1000;
    const std::int64_t tolerance_ms = deps_.settings.sites.max_clock_skew_ms + kTransitMs;
    ClockReports reports{.all_agree = true};
    for (const Member& member : site_.group().members()) {
        if (!member.is_active() || &member == &site_.group().self()) continue;
        const InboundLink* const link = inbound_from(member);
        const bool is_up = link != nullptr && link->state() == LinkState::up;
        const bool agrees = is_up && link->notice().jumped_to_ms >= wall_ms - tolerance_ms;
        reports.one_agrees = reports.one_agrees || agrees;
        reports.all_agree = reports.all_agree && agrees;
        if (is_up) reports.newest_ms = std::max(reports.newest_ms, ms_of(link->sender().vector.of(member.id)));
    }
    return reports;
}

Time SiteLinks::reach_of(const Member& member) const {
    return is_absent(member, deps_.clock.steady_us()) ? std::max(offered_.of(member.id), began_) : kMaxTime;
}

// A site that has not written yet may still be copying.
Time SiteLinks::confirmed_by(const Member& member) const {
    const InboundLink* const link = inbound_from(member);
    const bool has_frame = link != nullptr && link->sender().site == member.id;
    return std::max(member.last != member.joined ? member.frontier : 0,
                    has_frame ? link->sender().vector.of(site_.group().self().id) : 0);
}

PeerStatus SiteLinks::status_of(const Member& member) const {
    const InboundLink* const link = inbound_from(member);
    if (link == nullptr) return {.cause = "no site-peer line has its address"};
    const auto status = [&](LinkState state, Bytes cause) {
        return PeerStatus{.state = state,
                          .cause = single_line(cause),
                          .behind_ms = ms_of(site_.group().distance_to(link->sender().vector)),
                          .received_bytes = link->received_bytes(),
                          .is_full = link->notice().is_full};
    };
    if (deps_.append_log.refusal() != nullptr) return status(LinkState::stopped, "this site cannot write its AOF");
    if (link->state() != LinkState::up) return status(link->state(), link->cause());
    if (!link->sender().complaint.empty()) return status(LinkState::stopped, link->sender().complaint);
    if (!durable_.obstacle().empty()) return status(LinkState::stopped, durable_.obstacle());
    const auto is_to_member = [&member](const OutboundLink& one) { return one.receiver().site == member.id; };
    if (std::ranges::none_of(outbound_, is_to_member))
        return status(LinkState::down, "it has no connection to this site");
    return status(LinkState::up, {});
}

}  // namespace keel::sites
