// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/job_traces.h"

#include <algorithm>

#include "server/otlp/exporter.h"
#include "server/otlp/span_encoder.h"
#include "server/stores/store.h"

namespace keel::stores {

namespace {

constexpr std::size_t kBytesPerFollowedKey = 256;
constexpr std::size_t kMaxFollowedBytes = std::size_t{1} << 20;
constexpr std::ptrdiff_t kMaxTracesPerKey = 16;
constexpr unsigned kMaxTracedAttempts = 16;  // enough to split a batch down to a rejected row

}  // namespace

void JobTraces::follow(Bytes key, Followed followed) {
    const std::size_t bytes = key.size() + kBytesPerFollowedKey;
    if (!followed.request.is_sampled || bytes_ + bytes > kMaxFollowedBytes) return;
    const auto [first, last] = followed_.equal_range(key);
    const auto same = std::find_if(first, last, [&followed](const auto& other) {
        return other.second.request.span_id == followed.request.span_id && other.second.kind == followed.kind;
    });
    if (same != last) {
        same->second.load = followed.load;
    } else if (std::distance(first, last) < kMaxTracesPerKey) {
        followed_.emplace_hint(last, key, std::move(followed));
        bytes_ += bytes;
    }
}

void JobTraces::forget(FollowedKeys::iterator key) {
    bytes_ -= key->first.size() + kBytesPerFollowedKey;
    followed_.erase(key);
}

bool JobTraces::needs_job(FollowedKeys::const_iterator key) const {
    if (key->second.kind == Kind::save) return store_.writes->writer.pending().find(key->first).has_value();
    const std::shared_ptr<const KeyLoad> load = key->second.load.lock();
    return load && !load->is_done;
}

void JobTraces::claim(Bytes key, Kind kind) {
    for (auto [at, last] = followed_.equal_range(key); at != last; ++at) {
        if (at->second.kind != kind || at->second.is_claimed || !needs_job(at)) continue;
        at->second.is_claimed = true;
        claimed_.push_back(at);
    }
}

std::optional<TraceContext> JobTraces::start(std::uint64_t job, std::uint64_t connector, std::size_t rows) {
    if (claimed_.empty()) return std::nullopt;
    Running& running = running_[job] = {connector, rows, store_.deps.clock.steady_us(), std::exchange(claimed_, {})};
    for (const auto key : running.keys) {
        const TraceContext& request = key->second.request;
        const std::uint64_t span_id = std::max<std::uint64_t>(store_.deps.random.next(), 1);
        running.spans.emplace(request.span_id, TraceContext{request.trace_id, span_id, true});
    }
    return running.spans.at(running.keys.front()->second.request.span_id);
}

void JobTraces::finish(std::uint64_t job, Bytes error_code, DatabaseTime database) {
    const auto found = running_.find(job);
    if (found == running_.end()) return;
    const Running& running = found->second;
    const bool is_save = running.keys.front()->second.kind == Kind::save;
    if (is_save ? store_.writes->writer.is_running(job, running.connector)
                : store_.loads.is_running(job, running.connector))
        return;

    const std::int64_t duration_us = store_.deps.clock.steady_us() - running.start_us;
    const std::int64_t start_us = store_.deps.clock.wall_us() - duration_us;
    for (const auto& [parent_span_id, context] : running.spans) {
        store_.deps.exporter.submit_job({.context = context,
                                         .parent_span_id = parent_span_id,
                                         .operation = is_save ? "save" : "load",
                                         .store = store_.settings.name,
                                         .rows = running.rows,
                                         .start_us = start_us,
                                         .duration_us = duration_us,
                                         .error_code = error_code,
                                         .database = database.system,
                                         .database_us = std::min(database.duration_us, duration_us)});
    }
    const bool is_saved = is_save && error_code.empty();  // a later write may keep the key pending
    for (const auto key : running.keys) {
        key->second.is_claimed = false;
        if (is_saved || ++key->second.attempts == kMaxTracedAttempts || !needs_job(key)) forget(key);
    }
    running_.erase(found);
}

void JobTraces::end_abandoned_jobs() {
    for (auto at = running_.begin(); at != running_.end();) finish(at++->first, "ABANDONED", {});
}

void JobTraces::sweep(std::int64_t now_us) {
    constexpr std::int64_t kIntervalUs = 1'000'000;
    end_abandoned_jobs();
    if (now_us < next_sweep_us_) return;
    next_sweep_us_ = now_us + kIntervalUs;
    for (auto next = followed_.begin(); next != followed_.end();) {
        const auto key = next++;
        if (!key->second.is_claimed && !needs_job(key)) forget(key);
    }
}

}  // namespace keel::stores
