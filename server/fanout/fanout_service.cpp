// SPDX-License-Identifier: BSD-3-Clause
#include "server/fanout/fanout_service.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "server/fanout/client_query.h"
#include "server/fanout/response_policy.h"
#include "server/metrics/metric_sink.h"

namespace keel {

Status FanoutService::coordinate_within(Context& cx, FanoutLimit limit, Body body) {
    return run_client_query(*this, deps_, cx, std::move(limit), std::move(body));
}

Status FanoutService::run_everywhere(Context& cx) { return run_with_response_policy(deps_, cx); }

bool FanoutService::serves_all_slots() const {
    return sessions_.cover({cluster::all_slots()}).slots.count() == kSlotCount;
}

std::shared_ptr<Round> FanoutService::start(Requester requester, FanoutRequest request, std::uint64_t session_id) {
    const RoundId id = ++last_id_;
    auto round = std::make_shared<Round>(deps_, links_, std::move(requester), std::move(request),
                                         [this, id] { changed_.push_back(id); });
    rounds_[id] = {round, round->is_read() ? nullptr : round, session_id};
    ++counters_.rounds;
    const std::int64_t now_us = deps_.clock.steady_us();
    round->state().start(now_us);
    update(id, now_us);
    return round;
}

void FanoutService::run() {
    if (links_.has_work()) links_.work();
    const std::int64_t now_us = deps_.clock.steady_us();
    if (now_us >= next_tick_us_) {
        next_tick_us_ = kNeverUs;
        for (const auto& [id, running] : rounds_) {
            if (const std::shared_ptr<Round> round = running.round.lock()) round->state().tick(now_us);
            changed_.push_back(id);
        }
    }
    for (const RoundId id : changed_) update(id, now_us);
    changed_.clear();
}

void FanoutService::update(RoundId id, std::int64_t now_us) {
    const auto found = rounds_.find(id);
    if (found == rounds_.end()) return;
    if (const std::shared_ptr<Round> round = found->second.round.lock()) {
        const cluster::Fanout& state = round->state();
        if (!state.has_ended()) {
            constexpr std::size_t kMaxUnreportedBytes = std::size_t{64} * 1024;  // to the budget of sliced commands
            if (round->reply_bytes() > kMaxUnreportedBytes) deps_.wake_command(found->second.session_id);
            next_tick_us_ = std::min(next_tick_us_, state.next_tick_us(now_us));
            return;
        }
        const auto has_error = [](const cluster::Fanout::Part& part) { return !part.error.empty(); };
        counters_.retries += state.retries();
        if (!state.status() || std::ranges::any_of(state.parts(), has_error)) ++counters_.failures;
        deps_.wake_command(found->second.session_id);
    }
    KEEL_DCHECK(found->second.retained == nullptr || found->second.retained->state().has_ended());  // the invariant
    rounds_.erase(found);
    if (rounds_.empty()) next_tick_us_ = kNeverUs;
}

// A command's memory is charged to its client when it runs, and only then is it noticed that the client has gone.
void FanoutService::cron() {
    links_.cron();
    for (const auto& [id, running] : rounds_) deps_.wake_command(running.session_id);
}

// The largest reply, which the server does not count either, may be one of these.
void FanoutService::report(MetricSink& out) const {
    out.field("cluster_fanout_requests", counters_.rounds);
    out.field("cluster_fanout_retries", counters_.retries);
    out.field("cluster_fanout_failures", counters_.failures);
    out.field("cluster_fanout_waiting", rounds_.size());
    out.field("cluster_fanout_links", links_.count());
}

}  // namespace keel
