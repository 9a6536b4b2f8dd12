// SPDX-License-Identifier: BSD-3-Clause
//
// Fan-out on one node: it runs the rounds of its clients and its own, and accepts those of other nodes.
//
// Invariant: a read ends when its owner releases it. Any other round continues, so that a client that disconnects does not
// leave a write on half of the nodes.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "server/core/service.h"
#include "server/fanout/round.h"
#include "server/fanout/shard_sessions.h"

namespace keel {

class MetricSink;

class FanoutService final : public Shards, public Service {
  public:
    explicit FanoutService(FanoutDependencies deps) : Service(deps.services), deps_(std::move(deps)) {}

    Status coordinate_within(Context& cx, FanoutLimit limit, Body body) override;
    Status run_everywhere(Context& cx) override;
    [[nodiscard]] std::shared_ptr<ShardRequest> request_of(const Context& cx) const override {
        return sessions_.request_of(cx);
    }
    [[nodiscard]] bool serves_all_slots() const override;

    // The round may have ended already. The command of `session_id`, unless that is 0, is woken at its end and in each period.
    [[nodiscard]] std::shared_ptr<Round> start(Requester requester, FanoutRequest request,
                                               std::uint64_t session_id = 0);

    [[nodiscard]] ShardSessions& sessions() { return sessions_; }
    void report(MetricSink& out) const;

    // ---- Service

    void settle() override {
        if (links_.has_work() || !rounds_.empty()) [[unlikely]]
            run();
    }
    [[nodiscard]] std::int64_t next_work_us(std::int64_t /*now_us*/) const override {
        return links_.has_work() ? 0 : next_tick_us_;
    }
    void cron() override;
    void on_disconnect(Session& session) override { sessions_.on_close(session); }
    void reset_counters() override { counters_ = {}; }

  private:
    using RoundId = std::uint64_t;
    struct Running {
        std::weak_ptr<Round> round;
        std::shared_ptr<Round> retained;  // unless it is a read
        std::uint64_t session_id;
    };
    struct Counters {
        std::uint64_t rounds = 0;
        std::uint64_t retries = 0;
        std::uint64_t failures = 0;
    };

    void run();
    void update(RoundId id, std::int64_t now_us);

    const FanoutDependencies deps_;
    ShardSessions sessions_{deps_};
    ShardLinks links_{deps_, sessions_};
    std::map<RoundId, Running> rounds_;
    std::vector<RoundId> changed_;
    RoundId last_id_ = 0;
    std::int64_t next_tick_us_ = kNeverUs;
    Counters counters_;
};

}  // namespace keel
