// SPDX-License-Identifier: BSD-3-Clause
//
// This process as a Sentinel: gives the rules of sentinel/ their connections, file, scripts and subscribers.
//
//     sentinel::Sentinel ─ Host ─> SentinelNode ─┬─ WatchLinks     servers, other Sentinels
//          ^                                     ├─ StateFile      sentinel.conf
//          `─ tick(), answers, messages ─────────├─ EventScripts   scripts of the operator
//                                                └─ PubSub, log    events
//
// A Sentinel holds no data: the rest of the server answers its clients, and is idle otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "sentinel/sentinel.h"
#include "sentinel/setup.h"
#include "server/core/state_file.h"
#include "server/sentinel/event_scripts.h"
#include "server/sentinel/host_names.h"
#include "server/sentinel/watch_links.h"

namespace keel {

struct Context;
class Reply;
struct SentinelDependencies;
class Session;

class SentinelNode final : public sentinel::Host, public WatchLinks::Owner {
  public:
    SentinelNode(const SentinelDependencies& deps, sentinel::Setup setup);
    ~SentinelNode() override;

    // Begins to watch. An error: there is no file in which it could remember anything.
    [[nodiscard]] Status begin();
    // At shutdown: waits until sentinel.conf is saved.
    void end() { file_.drain(); }
    // Once a turn.
    void work();
    [[nodiscard]] std::int64_t next_tick_us() const { return ticked_us_ + rules_.pause_us(); }

    // ---- For commands

    [[nodiscard]] sentinel::Sentinel& rules() { return rules_; }
    [[nodiscard]] const sentinel::Sentinel& rules() const { return rules_; }
    // What the operator says; changes are saved with save().
    [[nodiscard]] sentinel::Setup& setup() { return setup_; }
    [[nodiscard]] const sentinel::Setup& setup() const { return setup_; }
    [[nodiscard]] const EventScripts& scripts() const { return scripts_; }
    [[nodiscard]] const WatchLinks& links() const { return links_; }
    // Watches it from now on. False: there is a group of that name.
    bool monitor(const sentinel::GroupSetup& setup);
    void remove(const std::string& group);
    // Settings that the rules know, too.
    void apply(const sentinel::GroupSetup& group);
    // Answers once all is on the disk, or can't be written: `write` gets the outcome.
    using Write = std::function<void(Reply&, const Status&)>;
    void answer_when_saved(Context& cx, Write write);
    // SENTINEL SIMULATE-FAILURE
    struct Crashes {
        bool after_election = false;
        bool after_promotion = false;
    } crashes;

    // ---- sentinel::Host

    void watch(const std::string& group, const sentinel::Watched& watched) override;
    void forget(const sentinel::Watched& watched) override { links_.forget(watched.number); }
    void reconnect(const sentinel::Watched& watched) override { links_.reconnect(watched.number); }
    void send(const sentinel::Watched& to, sentinel::Question question, std::vector<std::string> words) override {
        links_.send(to.number, question, words);
    }
    [[nodiscard]] repl::Address own_address(const sentinel::Watched& seen_from) const override;
    [[nodiscard]] repl::Address known_as(const repl::Address& address) const override;
    [[nodiscard]] repl::Address shown(const repl::Address& address) const override { return names_.shown(address); }
    void tell(Level level, const std::string& group, const std::string& event, const std::string& text) override;
    void note(const std::string& text) override;
    void tell_clients(const std::string& group, bool is_leader, const repl::Address& from,
                      const repl::Address& to) override;
    std::uint64_t save() override { return file_.save(); }
    [[nodiscard]] bool saved(std::uint64_t save) const override { return file_.done() >= save || file_.is_stalled(); }

    // ---- WatchLinks::Owner

    std::unique_ptr<OutgoingLink> open(const repl::Address& address, std::function<void()> news) override;
    [[nodiscard]] WatchLinks::Credentials credentials(const std::string& group,
                                                      sentinel::Watched::Kind kind) const override;
    [[nodiscard]] std::string command_name(const std::string& group, const std::string& usual) const override;
    [[nodiscard]] std::string client_name(const char* what) const override;
    void on_connected(const std::string& group, std::uint64_t number) override { rules_.on_connected(group, number); }
    void on_lost(const std::string& group, std::uint64_t number) override { rules_.on_lost(group, number); }
    void on_answer(const std::string& group, std::uint64_t number, sentinel::Question question,
                   const sentinel::Answer& answer) override {
        rules_.on_answer(group, number, question, answer);
    }
    void on_message(const std::string& text) override { rules_.on_hello(text); }

  private:
    // What is known now, in the form of the file.
    void gather(sentinel::GroupSetup& setup, const sentinel::Group& group) const;
    [[nodiscard]] std::string rewritten(Bytes old_text);
    void crash_if_wanted();
    void refresh_names(std::int64_t now_us);
    [[nodiscard]] bool are_distinct_servers(const repl::Address& a, const repl::Address& b) const;

    const SentinelDependencies& deps_;
    sentinel::Setup setup_;
    mutable HostNames names_;  // asking for an address notes the name
    WatchLinks links_;
    StateFile file_;
    sentinel::Sentinel rules_;
    EventScripts scripts_;
    std::int64_t ticked_us_ = 0;
    bool was_promoted_ = false;  // a replica, by this one: crashes.after_promotion
};

}  // namespace keel
