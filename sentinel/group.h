// SPDX-License-Identifier: BSD-3-Clause
//
// A primary that a Sentinel watches, with its replicas and the other Sentinels that watch it, and how it is replaced:
//
//     none ─ down for `quorum` Sentinels ─> electing ─ a majority votes for this one ─> comparing ─> promoting ─> moving ─> none
//       ^                                      │ `─ nobody, in time: later again           │             │          `─ replicas follow
//       `──────────────────────────────────────┴───────── no replica is fit ───────────────┴─────────────┘
//
// Invariants:
//   1. Only the Sentinel that was elected for an epoch promotes anybody in it; or one that an operator told to.
//   2. All replicas are asked anew before one is chosen. The newest data wins; `replica-priority` decides between equals, and 0
//      is never promoted.
//   3. Nothing is made a replica here whose data is of another group.
//   4. A vote counts, and is told, once it is on the disk.
//
// A primary that is alive hands its role over by FAILOVER, so that no write is lost.
//
// Not here: connections, scripts, files (Host). The words of Redis are kept, so that both kinds of Sentinels elect one leader.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "sentinel/common.h"
#include "sentinel/hello.h"
#include "sentinel/host.h"
#include "sentinel/watched.h"

namespace keel::sentinel {

struct GroupSettings {
    std::size_t quorum = 1;
    std::int64_t down_after_ms = 30'000;
    std::int64_t failover_timeout_ms = 180'000;
    std::size_t parallel_syncs = 1;
    std::int64_t reboot_down_after_ms = 0;  // 0: as `down_after_ms`, if a replica has the data
    bool priority_first = false;            // the order of Redis: priority decides before the newest data
    bool has_user = false;                  // whose rights may not suffice

    bool operator==(const GroupSettings&) const = default;
};

class Group {
  public:
    enum class State : std::uint8_t { none, electing, comparing, promoting, moving };
    using Members = std::vector<std::unique_ptr<Watched>>;

    Group(std::string name, const repl::Address& primary, const GroupSettings& settings, Common& common, Host& host,
          const Clock& clock, Random& random);
    ~Group();
    Group(const Group&) = delete;
    Group& operator=(const Group&) = delete;

    // Several times a second. `acts`: false while the clock can't be trusted.
    void tick(bool acts);
    // SENTINEL FAILOVER.
    enum class Begun : std::uint8_t { yes, under_way, no_replica };
    Begun fail_over();

    void on_connected(Watched& watched);
    void on_lost(Watched& watched);
    void on_answer(Watched& watched, Question question, const Answer& answer);
    void on_hello(const Hello& hello);
    // Another Sentinel asks for this one's vote. Returns it: the id that it voted for, and in which epoch.
    struct Vote {
        std::string leader;  // empty: it has not voted
        std::uint64_t epoch = 0;
    };
    [[nodiscard]] Vote vote(std::uint64_t epoch, const std::string& candidate);

    // ---- group_members.cpp

    // What was known before this process began: no event tells of it.
    void restore(std::uint64_t config_epoch, std::uint64_t vote_epoch, const std::vector<repl::Address>& replicas,
                 const std::vector<std::pair<std::string, repl::Address>>& sentinels);
    void restore_histories(const std::deque<std::string>& ids) { histories_ = ids; }
    void restore_follower(const repl::Address& address);
    void know_replica(const repl::Address& address);
    void know_sentinel(const repl::Address& address, const std::string& id);
    // SENTINEL RESET. What was known counts again if the primary is down before it has been asked.
    void reset();
    // SENTINEL FORGET: a replica or a Sentinel. False: there is none.
    bool forget(const repl::Address& address);
    void change(const GroupSettings& settings) { settings_ = settings; }
    // The connections begin anew, with another password perhaps.
    void reconnect(Watched::Kind kind);
    // A server or a Sentinel has another address now.
    void move(const repl::Address& from, const repl::Address& to);

    // ---- What is known

    [[nodiscard]] Watched* find(std::uint64_t number);
    [[nodiscard]] const std::string& name() const { return name_; }
    [[nodiscard]] const GroupSettings& settings() const { return settings_; }
    [[nodiscard]] const Watched& primary() const { return *primary_; }
    // The primary that clients are to use: the promoted one as soon as it leads.
    [[nodiscard]] const repl::Address& current() const;
    [[nodiscard]] const Members& replicas() const { return replicas_; }
    [[nodiscard]] const Members& sentinels() const { return sentinels_; }
    [[nodiscard]] const std::deque<std::string>& histories() const { return histories_; }
    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] bool is_forced() const { return is_forced_ && state_ != State::none; }
    [[nodiscard]] std::uint64_t promoted() const { return promoted_; }  // its number; 0: none
    [[nodiscard]] bool is_down() const { return is_down_; }             // for `quorum` Sentinels (o_down)
    [[nodiscard]] std::int64_t down_us() const { return down_us_; }     // since then
    [[nodiscard]] std::uint64_t config_epoch() const { return config_epoch_; }
    [[nodiscard]] std::uint64_t vote_epoch() const { return own_vote_.epoch; }
    // Sentinels that can be asked, this one among them.
    [[nodiscard]] std::size_t usable_sentinels() const;
    [[nodiscard]] std::size_t majority() const { return (sentinels_.size() + 1) / 2 + 1; }
    // Whether a file is to remember it: it is no stranger's invention.
    [[nodiscard]] static bool is_lasting(const Watched& sentinel) { return sentinel.was_reached; }

