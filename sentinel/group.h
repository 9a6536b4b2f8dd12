// SPDX-License-Identifier: BSD-3-Clause
//
// A monitored primary, its replicas, the other Sentinels that monitor it, and the failover state machine:
//
//     none ─ ODOWN or SENTINEL FAILOVER ─> wait_start ─ elected ─> select_replica ─> wait_promotion ─> reconf_replicas
//       ^                                      │ not elected            │ no candidate     │ timeout         │ done
//       `──────────────────────────────────────┴────────────────────────┴──────────────────┴─────────────────┘
//
// Invariants (check_invariants(), set_state() and the functions that send SLAVEOF assert them):
//   1. Epochs never decrease, and none exceeds the current epoch.
//   2. Only the leader of an epoch promotes a replica in it. SENTINEL FAILOVER needs no election.
//   3. A Sentinel votes once per epoch. A vote is counted or sent only after it is saved.
//   4. A selected replica exists exactly in wait_promotion and reconf_replicas.
//   5. A foreign server is never promoted or reconfigured, and no server is made its replica.
//
// Redis identifies servers by address. This class also uses replication ids (lineage.h) and run ids, and behaves like Redis
// where they do not decide:
//   - A server is foreign if it has none of the group's ids and replicates with servers outside the group.
//   - A primary that restarted empty is down if a replica with the group's data can replace it.
//   - An unknown Sentinel is admitted if the primary in its hello belongs to this group.
//
// Not here: connections, scripts and files (host.h). The messages are those of Redis, so both kinds of Sentinel can be mixed.
#pragma once

#include <algorithm>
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
#include "sentinel/instance.h"
#include "sentinel/lineage.h"

namespace keel::sentinel {

struct GroupSettings {
    std::size_t quorum = 1;
    std::int64_t down_after_ms = 30'000;
    std::int64_t failover_timeout_ms = 180'000;
    std::size_t parallel_syncs = 1;
    std::int64_t reboot_down_after_ms = 0;  // 0: as `down_after_ms`, if a replica has the data
    bool priority_first = false;            // as in Redis, priority ranks before the offset
    bool has_user = false;                  // an ACL user, whose permissions are checked on connection

    bool operator==(const GroupSettings&) const = default;
};

// The state of a group in sentinel.conf.
struct SavedGroup {
    repl::Address primary;
    std::uint64_t config_epoch = 0;
    std::uint64_t leader_epoch = 0;
    std::vector<repl::Address> replicas;
    std::vector<std::pair<std::string, repl::Address>> sentinels;
    std::deque<std::string> histories;  // Lineage::ids()
};

class Group {
  public:
    enum class State : std::uint8_t { none, wait_start, select_replica, wait_promotion, reconf_replicas };
    using Members = std::vector<std::unique_ptr<Instance>>;

    Group(std::string name, const SavedGroup& saved, const GroupSettings& settings, Common& common, Host& host,
          const Clock& clock, Random& random);
    ~Group();
    Group(const Group&) = delete;
    Group& operator=(const Group&) = delete;

    // In TILT mode it only sends the periodic requests.
    void tick(bool is_tilted);
    // SENTINEL FAILOVER.
    enum class FailoverResult : std::uint8_t { started, in_progress, no_good_replica };
    FailoverResult fail_over();

    void on_connected(Instance& instance);
    void on_answer(Instance& instance, RequestKind request, const Answer& answer);
    void on_hello(const Hello& hello);
    // Handles a vote request, and returns this Sentinel's latest vote.
    struct Vote {
        std::string leader;  // empty: no vote since the process started
        std::uint64_t epoch = 0;
    };
    [[nodiscard]] Vote vote(std::uint64_t epoch, const std::string& candidate);

    // ---- Membership

    // SENTINEL RESET. The members are restored if the primary fails before it has listed its replicas.
    void reset();
    // SENTINEL FORGET. Returns false if no replica or Sentinel has the address.
    bool forget(const repl::Address& address);
    void change(const GroupSettings& settings) { settings_ = settings; }
    // Reconnects to all servers or all Sentinels, for example with a new password.
    void reconnect(Instance::Kind kind);
    // The host name of a member resolves to another address.
    void move(const repl::Address& from, const repl::Address& to);

