// SPDX-License-Identifier: BSD-3-Clause
//
// The links of the cluster bus: one that this node opens to each other node, and those that other nodes open.
//
//     packet ─ control message ──────────────────────────────────> socket
//        `──── Pub/Sub message ─> queue ─ the socket has room ──────┘     so control messages overtake Pub/Sub
//                                   `─ above the limit: dropped and counted
//
// Invariants:
//   1. A packet is sent completely or not at all, and never inside another one.
//   2. A link from an unknown node buffers at most 64 KB, and is closed if the node stays unknown.
//   3. Links do not count as clients.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "cluster/host.h"
#include "protocol/base/result.h"
#include "server/net/listener.h"

namespace keel {

class OutgoingLink;
struct ClusterDependencies;

class BusLinks final : private ConnectionSink {
  public:
    using LinkId = cluster::LinkId;
    // Receives the events of all links.
    class Owner {
      public:
        virtual ~Owner() = default;
        virtual void on_accepted(LinkId link, const std::string& remote_ip, const std::string& local_ip) = 0;
        virtual void on_connected(LinkId link, const std::string& local_ip, const std::string& remote_ip) = 0;
        virtual void on_lost(LinkId link) = 0;
        // False: close the link.
        [[nodiscard]] virtual bool on_packet(LinkId link, Bytes packet) = 0;
        [[nodiscard]] virtual bool is_known(LinkId link) const = 0;
        // A PING during a slow script: reply, but change no state.
        virtual void on_ping_while_busy(LinkId link) = 0;
    };

    BusLinks(const ClusterDependencies& deps, Owner& owner);
    ~BusLinks();
    BusLinks(const BusLinks&) = delete;
    BusLinks& operator=(const BusLinks&) = delete;

    // Listens on the addresses of `bind`.
    [[nodiscard]] Status listen(std::uint16_t port);
    [[nodiscard]] LinkId connect(const std::string& host, std::uint16_t port);
    void close(LinkId link);
    void send(LinkId link, const cluster::Packet& packet);
    // Once per event-loop iteration: handles received packets.
    void work();
    // Closes links that have stayed unknown for too long, in the next work().
    void tick(std::int64_t now);
    // During a slow script: replies to PINGs and defers all other packets.
    void answer_pings();

    // ---- For tests (DEBUG)

    struct Faults {
        int dropped_kind = -1;
        bool closes_on_drop = false;
    } faults;
    // Closes a link as if it had failed.
    void lose(LinkId link);

    // ---- For INFO and CLUSTER LINKS

    struct Facts {
        bool is_inbound;
        std::int64_t created_ms;
        std::size_t unsent_bytes;
    };
    [[nodiscard]] const Facts* facts(LinkId link) const;
    [[nodiscard]] std::size_t count() const { return links_.size(); }
    [[nodiscard]] std::size_t memory_bytes() const;
    [[nodiscard]] std::uint64_t dropped() const { return dropped_; }
    // Why the last connection to that address failed; empty: it succeeded.
    [[nodiscard]] std::string error(const std::string& host, std::uint16_t port) const;

  private:
    struct Link {
        std::unique_ptr<OutgoingLink> socket;
        std::string target;  // "host:port", if this node opened it
        std::deque<cluster::Packet> data;
        std::size_t data_bytes = 0;      // that the socket does not have yet
        std::size_t fed_bytes = 0;       // of the first packet
        std::string held_control;        // follows that packet
        std::size_t skipped_bytes = 0;   // the rest of a packet that is being dropped
        std::size_t answered_bytes = 0;  // received, and looked at by answer_pings()
        std::int64_t created_us = 0;
        bool was_open = false;
        bool has_events = false;  // it is in ready_
        bool is_closed = false;   // read() may still be using its buffer
        mutable Facts facts{};
    };
    void on_connection(const Incoming& incoming) override;
    void note_event(LinkId id, Link& link);
    [[nodiscard]] bool is_unknown(LinkId id, const Link& link) const;
    void handle_events(LinkId id, Link& link);
    [[nodiscard]] bool read(LinkId id, Link& link);
    void feed(Link& link);
    [[nodiscard]] bool has_room(const Link& link, std::size_t packet_bytes) const;

    const ClusterDependencies& deps_;
    Owner& owner_;
    std::unique_ptr<Listeners> listeners_;
    std::unordered_map<LinkId, std::shared_ptr<Link>> links_;
    std::unordered_map<std::string, std::string> errors_;
    LinkId next_ = 1;
    std::vector<LinkId> ready_;
    std::int64_t swept_us_ = 0;
    std::uint64_t dropped_ = 0;
};

}  // namespace keel
