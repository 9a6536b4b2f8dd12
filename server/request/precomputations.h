// SPDX-License-Identifier: BSD-3-Clause
//
// Computes the results of long commands before they start (datatypes/command/precomputation.h).
//
//     request ─> admit() ─> deferred ─> its turn ─> slices ─> readmitted ─> all checks again ─> handler ─> take()
//
// A client's job shares a lane with the sliced replies, and writers of its inputs wait. The replication stream has a job of
// its own, which waits for no lane and delays no writer. It also serves the first long command of a transaction, such as
// a write with its feed entry, unless an earlier command of that transaction changes an input.
//
// At once, a command would get all its time in one event-loop iteration, however busy the server is. So under load a slice
// grows with the time that other work takes in an iteration. Otherwise a replica with many readers would fall behind.
// Slow readers must not limit the stream to one job for each of their commands either. After one that pinned a key, the lane
// pauses for the stream's jobs. After one that blocked the event loop, commands that fit into the stream's share run at once.
//
// Invariants:
//   1. The request has not started before its handler runs, and that runs once. So it is atomic, and passes every check at
//      the moment at which it takes effect.
//   2. No writer waits for a request that itself waits for anything but its job.
//   3. A request is computed at most kMaxAttempts times. Then it runs at once.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>

#include "datatypes/command/precomputation.h"
#include "protocol/base/slice_pacer.h"
#include "server/core/footprint.h"
#include "server/core/scheduler.h"

namespace keel {

class PrecomputationJob;
struct Server;

class Precomputations final : public PrecomputedResults {
  public:
    explicit Precomputations(Server& server);
    ~Precomputations();
    Precomputations(const Precomputations&) = delete;
    Precomputations& operator=(const Precomputations&) = delete;

    // ---- For valid calls of commands that have CommandSpec::precompute

    // False if its arguments ask for little, or else if its values are small. That costs a lookup of each key.
    [[nodiscard]] bool may_be_long(const Call& call, int db);
    // Ran::parked: the client was deferred.
    Result<Ran> admit(Session& session, const Call& call);
    // For the next command of the replication stream. ReadViewState::releases grows when it should ask again.
    [[nodiscard]] bool must_stream_wait(Session& primary, const Call& call, int db, bool is_in_transaction);

    // Whether the lane, or a result, is waiting for the session's request.
    [[nodiscard]] bool has_turn(const Session& session) const { return client_.belongs_to(session); }
    // Before the session's request asks for keys, which its own job must not delay.
    void note_request(const Session& session);
    [[nodiscard]] std::shared_ptr<Precomputation> take(Context& cx) override;

    // Once per event-loop iteration, after the clients and the stream.
    void work() {
        if (client_.session != nullptr || stream_.session != nullptr) [[unlikely]]
            run_slices();
        stream_until_us_ = 0;
    }
    // When work() has to be called next, by the steady clock.
    [[nodiscard]] std::int64_t next_work_us() const {
        return client_.session == nullptr && stream_.session == nullptr ? kNeverUs : next_slice_us();
    }

  private:
    static constexpr std::uint8_t kMaxAttempts = 3;

    struct Slot {
        explicit Slot(Server& server);

        const Session* session = nullptr;  // only compared: a client may have gone. Null: the slot is empty
        std::uint64_t session_id = 0;
        std::unique_ptr<PrecomputationJob> job;  // null while a client is invited to its turn
        SlicePacer pacer;
        bool has_lane = false;
        bool is_awaited = false;  // the request waits for this job
        int idle_iterations = 0;  // since the request could have come
        std::int64_t invited_us = 0;
        std::int64_t expires_us = kNeverUs;

        [[nodiscard]] bool belongs_to(const Session& other) const {
            return session == &other && session_id == other.id;
        }
        [[nodiscard]] bool is_running() const;
    };

    [[nodiscard]] Context context_for(Session& session, const Call& call, int db) const;
    [[nodiscard]] static bool has_job_for(const Slot& slot, const Session& session, const Context& cx);
    [[nodiscard]] static std::unique_ptr<Precomputation> plan(Session& session, Context& cx,
                                                              PrecomputationInputs& inputs, std::uint64_t min_ns);
    void start(Slot& slot, Session& session, Context& cx, const PrecomputationInputs& inputs,
               std::unique_ptr<Precomputation> computation);
    void invite(std::uint64_t session_id);
    [[nodiscard]] std::int64_t stream_time_left_us();
    void run_slices();
    [[nodiscard]] std::int64_t load_us() const;
    void advance(Slot& slot, std::int64_t slice_us);
    [[nodiscard]] bool is_on_its_way(const Slot& slot) const;
    void resume_request(Slot& slot);
    void end_invitation(Slot& slot);
    void release_lane(Slot& slot);
    void clear(Slot& slot);
    [[nodiscard]] std::int64_t next_slice_us() const;

    Server& server_;
    Slot client_;
    Slot stream_;
    KeyList keys_;
    std::int64_t stream_until_us_ = 0;  // 0: the stream has not used its share of this iteration
};

}  // namespace keel
