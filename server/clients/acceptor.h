// SPDX-License-Identifier: BSD-3-Clause
//
// Admits or refuses new client connections: maxclients, protected mode, TLS. An admitted connection goes to the ClientSet;
// a refused one receives the reason, if that is possible without a TLS handshake, and is closed.
#pragma once

#include "conf/settings_view.h"
#include "server/clients/reserved_connections.h"
#include "server/net/listener.h"

#include <chrono>
#include <functional>
#include <utility>

namespace keel {

class ClientSet;
class TlsContext;
struct Stats;
namespace acl {
class Users;
}

class ClientAcceptor final : public ConnectionSink {
  public:
    ClientAcceptor(ClientSet& clients, ReservedConnections& reserved, TlsContext& tls, const acl::Users& users,
                   const SettingsView& settings, Stats& stats)
        : clients_(clients), reserved_(reserved), tls_(tls), users_(users), settings_(settings), stats_(stats) {}

    void on_connection(const Incoming& incoming) override;
    void after_accepting() override;
    // Whether protected mode refuses clients from other machines.
    [[nodiscard]] bool is_protected() const;
    // While it returns false, new clients are treated as they are at `maxclients`. Its argument: on the Unix socket.
    void set_room_check(std::function<bool(bool)> has_room) { has_room_ = std::move(has_room); }

  private:
    [[nodiscard]] bool may_explain_on_unix_socket();
    void refuse(const Incoming& incoming, Bytes peer, Bytes error);

    ClientSet& clients_;
    ReservedConnections& reserved_;
    TlsContext& tls_;
    const acl::Users& users_;
    const SettingsView& settings_;
    Stats& stats_;
    std::function<bool(bool)> has_room_ = [](bool /*is_unix*/) { return true; };
    int unix_messages_ = 0;  // of refusals, since a pause without any
    std::chrono::steady_clock::time_point last_unix_refusal_;
};

}  // namespace keel
