// SPDX-License-Identifier: BSD-3-Clause
//
// Whether clients should use this site. Admission, /readyz, /primaryz, INFO and the dashboard all ask here.
//
//     start or SITE JOIN ─> catching_up ─ it has what the reachable sites had ─> serving
//     any state ─ another site refuses it for good ─> must_rejoin
//
// The primary decides, and passes the state to its AOF and its replicas as PING "keel-site-status VALUE".
//
// Invariants:
//   1. A running site never returns to catching_up. After a partition, both sides would, and none would be ready.
//   2. must_rejoin lasts through restarts, failovers and partitions, for as long as this site has the same id, and the
//      site that has refused it is a member.
#pragma once

#include <cstdint>
#include <string>

#include "server/sites/group_probe.h"
#include "server/sites/local_site.h"

namespace keel::sites {

class SiteLinks;

enum class ServiceState : std::uint8_t { serving, catching_up, must_rejoin };

class ServiceStatus final : public DatasetPart {
  public:
    ServiceStatus(const Dependencies& deps, LocalSite& site);

    [[nodiscard]] ServiceState state() const;
    // Neither the other sites nor a primary have shown yet that the data is current.
    [[nodiscard]] bool is_starting() const { return is_starting_; }
    // In must_rejoin: the cause and the remedy, as a single line.
    [[nodiscard]] std::string rejoin_cause() const;
    // Whether work() has to run although the server is in no group.
    [[nodiscard]] bool has_work() const;

    // `links` is null unless the server is the working primary of a site. `is_joining`: a SITE JOIN may have been
    // admitted. Returns true if it has written something.
    bool work(const SiteLinks* links, bool is_joining);
    // SITE LEAVE has made the keys local, whatever the other sites say.
    void note_leave();

    [[nodiscard]] SavedValues save(Bytes field) const override;
    Status load(Bytes field, Bytes value) override;
    void clear() override { saved_ = published_ = {}; }
    void digest(DigestVisitor /*visit*/) const override {}

  private:
    struct Saved {
        enum class Kind : std::uint8_t { none, catching_up, refused, left };

        Kind kind = Kind::none;
        SiteId site = 0;     // this one, at that time
        SiteId witness = 0;  // which has refused it
        std::string cause{};

        [[nodiscard]] std::string encode() const;
        bool operator==(const Saved&) const = default;
    };

    [[nodiscard]] bool is_current(Saved::Kind kind) const;
    [[nodiscard]] bool needs_probe() const;
    [[nodiscard]] bool has_foreign_data() const;
    void follow_links(const SiteLinks& links);
    bool publish();

    const Dependencies& deps_;
    LocalSite& site_;
    GroupProbe probe_;
    Saved saved_;
    Saved published_;
    bool is_starting_ = true;
    std::int64_t starting_since_us_ = 0;
};

}  // namespace keel::sites
