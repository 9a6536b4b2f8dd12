// SPDX-License-Identifier: BSD-3-Clause
//
// Names of servers beside their addresses (`resolve-hostnames`). Others may call one server by its name and by its number: the rules
// of a Sentinel know it by its number alone.
//
//     db1.example:6379  ─ look-up ─>  10.0.0.5:6379  ─ known_as() ─> the rules
//                                          `─ shown(), written() ─> clients, servers, the file: db1.example:6379
//
// Invariants:
//   1. Nothing here waits. Until an address is known a name stands for itself; then the rules are told (`moved`).
//   2. The same happens when a name gets another address. Only the member known by that name moves.
//   3. If a name moves to the address of another name, that one stands for itself again until it has been resolved again.
//      Two members that swap addresses therefore stay two members.
//   4. Two members whose names had different addresses are never merged: while both names resolve to one address, the one
//      whose record did not change last has no connection.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "replication/position.h"
#include "server/net/name_lookup.h"

namespace keel {

namespace sentinel {
struct Setup;
}

class HostNames {
  public:
    // Returns true if a primary moved.
    using Moved = std::function<bool(const repl::Address& from, const repl::Address& to)>;
    // Returns true if one group has a server at each of the two addresses.
    using AreDistinct = std::function<bool(const repl::Address& a, const repl::Address& b)>;
    HostNames(boost::asio::io_context& context, const sentinel::Setup& setup, Moved moved, AreDistinct are_distinct);

    // Without a host: it can't be used.
    [[nodiscard]] repl::Address known_as(const repl::Address& address);
    // As `announce-hostnames` says.
    [[nodiscard]] repl::Address shown(const repl::Address& address) const;
    // By its name, if it has one: so it is found again after it has moved.
    [[nodiscard]] repl::Address written(const repl::Address& address) const;
    // Looks its name up, at most once a second.
    void refresh(const repl::Address& address, std::int64_t now_us);
    // Every few seconds all names in use are resolved again: those of members by refresh(), then the others that
    // known_as() was given since the last time by refresh_reported().
    [[nodiscard]] bool is_refresh_due(std::int64_t now_us) const { return now_us >= next_refresh_us_; }
    void refresh_reported(std::int64_t now_us);

  private:
    struct Name {
        std::string ip;       // empty: not known yet
        std::string last_ip;  // stays when `ip` is cleared (invariant 3)
        std::set<std::int32_t> ports;
        std::int64_t asked_us = 0;
        bool is_asked = false;
        bool has_failed = false;
        bool is_reported = false;
        bool is_displaced = false;  // another name has moved to its address (invariant 4)
    };

    [[nodiscard]] std::string name_of(const repl::Address& address) const;
    void look_up(const std::string& host);
    void replace_failed_names(const std::string& ip);
    void release_address(const std::string& host);
    void on_found(const std::string& host, const Result<std::string>& found);

    const sentinel::Setup& setup_;
    Moved moved_;
    AreDistinct are_distinct_;
    std::map<std::string, Name> names_;
    std::map<std::pair<std::string, std::int32_t>, std::string> by_address_;
    std::int64_t next_refresh_us_ = 0;
    bool has_refused_ = false;  // a name, as `resolve-hostnames` is off
    NameLookup lookup_;
};

}  // namespace keel
