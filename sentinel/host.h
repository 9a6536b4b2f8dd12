// SPDX-License-Identifier: BSD-3-Clause
//
// What the Sentinel state machine needs from its environment. The server and the simulator implement it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sentinel/instance.h"

namespace keel::sentinel {

class Host {
  public:
    enum class Level : std::uint8_t { verbose, notice, warning };

    virtual ~Host() = default;
    // Keeps a connection to the instance, and calls Sentinel::on_connected() and on_lost().
    virtual void watch(const std::string& group, const Instance& instance) = 0;
    virtual void forget(const Instance& instance) = 0;
    virtual void reconnect(const Instance& instance) = 0;
    // Sentinel::on_answer() follows, unless the connection is lost.
    virtual void send(const Instance& to, RequestKind request, std::vector<std::string> arguments) = 0;
    // The address that this Sentinel announces to the instance.
    [[nodiscard]] virtual repl::Address own_address(const Instance& seen_from) const = 0;

    // The canonical form of a reported name or address. The host is empty if it can't be used.
    [[nodiscard]] virtual repl::Address known_as(const repl::Address& address) const { return address; }
    // The form that is announced to clients, servers and other Sentinels.
    [[nodiscard]] virtual repl::Address shown(const repl::Address& address) const { return address; }

    // Logs and publishes an event. A warning also runs the group's notification script.
    virtual void emit_event(Level level, const std::string& group, const std::string& event,
                            const std::string& text) = 0;
    virtual void log(const std::string& text) = 0;
    virtual void run_reconfig_script(const std::string& group, bool is_leader, const repl::Address& from,
                                     const repl::Address& to) = 0;

    // Starts saving the state, and returns a ticket for saved().
    virtual std::uint64_t save() = 0;
    // Whether that state is on disk, or can't be written.
    [[nodiscard]] virtual bool saved(std::uint64_t save) const = 0;
};

}  // namespace keel::sentinel