  private:
    // group_members.cpp
    std::unique_ptr<Watched> make(Watched::Kind kind, const repl::Address& address, const std::string& id = {});
    Watched* replica_at(const repl::Address& address);
    Watched* sentinel_with(const std::string& id);
    void drop(Members& from, const Watched* watched);
    bool add_replica(const repl::Address& address);
    void recall();
    [[nodiscard]] bool has_place(std::int64_t now_us);
    void switch_to(const repl::Address& address);
    template <class Visit>
    void each(const Visit& visit) {
        visit(*primary_);
        for (const auto& replica : replicas_) visit(*replica);
        for (const auto& sentinel : sentinels_) visit(*sentinel);
    }

    // group_watch.cpp: which servers and Sentinels are alive
    void ask(Watched& watched);
    void reconnect_if_silent(Watched& watched);
    void greet(Watched& watched);
    void greet_all();
    void ask_for_rights(Watched& watched);
    void ask_opinions(bool at_once);
    void read_pong(Watched& watched, const Answer& answer);
    void read_info(Watched& watched, const std::string& text);
    void read_primary(const Watched& watched);
    enum class Data : std::uint8_t { whole, lost, unknown };
    [[nodiscard]] Data data_of(const Watched& primary) const;
    void note_refusal(Watched& watched, const Answer& answer);
    void judge(Watched& watched);
    [[nodiscard]] bool primary_fails() const;
    void judge_primary();
    [[nodiscard]] std::int64_t news_us() const { return 4 * common_.times.publish_ms * kMsUs; }

    // group_repair.cpp: replicas that are none, or follow another server
    void look_after(Watched& replica);
    [[nodiscard]] bool follows(const Watched& replica, const Watched& primary) const;
    [[nodiscard]] bool belongs(const Watched& server) const;
    [[nodiscard]] bool is_among_us(const Watched& server);
    [[nodiscard]] static bool may_have_lost_id(const Watched& server);
    bool follow_primary(Watched& replica, const Watched& primary);
    void order(Watched& server, const std::string& host, const std::string& port);
    void end_clients(Watched& server);

    // group_failover.cpp
    [[nodiscard]] bool is_worth_a_try();
    void begin_failover(bool is_forced);
    void step();
    void count_votes();
    void note_votes();
    void compare();
    // Why it can't; empty: it can.
    [[nodiscard]] std::string obstacle(const Watched& replica, std::int64_t since_us);
    [[nodiscard]] std::int64_t recency(const ServerReport& report) const;
    [[nodiscard]] Watched* best_replica(std::int64_t since_us);
    void note_candidates(std::int64_t since_us);
    void promote(Watched& best);
    void on_handover(const Answer& answer);
    void await_promotion();
    void move_replicas();
    void end(bool is_late);
    void give_up(const std::string& event);
    void enter(State state);

    void tell(Host::Level level, const std::string& event, const Watched& about, const std::string& more = {});
    void see_epoch(std::uint64_t epoch);
    void end_tie(const Hello& hello);

    const std::string name_;
    GroupSettings settings_;
    Common& common_;
    Host& host_;
    const Clock& clock_;
    Random& random_;

    std::unique_ptr<Watched> primary_;
    Members replicas_;
    Members sentinels_;
    std::deque<std::string> histories_;  // replication ids that the group's data went by
    std::string run_id_;                 // of the primary
    bool has_lost_data_ = false;
    std::int64_t joined_us_ = 0;    // when the last replica became known
    std::int64_t doubtful_us_ = 0;  // since then it is not known whether the primary has; 0: it is
    bool is_down_ = false;
    std::int64_t down_us_ = 0;

    bool has_refused_sentinels_ = false;

    // Since reset(), until the primary has been asked.
    std::vector<repl::Address> old_replicas_;
    std::vector<std::pair<std::string, repl::Address>> old_sentinels_;

    std::uint64_t config_epoch_ = 0;  // of the failover that chose the primary
    Vote own_vote_;
    std::uint64_t vote_save_ = 0;  // Host::save() of it
    State state_ = State::none;
    bool is_forced_ = false;
    bool hands_over_ = false;         // the primary was asked to
    std::uint64_t epoch_ = 0;         // of the failover that is under way
    std::int64_t entered_us_ = 0;     // this state
    std::int64_t not_before_us_ = 0;  // no other failover begins earlier
    std::int64_t idle_until_us_ = 0;  // nor one without a fit replica
    int failures_ = 0;                // since the primary was last well, or another Sentinel came
    std::uint64_t promoted_ = 0;      // the number of the chosen replica
};

}  // namespace keel::sentinel
