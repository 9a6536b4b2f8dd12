// SPDX-License-Identifier: BSD-3-Clause
//
// This process as a Sentinel: provides the state machine in sentinel/ with connections, file, scripts and subscribers.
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

    // Starts monitoring. Fails without a writable configuration file.
    [[nodiscard]] Status begin();
    // At shutdown: waits until sentinel.conf is saved.
    void end() { file_.drain(); }
    // Once per event-loop iteration.
    void work();
    [[nodiscard]] std::int64_t next_tick_us() const { return ticked_us_ + rules_.tick_interval_us(); }

    // ---- For commands

    [[nodiscard]] sentinel::Sentinel& rules() { return rules_; }
    [[nodiscard]] const sentinel::Sentinel& rules() const { return rules_; }
    // The settings. Call save() after a change.
    [[nodiscard]] sentinel::Setup& setup() { return setup_; }
    [[nodiscard]] const sentinel::Setup& setup() const { return setup_; }
    [[nodiscard]] const EventScripts& scripts() const { return scripts_; }
    [[nodiscard]] const WatchLinks& links() const { return links_; }
    // Returns false if the name is in use.
    bool monitor(const sentinel::GroupSetup& setup);
    void remove(const std::string& group);
    // Passes changed settings to the state machine.
    void apply(const sentinel::GroupSetup& group);
    // Replies when the state is saved or saving has failed. `write` gets the outcome.
    using Write = std::function<void(Reply&, const Status&)>;
    void answer_when_saved(Context& cx, Write write);
    // SENTINEL SIMULATE-FAILURE
    struct Crashes {
        bool after_election = false;
        bool after_promotion = false;
    } crashes;

    // ---- sentinel::Host

    void watch(const std::string& group, const sentinel::Instance& instance) override;
    void forget(const sentinel::Instance& instance) override { links_.forget(instance.number); }
    void reconnect(const sentinel::Instance& instance) override { links_.reconnect(instance.number); }
    void send(const sentinel::Instance& to, sentinel::RequestKind request, std::vector<std::string> words) override {
        links_.send(to.number, request, words);
    }
    [[nodiscard]] repl::Address own_address(const sentinel::Instance& seen_from) const override;
    [[nodiscard]] repl::Address known_as(const repl::Address& address) const override;
    [[nodiscard]] repl::Address shown(const repl::Address& address) const override { return names_.shown(address); }
    void emit_event(Level level, const std::string& group, const std::string& event, const std::string& text) override;
    void log(const std::string& text) override;
    void run_reconfig_script(const std::string& group, bool is_leader, const repl::Address& from,
                             const repl::Address& to) override;
    std::uint64_t save() override { return file_.save(); }
    [[nodiscard]] bool saved(std::uint64_t save) const override { return file_.done() >= save || file_.is_stalled(); }

    // ---- WatchLinks::Owner

    std::unique_ptr<OutgoingLink> open(const repl::Address& address, std::function<void()> news) override;
    [[nodiscard]] WatchLinks::Credentials credentials(const std::string& group,
                                                      sentinel::Instance::Kind kind) const override;
    [[nodiscard]] std::string command_name(const std::string& group, const std::string& usual) const override;
    [[nodiscard]] std::string client_name(const char* what) const override;
    void on_connected(const std::string& group, std::uint64_t number) override { rules_.on_connected(group, number); }
    void on_lost(const std::string& group, std::uint64_t number) override { rules_.on_lost(group, number); }
    void on_answer(const std::string& group, std::uint64_t number, sentinel::RequestKind request,
                   const sentinel::Answer& answer) override {
        rules_.on_answer(group, number, request, answer);
    }
    void on_message(const std::string& text) override { rules_.on_hello(text); }

  private:
    [[nodiscard]] std::string rewritten(Bytes old_text);
    void crash_if_wanted();
    void refresh_names(std::int64_t now_us);

    const SentinelDependencies& deps_;
    sentinel::Setup setup_;
    mutable HostNames names_;  // resolving an address records the name
    WatchLinks links_;
    StateFile file_;
    sentinel::Sentinel rules_;
    EventScripts scripts_;
    std::int64_t ticked_us_ = 0;
    bool was_promoted_ = false;  // for crashes.after_promotion
};

}  // namespace keel
