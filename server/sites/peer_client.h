// SPDX-License-Identifier: BSD-3-Clause
//
// Requests to the primary of another site, for SITE JOIN and SITE VERIFY. It sends SITELINK GROUP to all servers of that
// site, and keeps the connection to the first that accepts it. Nothing is retried: an error ends the command.
#pragma once

#include <list>

#include "replication/sites/group.h"
#include "server/sites/peer_connection.h"

namespace keel::sites {

// The `site-peer` line of another site.
[[nodiscard]] Result<SitePeer> find_site_peer(const SiteSettings& settings, Bytes name);

class PeerClient {
  public:
    PeerClient(const Dependencies& deps, const SitePeer& peer);

    // The group as the primary has it, or nothing yet. The next two require that it has been returned.
    [[nodiscard]] Result<std::optional<Group>> find_primary(std::int64_t now_us);
    void send(std::initializer_list<Bytes> request, std::int64_t now_us);
    // The next reply that is not a keepalive; empty if there is none yet.
    [[nodiscard]] Result<std::string> receive(std::int64_t now_us);

    [[nodiscard]] const std::string& name() const { return name_; }

  private:
    struct Candidate {
        Candidate(const Dependencies& deps, const SitePeer::Address& at) : address(at), connection(deps, at) {}
        SitePeer::Address address;
        PeerConnection connection;
    };

    Result<std::optional<Group>> receive_group(PeerConnection& connection, std::int64_t now_us) const;

    const std::string name_;
    std::list<Candidate> servers_;
    std::string errors_;  // of the servers that were dropped
};

}  // namespace keel::sites