    // ---- State

    [[nodiscard]] SavedGroup saved() const;
    [[nodiscard]] Instance* find(std::uint64_t number) const;
    // The primary or a replica.
    [[nodiscard]] Instance* server_at(const repl::Address& address) const;
    [[nodiscard]] const std::string& name() const { return name_; }
    [[nodiscard]] const GroupSettings& settings() const { return settings_; }
    [[nodiscard]] const Instance& primary() const { return *primary_; }
    // The address for clients: that of the selected replica as soon as it is promoted.
    [[nodiscard]] const repl::Address& current() const;
    [[nodiscard]] const Members& replicas() const { return replicas_; }
    [[nodiscard]] const Members& sentinels() const { return sentinels_; }
    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] bool is_forced() const { return is_forced_ && state_ != State::none; }
    [[nodiscard]] const Instance* promoted() const { return promoted_; }
    [[nodiscard]] bool is_odown() const { return is_odown_; }
    [[nodiscard]] std::int64_t odown_us() const { return odown_us_; }
    [[nodiscard]] std::uint64_t config_epoch() const { return config_epoch_; }
    [[nodiscard]] std::uint64_t leader_epoch() const { return own_vote_.epoch; }
    // Reachable Sentinels, including this one.
    [[nodiscard]] std::size_t usable_sentinels() const;
    [[nodiscard]] std::size_t majority() const { return (sentinels_.size() + 1) / 2 + 1; }

  private:
    // The result of comparing the primary's replication ids with the lineage.
    enum class PrimaryData : std::uint8_t { unchecked, accepted, undecided, lost };
    // How a replica is promoted: directly, or by sending FAILOVER to the primary, which loses no write.
    enum class Handover : std::uint8_t { none, requested, accepted };

    template <class Visit>
    void each(const Visit& visit) const {
        visit(*primary_);
        for (const auto& replica : replicas_) visit(*replica);
        for (const auto& sentinel : sentinels_) visit(*sentinel);
    }

    // group.cpp: hello messages, epochs, events
    void send_hello(Instance& instance);
    void broadcast_hello();
    [[nodiscard]] bool is_own_primary(const repl::Address& named) const;
    void break_epoch_tie(const Hello& hello);
    void update_current_epoch(std::uint64_t epoch);
    void set_config_epoch(std::uint64_t epoch);
    void check_invariants() const;
    void emit_event(Host::Level level, const std::string& event, const Instance& about, const std::string& more = {});
    [[nodiscard]] std::string label(const repl::Address& address) const { return with_port(host_.shown(address)); }
    // Long enough for a newer configuration to arrive from the other Sentinels.
    [[nodiscard]] std::int64_t propagation_us() const { return 4 * common_.times.publish_ms * kMsUs; }

    // group_members.cpp
    std::unique_ptr<Instance> make(Instance::Kind kind, const repl::Address& address, const std::string& id = {});
    [[nodiscard]] Instance* sentinel_with(const std::string& id) const;
    [[nodiscard]] Instance* sentinel_at(const repl::Address& address) const;
    void drop(Members& from, const Instance* instance);
    void set_address(Instance& instance, const repl::Address& address);
    bool add_replica(const repl::Address& address);
    void discover_replica(const repl::Address& address);
    void discover_sentinel(const repl::Address& address, const std::string& id);
    [[nodiscard]] bool make_room_for_sentinel();
    void undo_reset();
    void switch_primary(const repl::Address& address);

    // group_monitor.cpp: periodic requests and failure detection
    void send_periodic_requests(Instance& instance);
    [[nodiscard]] std::int64_t info_period_us(const Instance& server) const;
    void request_info(Instance& server);
    void reconnect_if_silent(Instance& instance);
    void probe_permissions(Instance& server);
    void ask_other_sentinels(bool at_once);
    void handle_ping_reply(Instance& instance, const Answer& answer);
    void handle_info(Instance& server, const std::string& text);
    void handle_down_reply(Instance& sentinel, const Answer& answer);
    void log_auth_error(Instance& instance, const Answer& answer);
    void check_primary_data();
    [[nodiscard]] bool is_primary_unusable() const;
    void check_sdown(Instance& instance);
    void check_odown();

