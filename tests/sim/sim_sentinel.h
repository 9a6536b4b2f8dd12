// SPDX-License-Identifier: BSD-3-Clause
//
// One simulated Sentinel: sentinel::Sentinel with a file that is written late, and connections that deliver in order, stall in a
// partition, and break.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sentinel/sentinel.h"

namespace keel::sim {

class Group;
class SentinelSet;

// The process at the other end of a connection.
struct Endpoint {
    static constexpr int kForeign = -1;  // the server of another group

    int number = kForeign;
    int run = 0;
    bool operator==(const Endpoint&) const = default;
};

class SimSentinel final : public sentinel::Host {
  public:
    // `number` follows those of the servers.
    SimSentinel(Group& group, SentinelSet& set, int number, repl::Address address);

    void start();
    void crash();
    void step();
    void pause(int steps) { paused_ = steps; }
    // While it is down: replaces sentinel.conf with one that has only a `monitor` line.
    void rewrite_file(const repl::Address& primary, bool keeps_id);
    void set_address(const repl::Address& address) { address_ = address; }

    // Returns nothing while the request has to wait.
    std::optional<sentinel::Answer> execute(const std::vector<std::string>& request);
    void deliver_hello(const Endpoint& server, const std::string& text);
    void disconnect(const Endpoint& server);

    [[nodiscard]] bool alive() const { return sentinel_ != nullptr; }
    [[nodiscard]] Endpoint endpoint() const { return {number_, run_}; }
    [[nodiscard]] const repl::Address& address() const { return address_; }
    [[nodiscard]] const std::string& id() const { return file_.id; }
    [[nodiscard]] sentinel::Group& monitored() const { return *sentinel_->groups().begin()->second; }

    // sentinel::Host
    void watch(const std::string&, const sentinel::Instance& instance) override;
    void forget(const sentinel::Instance& instance) override { links_.erase(instance.number); }
    void reconnect(const sentinel::Instance& instance) override { links_[instance.number].is_broken = true; }
    void send(const sentinel::Instance& to, sentinel::RequestKind kind, std::vector<std::string> arguments) override;
    [[nodiscard]] repl::Address own_address(const sentinel::Instance&) const override { return address_; }
    void emit_event(Level level, const std::string& group, const std::string& event, const std::string& text) override;
    void log(const std::string& text) override;
    void run_reconfig_script(const std::string&, bool, const repl::Address&, const repl::Address&) override {}
    std::uint64_t save() override;
    [[nodiscard]] bool saved(std::uint64_t save) const override { return save <= saved_count_; }

  private:
    struct Message {
        std::int64_t arrives_us;
        sentinel::RequestKind kind;
        std::vector<std::string> request;
        sentinel::Answer answer;  // or the text of a hello
    };
    struct Link {
        repl::Address address;
        std::optional<Endpoint> peer;  // while it is open
        bool is_broken = false;
        bool in_transaction = false;
        std::deque<Message> requests;
        std::deque<Message> replies;
        std::deque<Message> hellos;
    };
    struct File {
        std::string id;
        std::uint64_t epoch = 0;
        sentinel::SavedGroup group;
    };

    // Returns true if it has opened or closed.
    bool update_connection(std::uint64_t number, Link& link);
    void transfer(std::uint64_t number);
    [[nodiscard]] std::int64_t arrival_us();

    Group& group_;
    SentinelSet& set_;
    const int number_;
    repl::Address address_;
    int run_ = 0;
    std::map<std::uint64_t, Link> links_;
    File file_;
    File next_file_;             // on its way to the disk
    std::int64_t saved_us_ = 0;  // when it arrives; 0: none is on its way
    std::uint64_t save_count_ = 0;
    std::uint64_t saved_count_ = 0;
    std::uint64_t config_epoch_ = 0;  // at the previous step
    int paused_ = 0;
    std::int64_t ticked_us_ = 0;
    std::unique_ptr<sentinel::Sentinel> sentinel_;  // last, because its destructor calls forget()
};

}  // namespace keel::sim
