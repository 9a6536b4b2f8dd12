// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/bus_links.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "cluster/message.h"
#include "conf/settings/clients.h"
#include "conf/settings/cluster.h"
#include "conf/settings/network.h"
#include "datatypes/keyspace/pool_room.h"
#include "protocol/base/check.h"
#include "protocol/base/host.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "server/cluster/dependencies.h"
#include "server/net/dialer.h"
#include "server/net/listener.h"
#include "server/net/poller.h"
#include "server/net/socket_address.h"

namespace keel {

namespace {

constexpr std::size_t kWindowBytes = 256 * 1024;               // of Pub/Sub messages in the socket's buffer
constexpr std::size_t kDefaultPubSubBytes = 64 * 1024 * 1024;  // per link, if the settings give no limit
constexpr std::size_t kUnknownNodeBytes = 64 * 1024;
constexpr std::int64_t kUnknownNodeUs = 30'000'000;
constexpr std::size_t kMaxUnknownLinks = 256;

int kind_of(Bytes packet) {
    constexpr std::size_t kKindAt = 13;  // its low byte
    return static_cast<unsigned char>(packet[kKindAt]);
}

bool is_published(Bytes packet) {
    const auto kind = static_cast<cluster::Kind>(kind_of(packet));
    return kind == cluster::Kind::publish || kind == cluster::Kind::publish_shard;
}

// Only a Pub/Sub message can be dropped. Its buffer grows by doubling, and it is then copied for the subscribers.
bool fits_in_memory(Bytes start, std::size_t length) {
    constexpr std::size_t kCopies = 3;
    constexpr std::size_t kHeaderBytes = 16;
    if (start.size() < kHeaderBytes || !is_published(start) || length <= PoolRoom::kMinRequestBytes) return true;
    return kCopies * length - 2 * start.size() <= allocatable_bytes();
}

}  // namespace

BusLinks::BusLinks(const ClusterDependencies& deps, Owner& owner) : deps_(deps), owner_(owner) {}

BusLinks::~BusLinks() = default;

Status BusLinks::listen(std::uint16_t port) {
    Network network = deps_.settings.network;
    network.port = port;
    network.unix_socket.clear();
    auto listeners = Listeners::open(deps_.poller.context(), network);
    if (!listeners) return Error{fmt::format("Cannot listen on the cluster bus port: {}", listeners.error().text())};
    listeners_ = *std::move(listeners);
    listeners_->start(deps_.poller, deps_.settings.network, *this);
    return {};
}

void BusLinks::on_connection(const Incoming& incoming) {
    const int socket = incoming.socket;
    const auto unknown = std::count_if(links_.begin(), links_.end(),
                                       [this](const auto& one) { return is_unknown(one.first, *one.second); });
    if (static_cast<std::size_t>(unknown) >= kMaxUnknownLinks) {
        ::close(socket);
        return;
    }
    const std::string remote_ip{host_part(address_text(address_of_peer(socket)))};
    const std::string local_ip{host_part(address_text(address_of(socket)))};
    auto link = std::make_shared<Link>();
    link->created_us = deps_.clock.steady_us();
    link->was_open = true;
    link->facts = {.is_inbound = true, .created_ms = deps_.clock.wall_ms(), .unsent_bytes = 0};
    const LinkId id = next_++;
    const auto on_event = [this, id, &link = *link] { note_event(id, link); };
    link->socket = deps_.dialer.adopt_bus_socket(socket, on_event, kUnknownNodeBytes);
    if (link->socket == nullptr) return;
    on_event();
    links_[id] = std::move(link);
    owner_.on_accepted(id, remote_ip, local_ip);
}

BusLinks::LinkId BusLinks::connect(const std::string& host, std::uint16_t port) {
    auto link = std::make_shared<Link>();
    link->target = fmt::format("{}:{}", host, port);
    link->created_us = deps_.clock.steady_us();
    link->facts = {.is_inbound = false, .created_ms = deps_.clock.wall_ms(), .unsent_bytes = 0};
    const LinkId id = next_++;
    const auto on_event = [this, id, &link = *link] { note_event(id, link); };
    link->socket = deps_.dialer.connect({host, integer_text(port)}, LinkPurpose::bus, on_event, kUnknownNodeBytes);
    on_event();
    links_[id] = std::move(link);
    return id;
}

void BusLinks::note_event(LinkId id, Link& link) {
    if (!std::exchange(link.has_events, true)) ready_.push_back(id);
}

bool BusLinks::is_unknown(LinkId id, const Link& link) const { return link.target.empty() && !owner_.is_known(id); }

void BusLinks::close(LinkId id) {
    const auto found = links_.find(id);
    if (found == links_.end()) return;
    found->second->is_closed = true;
    links_.erase(found);
}

void BusLinks::lose(LinkId id) {
    if (!links_.contains(id)) return;
    close(id);
    owner_.on_lost(id);
}

// A backlog is no client's memory, so the memory guard could not reclaim it.
bool BusLinks::has_room(const Link& link, std::size_t packet_bytes) const {
    const std::uint64_t limit = deps_.settings.cluster.link_send_limit_bytes;
    const std::size_t backlog = link.data_bytes + link.socket->unsent();
    if (backlog + packet_bytes > (limit == 0 ? kDefaultPubSubBytes : limit)) return false;
    return backlog <= PoolRoom::kMinRequestBytes || backlog <= allocatable_bytes();
}

void BusLinks::send(LinkId id, const cluster::Packet& packet) {
    const auto found = links_.find(id);
    if (found == links_.end()) return;
    Link& link = *found->second;
    if (!is_published(*packet)) {
        KEEL_DCHECK(cluster::packet_length(*packet).value_or(0) == packet->size());  // invariant 1
        if (link.fed_bytes == 0) return link.socket->send(*packet);
        link.held_control += *packet;
        return;
    }
    if (!has_room(link, packet->size())) {
        if (dropped_++ == 0)
            log_warning(
                "Dropping Pub/Sub messages for cluster node {}: its send buffer is full "
                "(`cluster-link-sendbuf-limit`), "
                "or has taken half of the free memory (`memory-limit`)",
                link.target);
        return;
    }
    link.data.push_back(packet);
    link.data_bytes += packet->size();
    feed(link);
}

// The links share a packet, and each copies only a window of it.
void BusLinks::feed(Link& link) {
    while (!link.data.empty() && link.socket->unsent() < kWindowBytes) {
        std::string part = link.data.front()->substr(link.fed_bytes, kWindowBytes);
        link.data_bytes -= part.size();
        link.fed_bytes += part.size();
        if (link.fed_bytes == link.data.front()->size()) {
            link.data.pop_front();
            link.fed_bytes = 0;
            part += std::exchange(link.held_control, {});
        }
        link.socket->send(std::move(part));
    }
    KEEL_CHECK(link.data.empty() == (link.data_bytes == 0));  // invariant 1
}

void BusLinks::work() {
    if (ready_.empty()) [[likely]]
        return;
    for (const LinkId id : std::exchange(ready_, {})) {
        const auto found = links_.find(id);
        if (found == links_.end()) continue;
        const std::shared_ptr<Link> link = found->second;  // the owner may close it
        link->has_events = false;
        handle_events(id, *link);
    }
}

void BusLinks::tick(std::int64_t now) {
    constexpr std::int64_t kIntervalUs = 1'000'000;
    if (now - swept_us_ < kIntervalUs) return;
    swept_us_ = now;
    for (const auto& [id, link] : links_) {
        if (is_unknown(id, *link)) note_event(id, *link);
    }
}

void BusLinks::handle_events(LinkId id, Link& link) {
    if (!link.was_open && link.socket->was_open()) {
        link.was_open = true;
        errors_.erase(link.target);
        owner_.on_connected(id, link.socket->local_address(), link.socket->address());
        if (link.is_closed) return;
    }
    const bool is_valid = read(id, link);
    if (link.is_closed) return;
    feed(link);
    const bool is_late = is_unknown(id, link) && (deps_.clock.steady_us() - link.created_us > kUnknownNodeUs ||
                                                  link.socket->unsent() > kUnknownNodeBytes);
    if (is_valid && !is_late && link.socket->state() != OutgoingLink::State::ended) return;
    constexpr std::size_t kMaxErrors = 1000;  // entries for old addresses are never removed
    if (errors_.size() >= kMaxErrors) errors_.clear();
    if (!link.target.empty()) errors_[link.target] = link.socket->error();
    lose(id);
}

void BusLinks::answer_pings() {
    if (ready_.empty()) return;
    for (const auto& [id, link] : links_) {
        if (link->socket->unsent() > kUnknownNodeBytes || link->skipped_bytes != 0) continue;
        std::size_t at = 0;
        std::size_t taken = 0;  // leading PINGs and PONGs, which later ones supersede
        const Bytes received = link->socket->received();
        while (at < received.size()) {
            const Bytes rest = received.substr(at);
            const std::size_t length = cluster::packet_length(rest).value_or(0);
            if (length == 0 || length > rest.size()) break;
            const auto kind = static_cast<cluster::Kind>(kind_of(rest));
            const bool asks = kind == cluster::Kind::ping || kind == cluster::Kind::meet;
            if (asks && at >= link->answered_bytes) owner_.on_ping_while_busy(id);
            if (at == taken && (asks || kind == cluster::Kind::pong)) taken += length;
            at += length;
        }
        link->answered_bytes = at - taken;
        if (taken > 0) link->socket->consume(taken);
    }
}

// False: close the link.
bool BusLinks::read(LinkId id, Link& link) {
    link.answered_bytes = 0;
    const Bytes received = link.socket->received();
    std::size_t taken = std::min(link.skipped_bytes, received.size());
    link.skipped_bytes -= taken;
    bool has_partial_packet = false;
    while (taken < received.size()) {
        const Bytes rest = received.substr(taken);
        const auto length = cluster::packet_length(rest);
        if (!length) return false;
        if (*length == 0) break;
        if (*length > rest.size()) {
            const std::uint64_t most =
                owner_.is_known(id) ? deps_.settings.clients.max_bulk_bytes + kUnknownNodeBytes : kUnknownNodeBytes;
            if (*length > most) return false;
            has_partial_packet = fits_in_memory(rest, *length);
            if (has_partial_packet) break;
            if (dropped_++ == 0)
                log_warning(
                    "Dropping a Pub/Sub message of {} bytes from another cluster node: it does not fit in "
                    "`memory-limit`",
                    *length);
            link.skipped_bytes = *length - rest.size();
            taken = received.size();
            break;
        }
        if (kind_of(rest) == faults.dropped_kind) [[unlikely]] {
            if (faults.closes_on_drop) return false;
            taken += *length;
            continue;
        }
        const bool stays_open = owner_.on_packet(id, rest.substr(0, *length));
        if (link.is_closed) return true;
        if (!stays_open) return false;
        taken += *length;
    }
    if (taken > 0) link.socket->consume(taken);
    if (has_partial_packet) link.socket->want_more();  // or the link might never have another event
    return true;
}

const BusLinks::Facts* BusLinks::facts(LinkId id) const {
    const auto found = links_.find(id);
    if (found == links_.end()) return nullptr;
    const Link& link = *found->second;
    link.facts.unsent_bytes = link.data_bytes + link.socket->unsent();
    return &link.facts;
}

std::size_t BusLinks::memory_bytes() const {
    std::size_t bytes = 0;
    for (const auto& [id, link] : links_)
        bytes += sizeof(Link) + link->data_bytes + link->socket->unsent() + link->socket->received().size();
    return bytes;
}

std::string BusLinks::error(const std::string& host, std::uint16_t port) const {
    const auto found = errors_.find(fmt::format("{}:{}", host, port));
    return found == errors_.end() ? std::string{} : found->second;
}

}  // namespace keel
