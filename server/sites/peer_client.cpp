// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/peer_client.h"

#include <fmt/core.h>

#include "conf/site_name.h"
#include "replication/sites/parts.h"

namespace keel::sites {

namespace {

Bytes without_link_code(Bytes error) {
    for (const Bytes code : {kUnavailableCode, kRefusedCode}) {
        if (error.starts_with(code)) return error.substr(code.size());
    }
    return error;
}

}  // namespace

Result<SitePeer> find_site_peer(const SiteSettings& settings, Bytes name) {
    if (!is_valid_site_name(name)) return Error{"invalid site name"};
    if (name == settings.name) return Error{fmt::format("'{}' is the site-name of this server", name)};
    const auto found = std::ranges::find(settings.peers, name, &SitePeer::name);
    if (found == settings.peers.end())
        return Error{fmt::format("no site-peer line has the address of site '{}'", name)};
    return *found;
}

PeerClient::PeerClient(const Dependencies& deps, const SitePeer& peer) : name_(peer.name) {
    for (const SitePeer::Address& address : peer.addresses)
        servers_.emplace_back(deps, address).connection.send({"SITELINK", "GROUP"});
}

Result<std::optional<Group>> PeerClient::receive_group(PeerConnection& connection, std::int64_t now_us) const {
    KEEL_TRY(const std::optional<std::string> reply, connection.receive(now_us));
    if (!reply) return std::optional<Group>{};
    KEEL_TRY(const Part part, parse_part(*reply));
    KEEL_TRY(Group group, Group::decode(part.content));
    if (group.self().name != name_) return Error{fmt::format("it is site '{}'. Check site-peer", group.self().name)};
    return std::optional{std::move(group)};
}

Result<std::optional<Group>> PeerClient::find_primary(std::int64_t now_us) {
    for (auto server = servers_.begin(); server != servers_.end();) {
        Result<std::optional<Group>> group = receive_group(server->connection, now_us);
        if (!group) {
            errors_ += fmt::format("{}{}:{}: {}", errors_.empty() ? "" : "; ", server->address.host,
                                   server->address.port, without_link_code(group.error().text()));
            server = servers_.erase(server);
        } else if (*group) {
            servers_.remove_if([server](const Candidate& other) { return &other != &*server; });
            return group;
        } else {
            ++server;
        }
    }
    if (servers_.empty()) return Error{fmt::format("cannot reach the primary of site '{}': {}", name_, errors_)};
    return std::optional<Group>{};
}

void PeerClient::send(std::initializer_list<Bytes> request, std::int64_t now_us) {
    servers_.front().connection.restart_timeout(now_us);
    servers_.front().connection.send(request);
}

Result<std::string> PeerClient::receive(std::int64_t now_us) {
    for (;;) {
        Result<std::optional<std::string>> reply = servers_.front().connection.receive(now_us);
        if (!reply) return Error{fmt::format("site '{}': {}", name_, without_link_code(reply.error().text()))};
        if (!*reply) return std::string{};
        if (!(*reply)->empty()) return std::move(**reply);
    }
}

}  // namespace keel::sites
