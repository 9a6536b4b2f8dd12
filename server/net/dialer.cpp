// SPDX-License-Identifier: BSD-3-Clause
#include "server/net/dialer.h"

#include <sys/socket.h>
#include <unistd.h>
#include <boost/asio/ip/address.hpp>

#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include "conf/settings/network.h"
#include "conf/settings/tls.h"
#include "server/net/tls_channel.h"
#include "server/net/tls_context.h"

namespace keel {

namespace {

// RFC 6066, section 3: SNI carries no IP address and no trailing dot. Empty if there is no name to send.
std::string server_name_of(const LinkTarget& target) {
    std::string name = target.name.empty() ? target.host : target.name;
    boost::system::error_code not_numeric;
    boost::asio::ip::make_address(name, not_numeric);
    if (!not_numeric) return {};
    if (name.ends_with('.')) name.pop_back();
    return name;
}

}  // namespace

bool Dialer::uses_tls(LinkPurpose purpose) const {
    const bool is_cluster_link = purpose == LinkPurpose::bus || purpose == LinkPurpose::migration;
    return is_cluster_link ? tls_settings_.cluster : tls_settings_.replication;
}

std::unique_ptr<OutgoingLink> Dialer::connect(const LinkTarget& target, LinkPurpose purpose,
                                              std::function<void()> on_event, std::size_t max_received) {
    auto channel = uses_tls(purpose) ? tls_.connect(server_name_of(target)) : nullptr;
    const bool lacks_tls = uses_tls(purpose) && channel == nullptr;
    auto link = std::make_unique<OutgoingLink>(poller_, std::move(on_event), max_received, std::move(channel),
                                               network_.tcp_keepalive_s);
    if (lacks_tls)
        link->fail("TLS is required but unavailable: check the tls-* settings and their files");
    else
        link->connect(target.host, target.port, network_.bind_source_address);
    return link;
}

std::unique_ptr<OutgoingLink> Dialer::connect_to_self(const std::function<void(int socket)>& accept,
                                                      std::function<void()> on_event) {
    auto link = std::make_unique<OutgoingLink>(poller_, std::move(on_event), OutgoingLink::kMostReceived, nullptr, 0);
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        link->fail(std::system_category().message(errno));
        return link;
    }
    accept(ends[0]);
    link->adopt(ends[1]);
    return link;
}

std::unique_ptr<OutgoingLink> Dialer::adopt_bus_socket(int socket, std::function<void()> on_event,
                                                       std::size_t max_received) {
    auto channel = uses_tls(LinkPurpose::bus) ? tls_.accept_on_bus() : nullptr;
    if (uses_tls(LinkPurpose::bus) && channel == nullptr) {
        ::close(socket);
        return nullptr;
    }
    auto link = std::make_unique<OutgoingLink>(poller_, std::move(on_event), max_received, std::move(channel),
                                               network_.tcp_keepalive_s);
    link->adopt(socket);
    return link;
}

}  // namespace keel