    // group_repair.cpp: foreign servers, and members with the wrong role or primary
    void classify(Instance& server);
    [[nodiscard]] bool is_foreign(const Instance& server) const;
    [[nodiscard]] bool is_member(const repl::Address& reported) const;
    [[nodiscard]] bool may_be_foreign(const Instance& server) const;
    [[nodiscard]] const repl::Address* listed_address(const Instance& replica, const Instance& primary) const;
    [[nodiscard]] bool replicates_from(const Instance& replica, const Instance& primary) const;
    [[nodiscard]] bool is_misconfigured(const Instance& replica) const;
    [[nodiscard]] bool is_replaced_primary(const Instance& server, const Instance& successor) const;
    [[nodiscard]] std::int64_t repair_delay_us(const Instance& replica) const;
    void repair_replicas();
    bool make_replica(Instance& server, const Instance& primary);
    void send_replicaof(Instance& server, const std::string& host, const std::string& port);
    void handle_replicaof_reply(Instance& server, RequestKind request, const Answer& answer);
    void rewrite_config_and_kill_clients(Instance& server);

    // group_selection.cpp. Reports from before `since_us` do not count.
    // Returns why the replica can't be promoted, or null.
    [[nodiscard]] const char* disqualification(const Instance& replica, std::int64_t since_us, bool is_forced) const;
    [[nodiscard]] Instance* best_replica(std::int64_t since_us, bool is_forced) const;
    [[nodiscard]] bool has_replica_with_data(std::int64_t since_us) const;
    [[nodiscard]] bool has_voters() const;
    void log_candidates();

    // group_failover.cpp
    void set_state(State state);
    void start_failover_if_needed();
    void start_failover(bool is_forced);
    void advance_failover();
    void count_votes();
    void log_missing_votes();
    void select_replica();
    void handle_failover_reply(const Answer& answer);
    void request_handover();
    void promote_directly(const std::string& reason);
    void await_promotion();
    void announce_promotion();
    void reconfigure_replicas();
    void update_reconf_progress(Instance& replica);
    void end_failover(bool timed_out);
    // The third of the random delay in which the next attempt begins. Of several candidates, the lowest id is first.
    enum class RetryTurn : std::uint8_t { any, first, last };
    void abort_failover(const std::string& event, RetryTurn turn = RetryTurn::any);

    const std::string name_;
    GroupSettings settings_;
    Common& common_;
    Host& host_;
    const Clock& clock_;
    Random& random_;

    std::unique_ptr<Instance> primary_;
    Members replicas_;
    Members sentinels_;
    SavedGroup before_reset_;  // members only, until the primary has listed its replicas
    std::int64_t replica_added_us_ = 0;
    bool has_logged_sentinel_limit_ = false;
    std::int64_t ignored_hello_logged_us_ = 0;

    Lineage lineage_;
    PrimaryData primary_data_ = PrimaryData::unchecked;
    std::int64_t diverged_us_ = 0;  // when the primary's data became undecided or lost
    bool is_odown_ = false;
    std::int64_t odown_us_ = 0;

    std::uint64_t config_epoch_ = 0;  // of the failover that chose the primary
    Vote own_vote_;
    std::uint64_t vote_save_ = 0;  // Host::save() of `own_vote_`

    State state_ = State::none;
    std::int64_t state_us_ = 0;
    std::uint64_t failover_epoch_ = 0;
    bool is_forced_ = false;
    Handover handover_ = Handover::none;
    std::int64_t handover_sent_us_ = 0;
    std::int64_t handover_accepted_us_ = 0;
    Instance* promoted_ = nullptr;  // one of `replicas_`
    std::string promoted_run_id_;
    std::int64_t next_attempt_us_ = 0;
    std::int64_t next_futile_attempt_us_ = 0;  // without a candidate
    int failed_attempts_ = 0;                  // since ODOWN began or a Sentinel connected
};

// The reachable Sentinels make the quorum, and the majority that authorizes a failover.
[[nodiscard]] inline bool has_quorum(const Group& group) {
    return group.usable_sentinels() >= std::max(group.settings().quorum, group.majority());
}

}  // namespace keel::sentinel
