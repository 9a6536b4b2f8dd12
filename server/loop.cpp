// SPDX-License-Identifier: BSD-3-Clause
#include "server/loop.h"

#include <algorithm>

#include "conf/settings/process.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "server/metrics/cycle_clock.h"
#include "server/net/listener.h"
#include "server/process/signals.h"
#include "server/server.h"
#include "server/turn_end.h"

namespace keel {

namespace {
constexpr std::int64_t kAsioEveryUs = 1000;  // how long Asio's timers may wait while clients are busy
constexpr std::int64_t kExpireUs = 250;      // a turn's share for due keys: whoever asks meanwhile waits so long
}  // namespace

Loop::Loop() = default;

Loop::~Loop() = default;

void Loop::begin(Server& server) {
    signals_ = std::make_unique<StopSignals>();
    server.poller.watch(signals_->descriptor(), [this, &server] {
        while (const auto signal = signals_->take()) server.on_signal(*signal);
    });
    next_cron_us_ = server.clock.steady_us();
}

void Loop::run(Server& server) {
    while (!stopped_) turn(server, true);
}

bool Loop::serve_meanwhile(Server& server) {
    turn(server, false);
    return !stopped_;
}

void Loop::turn(Server& server, bool may_wait) {
    const bool at_once = !may_wait || due_left_ || over_limit_ || server.poller.may_have_more() || replicates_ ||
                         server.clients.has_more() || (server.replicator.active() && server.replicator.has_more());
    const bool rang = server.clients.wait(at_once ? 0 : wait_ms(server));
    // Connections first: whoever was accepted before a request came is there when it runs.
    if (rang || server.poller.may_have_more()) server.poller.poll();
    const std::uint64_t started = CycleClock::ticks();
    const std::uint64_t commands_before = server.stats.commands;
    const std::int64_t now_ms = server.clock.wall_ms();
    server.keyspace.set_now(now_ms);
    server.end_pause_in_time();
    const std::size_t served = server.clients.turn(now_ms);
    if (stopped_) return;  // what was saved is what there is: nothing changes any more
    replicates_ = server.replicator.active() && server.replicator.work();
    end_turn(server);
    if (stopped_) return;
    due_left_ = false;
    if (server.has_due()) {  // after the replies: they don't wait for it
        due_left_ = server.expire(kExpireUs);
        end_turn(server);
    }
    over_limit_ = false;
    if (server.memory_wants_care()) {
        over_limit_ = server.keep_memory();
        end_turn(server);
    }
    server.compaction.work(over_limit_);  // changes nothing that anyone is told of
    if (server.key_sizes.wanted()) [[unlikely]]
        server.key_sizes.work();

    const std::int64_t now_us = server.clock.steady_us();
    if (now_us >= next_cron_us_ && !server.cron_paused) {
        server.cron();
        end_turn(server);
        next_cron_us_ = now_us + 1'000'000 / server.settings.process.hz;
    }
    if (served > 0) note_times(server, started, commands_before);
    if (now_us >= next_poll_us_) {
        server.poller.poll();
        next_poll_us_ = now_us + kAsioEveryUs;
    }
}

// Until the cron or whatever else is due without any input.
int Loop::wait_ms(Server& server) const {
    const std::int64_t until_cron_us = next_cron_us_ - server.clock.steady_us();
    const std::int64_t cron_ms = server.cron_paused ? 100 : std::max<std::int64_t>(until_cron_us / 1000, 0);
    return static_cast<int>(std::min<std::int64_t>(cron_ms, server.idle_ms()));
}

void Loop::note_times(Server& server, std::uint64_t started, std::uint64_t commands_before) const {
    LoopTimes& times = server.stats.loop;
    ++times.cycles;
    const std::uint64_t took = CycleClock::ns(CycleClock::ticks() - started);
    times.turn_ns += took;
    times.longest_ns = std::max(times.longest_ns, took);
    // CONFIG RESETSTAT may have begun anew in the middle of this turn.
    const std::uint64_t commands = server.stats.commands;
    times.most_commands = std::max(times.most_commands, commands - std::min(commands, commands_before));
}

}  // namespace keel
