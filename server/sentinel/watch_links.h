// SPDX-License-Identifier: BSD-3-Clause
//
// The connections of a Sentinel: to each server one for commands and one that listens to the hello channel, to each other Sentinel
// one for commands, which all groups share.
//
//     commands  AUTH, CLIENT SETNAME | PING, INFO, PUBLISH, SLAVEOF ... ──>  <── answers, in order ── Sentinel::on_answer()
//     hello     AUTH, CLIENT SETNAME, SUBSCRIBE __sentinel__:hello     ──>  <── messages ─────────── Sentinel::on_hello()
//
// Invariants:
//   1. A closed connection is reopened within half a second, so that a replaced primary is demoted promptly.
//   2. A PING that several groups want is sent once.
//   3. A server that does not read, or sends without end, costs a bounded amount of memory.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "protocol/resp/reply_reader.h"
#include "sentinel/instance.h"

namespace keel {

class OutgoingLink;

class WatchLinks {
  public:
    struct Credentials {
        std::string user;
        std::string password;  // empty: none
    };
    // Implemented by SentinelNode.
    class Owner {
      public:
        virtual ~Owner() = default;
        // Null: not now (its name has no address yet, for instance). `news`: as OutgoingLink calls it.
        virtual std::unique_ptr<OutgoingLink> open(const repl::Address& address, std::function<void()> news) = 0;
        [[nodiscard]] virtual Credentials credentials(const std::string& group,
                                                      sentinel::Instance::Kind kind) const = 0;
        [[nodiscard]] virtual std::string command_name(const std::string& group, const std::string& usual) const = 0;
        [[nodiscard]] virtual std::string client_name(const char* what) const = 0;
        virtual void on_connected(const std::string& group, std::uint64_t number) = 0;
        virtual void on_lost(const std::string& group, std::uint64_t number) = 0;
        virtual void on_answer(const std::string& group, std::uint64_t number, sentinel::RequestKind request,
                               const sentinel::Answer& answer) = 0;
        virtual void on_message(const std::string& text) = 0;
    };

    explicit WatchLinks(Owner& owner);
    ~WatchLinks();
    WatchLinks(const WatchLinks&) = delete;
    WatchLinks& operator=(const WatchLinks&) = delete;

    void watch(const std::string& group, const sentinel::Instance& instance);
    void forget(std::uint64_t number);
    // Reopens both connections with the current credentials.
    void reconnect(std::uint64_t number);
    void send(std::uint64_t number, sentinel::RequestKind request, const std::vector<std::string>& words);
    // Reads replies and reopens closed connections. Once per event-loop iteration.
    void work(std::int64_t now_us);

    // ---- What clients are shown

    // Both connections are open, and the subscription succeeded.
    [[nodiscard]] bool is_ready(std::uint64_t number) const;
    [[nodiscard]] std::size_t unanswered(std::uint64_t number) const;
    [[nodiscard]] std::size_t sharers(std::uint64_t number) const;
    // This side's address as the other one sees it; empty: there is no connection.
    [[nodiscard]] std::string local_address(std::uint64_t number) const;

  private:
    struct Member {
        std::string group;
        std::uint64_t number = 0;
        bool is_told = false;  // that the connection is open
    };
    struct Expected {
        std::vector<std::uint64_t> numbers;  // who asked
        sentinel::RequestKind request;
    };
    struct Connection {
        std::unique_ptr<OutgoingLink> link;
        ReplyReader reader;
        std::deque<Expected> expected;
        std::int64_t login_us = 0;  // the last one
        std::int64_t begun_us = 0;
        std::int64_t heard_us = 0;
        int failures = 0;
        bool is_open = false;
        [[nodiscard]] bool takes() const { return is_open && link != nullptr; }
    };
    struct Link {
        repl::Address address;
        sentinel::Instance::Kind kind;
        std::string id;  // of a Sentinel
        std::vector<Member> members;
        Connection commands;
        Connection hello;
        bool is_subscribed = false;
        bool has_news = false;
    };

    [[nodiscard]] const Link* find(std::uint64_t number) const;
    void look_at(const std::shared_ptr<Link>& link, std::int64_t now_us);
    void look_at_commands(const std::shared_ptr<Link>& link, std::int64_t now_us);
    void look_at_hello(const std::shared_ptr<Link>& link, std::int64_t now_us);
    // False: it is not open.
    bool keep_open(const std::shared_ptr<Link>& link, Connection& connection, const char* what, std::int64_t now_us);
    void greet(Link& link, Connection& connection, const char* what, std::int64_t now_us);
    void log_in(Link& link, Connection& connection, std::int64_t now_us);
    void ask(Link& link, Connection& connection, Expected expected, const std::vector<std::string>& words);
    template <class Take>
    void read(Connection& connection, std::int64_t now_us, const Take& take);
    void hand_out(const std::shared_ptr<Link>& link, const ReplyValue& value, std::int64_t now_us);

    Owner& owner_;
    std::map<std::uint64_t, std::shared_ptr<Link>> links_;  // by the number of a member
    std::vector<std::weak_ptr<Link>> noisy_;                // those with news
    std::int64_t looked_us_ = 0;                            // at all of them
};

}  // namespace keel
