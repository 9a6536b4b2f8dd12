// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/call_recorder.h"

#include <algorithm>
#include <limits>

#include "conf/settings/cluster.h"
#include "conf/settings/observation.h"
#include "server/cluster/cluster_node.h"
#include "server/script/scripting.h"
#include "server/server.h"
#include "server/session/secrets.h"

namespace keel {

namespace {
// Of a setting that says -1 for "never".
std::uint64_t threshold(std::int64_t setting) {
    return setting < 0 ? std::numeric_limits<std::uint64_t>::max() : static_cast<std::uint64_t>(setting);
}
}  // namespace

void CallRecorder::update_thresholds() {
    const CommandLog& logged = server_.settings.command_log;
    large_request_bytes_ = threshold(logged.request_larger_than_bytes);
    large_reply_bytes_ = threshold(logged.reply_larger_than_bytes);
    const std::int64_t slow_us = logged.slower_than_us;
    const std::int64_t latency_ms = server_.settings.latency.monitor_threshold_ms;
    slow_threshold_ns_ = std::numeric_limits<std::uint64_t>::max();
    if (slow_us >= 0) slow_threshold_ns_ = static_cast<std::uint64_t>(slow_us) * 1000;
    if (latency_ms > 0)
        slow_threshold_ns_ = std::min(slow_threshold_ns_, static_cast<std::uint64_t>(latency_ms) * 1'000'000);
    slow_threshold_ns_ = std::min(slow_threshold_ns_, server_.dispatcher.traces().threshold_ns());
    if (server_.hot_keys.active() || (server_.cluster && server_.settings.cluster.slot_stats)) slow_threshold_ns_ = 0;
    if (server_.hot_key_sampler.is_sampling()) slow_threshold_ns_ = 0;
    if (server_.audit.is_on()) slow_threshold_ns_ = 0;
}

// Scripts, XREAD and others have no key at a fixed position.
std::optional<unsigned> CallRecorder::slot_of_call(const Call& call) {
    if (call.first_key_at != 0) return slot_of_hash(call.first_key_hash);
    if (!call.command->is(Flag::movablekeys) || !call.command->find_keys(call.words, keys_) || keys_.empty())
        return std::nullopt;
    return slot_of(call.words[keys_.all().front().index]);
}

void CallRecorder::record(const Session& session, const Call& call, std::uint64_t took_ns, std::uint64_t reply_bytes,
                          bool was_sliced) {
    // A script's commands are part of its call.
    if (server_.hot_keys.active() && &server_.scripting->runner.client_of(session) == &session)
        server_.hot_keys.note(*call.command, call.words, took_ns, call.request_bytes + reply_bytes);
    if (server_.hot_key_sampler.is_sampling() && !server_.scripting->runner.is_own(session)) {
        server_.hot_key_sampler.sample(*call.command, call.words, session.db_index, took_ns);
        if (!server_.hot_key_sampler.is_sampling()) update_thresholds();
    }
    if (server_.cluster && server_.settings.cluster.slot_stats && !server_.scripting->runner.is_own(session)) {
        if (const std::optional<unsigned> slot = slot_of_call(call))
            server_.cluster->use().add(*slot,
                                       {.cpu_ns = took_ns, .bytes_in = call.request_bytes, .bytes_out = reply_bytes});
    }
    const std::uint64_t took_us = took_ns / 1000;
    const std::int64_t now_s = server_.clock.wall_ms() / 1000;
    const CommandLog& logged = server_.settings.command_log;
    const auto note = [&](CallLog& log, std::uint64_t figure, std::uint64_t least, std::uint64_t max_entries) {
        if (figure < least || call.command->is(Flag::skip_slowlog)) return;
        const Session& client = server_.scripting->runner.client_of(session);
        log.add(without_secrets(call), figure, now_s, client.peer_address, client.name, max_entries);
    };
    note(server_.call_logs.slow, took_us, threshold(logged.slower_than_us), logged.slow_max_entries);
    if (took_us >= threshold(logged.slower_than_us) && !call.command->is(Flag::skip_slowlog)) {
        ++server_.stats.slow_commands;
        server_.stats.slow_commands_us += took_us;
        server_.stats.slowest_command_us = std::max(server_.stats.slowest_command_us, took_us);
    }
    note(server_.call_logs.large_request, call.request_bytes, large_request_bytes_, logged.large_request_max_entries);
    note(server_.call_logs.large_reply, reply_bytes, large_reply_bytes_, logged.large_reply_max_entries);
    const std::uint64_t took_ms = took_us / 1000;
    if (!was_sliced && took_ms >= threshold(server_.settings.latency.monitor_threshold_ms) &&
        server_.settings.latency.monitor_threshold_ms != 0) {
        server_.latency.add(call.command->is(Flag::fast) ? "fast-command" : "command", now_s,
                            static_cast<std::uint32_t>(took_ms));
    }
}

}  // namespace keel
