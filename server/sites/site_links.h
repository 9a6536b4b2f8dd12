// SPDX-License-Identifier: BSD-3-Clause
//
// The links of a site's primary, in both directions, and what they show of the other sites. This object ends with the
// primary's role and with its data (invariant 3 of replication/sites/link.h).
#pragma once

#include <list>
#include <optional>
#include <string>

#include "server/sites/durable_journal.h"
#include "server/sites/inbound_link.h"
#include "server/sites/outbound_link.h"
#include "server/sites/site_clock.h"

namespace keel::sites {

struct PeerStatus {
    LinkState state = LinkState::down;  // the worse of the two directions
    std::string cause{};                // a single line; empty while it is up
    // About the age of this site's oldest write that the other one has not confirmed; 0 if there is none.
    std::int64_t lag_ms = 0;
    std::int64_t behind_ms = 0;  // the same for the writes that this site lacks, as far as it knows
    std::uint64_t received_bytes = 0;
    bool is_full = false;
};

class SiteLinks {
  public:
    struct Refusal {
        SiteId site;
        std::string cause;
    };

    struct Situation {
        Notice notice;
        bool is_starting;         // the data may be from a backup
        bool is_short_of_memory;  // an expired key must stay if a silent site may have received it
    };

    SiteLinks(const Dependencies& deps, Site& site, StallAnnouncer& stalls)
        : deps_(deps), site_(site), durable_(deps), stalls_(stalls), began_(site.group().newest()) {}

    // Keeps an inbound link to each other active site that has a `site-peer` line.
    void configure();
    void add_outbound(const Session& session, const Greeting& receiver);
    void end_outbound(Bytes cause) const;

    // Merges records until about `end_us`, with an equal share for each link. `stamp_ms` is LocalSite::now_ms().
    void receive(SharedData& data, UnixMs stamp_ms, std::int64_t end_us);
    // Returns true if the end of the iteration has something to send.
    bool send(std::int64_t now_us, JournalSpill& spill, const Situation& situation);
    // Ends the outbound links of a site that must rejoin. A site that accepted its records would have to rejoin too.
    void refuse_receivers(Bytes cause) const;
    [[nodiscard]] std::int64_t next_receive_us(std::int64_t now_us) const;
    [[nodiscard]] std::int64_t next_send_us(std::int64_t now_us) const;

    [[nodiscard]] const JournalMark& durable() const { return durable_.mark(); }
    // Of the frames in transit, as of the last send().
    [[nodiscard]] std::uint64_t buffer_bytes() const { return buffer_bytes_; }
    // The most that an inbound link waits for, as of the last send().
    [[nodiscard]] std::uint64_t wanted_bytes() const { return wanted_bytes_; }
    // Of the inbound links.
    [[nodiscard]] bool are_all_up() const;
    [[nodiscard]] bool has_silent_site(std::int64_t now_us) const;
    // All sites are connected, and a large journal is therefore about to be dropped.
    [[nodiscard]] bool is_catching_up() const;
    // See InboundLink::is_behind().
    [[nodiscard]] bool is_behind(std::int64_t now_us) const;
    // An active site that takes no further write of this one.
    [[nodiscard]] std::optional<Refusal> find_refusal() const;
    // The name of a connected site whose memory is full; empty if there is none.
    [[nodiscard]] Bytes full_site() const;
    [[nodiscard]] ClockReports clock_reports(UnixMs wall_ms) const;
    // The latest stamp that the site can have received. kMaxTime unless its link is down or silent.
    [[nodiscard]] Time reach_of(const Member& member) const;
    // The time up to which that site cannot lose the records of this one.
    [[nodiscard]] Time confirmed_by(const Member& member) const;
    // Without the lag.
    [[nodiscard]] PeerStatus status_of(const Member& member) const;

  private:
    [[nodiscard]] const InboundLink* inbound_from(const Member& member) const;
    void send_frame(OutboundLink& link, JournalSpill& spill);
    [[nodiscard]] bool may_have_forked(std::int64_t now_us) const;
    [[nodiscard]] std::vector<SiteId> follow_reach(std::int64_t now_us);
    [[nodiscard]] bool is_absent(const Member& member, std::int64_t now_us) const;
    void follow_silence(OutboundLink& link, std::int64_t now_us, bool may_pause);
    [[nodiscard]] bool holds_records(const OutboundLink& link) const { return holds_all_ || link.is_paused; }
    [[nodiscard]] const JournalMark& sendable(const OutboundLink& link) const {
        return holds_records(link) ? held_ : durable();
    }

    const Dependencies& deps_;
    Site& site_;
    DurableJournal durable_;
    StallAnnouncer& stalls_;
    const Time began_;  // earlier links may have sent everything up to it
    std::list<InboundLink> inbound_;
    std::list<OutboundLink> outbound_;
    JournalMark held_;  // for frames without records
    bool holds_all_ = false;
    VersionVector offered_;  // by site: the newest stamp of this one while records could get there
    Notice notice_;          // of this site
    std::uint64_t buffer_bytes_ = 0;
    std::uint64_t wanted_bytes_ = 0;
};

}  // namespace keel::sites
