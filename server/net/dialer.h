// SPDX-License-Identifier: BSD-3-Clause
//
// Opens every link to another server, so that the network settings apply to all of them in the same way.
//
//     purpose                  uses TLS with
//     replication, sentinel    tls-replication
//     bus, migration           tls-cluster
//
// Invariants:
//   1. A link that requires TLS never falls back to plain text: it fails instead.
//   2. Every link uses `bind-source-addr` and `tcp-keepalive`. A TLS link to a host name sends that name (SNI).
//   3. A host name is resolved in the background, again for each link.
//   4. Settings are read when a link is opened. A later change does not affect it.
//
// Not here: authentication, timeouts and reconnecting, which depend on the protocol that the link carries.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "server/net/outgoing_link.h"

namespace keel {

struct Network;
struct Tls;
class TlsContext;

enum class LinkPurpose : std::uint8_t {
    replication,  // to a primary or a voter
    sentinel,     // from a Sentinel to a server or another Sentinel
    bus,
    migration,
};

struct LinkTarget {
    std::string host;    // an IP address or a host name
    std::string port;    // the link fails if this is not a port number
    std::string name{};  // for SNI, if the caller has resolved `host` from a name
};

class Dialer {
  public:
    Dialer(Poller& poller, TlsContext& tls, const Network& network, const Tls& tls_settings)
        : poller_(poller), tls_(tls), network_(network), tls_settings_(tls_settings) {}

    // Never null: a failure, even an immediate one, is reported through the link's state and `on_event`.
    // The link stops reading while `max_received` bytes are unconsumed.
    [[nodiscard]] std::unique_ptr<OutgoingLink> connect(const LinkTarget& target, LinkPurpose purpose,
                                                        std::function<void()> on_event,
                                                        std::size_t max_received = OutgoingLink::kMostReceived);
    // A socket pair. `accept` takes ownership of its other end.
    [[nodiscard]] std::unique_ptr<OutgoingLink> connect_to_self(const std::function<void(int socket)>& accept,
                                                                std::function<void()> on_event);
    // Takes ownership of a socket accepted on the bus port. Closes it and returns null if TLS is required but unavailable.
    [[nodiscard]] std::unique_ptr<OutgoingLink> adopt_bus_socket(int socket, std::function<void()> on_event,
                                                                 std::size_t max_received);

    [[nodiscard]] bool uses_tls(LinkPurpose purpose) const;

  private:
    Poller& poller_;
    TlsContext& tls_;
    const Network& network_;
    const Tls& tls_settings_;
};

}  // namespace keel
