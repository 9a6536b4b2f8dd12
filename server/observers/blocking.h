// SPDX-License-Identifier: BSD-3-Clause
//
// Sessions whose command waits for keys (the story is in datatypes/command/blocking.h): who waits for what and until
// when, which keys are worth another look, and the look.
//
//     queues_    (db, key) -> the waiters for it, by ticket: in the order in which they came
//     waiters_   session id -> words, the queues it stands in
//     looks_     (moment, ticket) -> waiter whose keys are ready then, whatever happens to them
//     ready_     keys someone waits for that a command changed, in the order of the changes
//
//     BLPOP -wait()-> Parked::blocked -note(): its key changed-> serve(): run again -answers-> goes on
//                        |        ^                                             |
//                        |        `------------------- asks to wait again ------'   (keeps ticket and deadline)
//                        `-timeout, CLIENT UNBLOCK, role change, disconnect: server/core/waiters.h
//
// Changes are noted while effects are drained, and served when the command that made them is over (for EXEC and
// scripts: the whole of it), before anybody's next one. Serving may change further keys: it goes on until none is
// ready.
//
// Always true:
//   1. A session has a waiter here exactly while it waits for WaitReason::keys.
//   2. Of several who wait for a key, the one who came first is run first.
//   3. Nobody is served while clients are paused; timeouts end all the same.
//   4. A command that asks to wait again has changed nothing (else serving would not come to an end).
//   5. When nobody waits, a command pays one branch.
//
// Not here: what a command does when it is run (its own handler), and how it is counted (server/request/dispatch).
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "datatypes/command/blocking.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/clock.h"
#include "protocol/resp/errors.h"
#include "server/session/key_spot.h"
#include "server/session/session.h"

namespace keel {

class Executor;
class Pause;
class Sessions;
class Waiters;

class Blocking final : public Blocker {
  public:
    Blocking(Waiters& waits, Executor& executor, Sessions& clients, Keyspace& keyspace, const Pause& pause,
             const Clock& clock)
        : waits_(waits), executor_(executor), clients_(clients), keyspace_(keyspace), pause_(pause), clock_(clock) {}

    void wait(Context& cx, Wait wait) override;

    [[nodiscard]] bool any() const { return !waiters_.empty(); }
    // Notes which keys may be worth another look. O(changes), but O(keys waited for) after a flush or a swap.
    void note(const Effects& effects);
    [[nodiscard]] bool has_ready() const { return !ready_.empty(); }
    // Runs the commands of those who wait for keys that are ready.
    void serve();
    // During serve(): the session's command may not run yet. The next serve() tries it again.
    void postpone(Session& session);

    // When serve() must run although no key has changed, by the steady clock.
    [[nodiscard]] std::int64_t next_look_us() const;

    // Ends the waiting of sessions for which `why` has an error; it gets the first key that they wait for.
    void end_if(absl::FunctionRef<std::optional<Error>(const Session&, Bytes key)> why);

    // For INFO.
    [[nodiscard]] std::size_t key_count() const { return queues_.size(); }
    [[nodiscard]] std::size_t gone_key_count() const;  // keys whose going is waited for, too

  private:
    struct Waiter;
    struct Queue {
        std::map<std::uint64_t, Waiter*> waiters;  // by ticket
        std::size_t gone_waiters = 0;              // those with also_when_gone
        bool ready = false;                        // is in ready_
    };
    using Queues = std::unordered_map<KeptKeySpot, Queue, KeySpotHash, KeySpotEqual>;
    struct Waiter {
        std::uint64_t session_id;
        std::uint64_t ticket;
        Type type;
        bool also_when_gone;
        std::int64_t look_us;  // kNeverUs: none
        std::vector<std::string> words;
        std::vector<Queues::value_type*> queues;
    };
    using BySession = std::unordered_map<std::uint64_t, std::unique_ptr<Waiter>>;
    using Moments = std::map<std::pair<std::int64_t, std::uint64_t>, Waiter*>;

    void note_key(const KeySpot& spot);
    void note_database(int db, bool gone_only);
    void mark(Queues::value_type& queue);
    void enlist(Waiter& waiter, const KeySpot& spot);
    void look_at(Waiter& waiter, std::int64_t moment_us);
    void note_due_looks();
    void note_postponed();
    void serve_key(const KeySpot& spot);
    [[nodiscard]] static Waiter* next_for(const Queue& queue, std::uint64_t behind_ticket, const Entry* entry);
    void run_again(Waiter& waiter);
    void remove(std::uint64_t session_id);

    Waiters& waits_;
    Executor& executor_;
    Sessions& clients_;
    Keyspace& keyspace_;
    const Pause& pause_;
    const Clock& clock_;
    std::uint64_t next_ticket_ = 1;
    BySession waiters_;
    Queues queues_;
    Moments looks_;
    std::vector<KeptKeySpot> ready_;
    std::vector<std::uint64_t> postponed_;  // session ids
};

}  // namespace keel
