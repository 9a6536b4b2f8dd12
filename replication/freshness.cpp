// SPDX-License-Identifier: BSD-3-Clause
#include "replication/freshness.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "replication/history.h"

namespace keel::repl {

std::int64_t Freshness::fresh_us() { return deps_.node.leads() ? deps_.watermarks.confirmed_us() : fresh_us_; }

void Freshness::request(std::int64_t since_us) {
    constexpr std::int64_t kRetryUs = 100'000;
    if (is_wanted_) return;
    // The primary's times are exact to a millisecond only (stream_times.h), so one round trip may not be enough.
    const bool is_answered = deps_.node.leads() && deps_.watermarks.is_settled();
    is_wanted_ = is_answered || requested_us_ < since_us || deps_.clock.steady_us() - requested_us_ >= kRetryUs;
}

void Freshness::flush() {
    for (const auto& replica : deps_.replicas.all()) {
        if (!replica->echo_requests.empty()) add_echo_requests(requests_, std::exchange(replica->echo_requests, {}));
    }
    if (!is_wanted_ && requests_.empty() && pending_.empty()) [[likely]]
        return;
    const bool is_wanted = std::exchange(is_wanted_, false);
    if (is_wanted) requested_us_ = deps_.clock.steady_us();
    if (deps_.node.leads()) {
        constexpr std::size_t kMaxPending = 64;
        if (is_wanted || !requests_.empty()) {
            const Watermark needed = deps_.watermarks.need_round_trip(deps_.node.log_end().offset);
            if (!requests_.empty() && pending_.size() < kMaxPending) pending_.push_back({requests_, needed});
        }
        if (!deps_.host.is_stream_frozen()) answer_confirmed();
    } else {
        pending_.clear();
        if (is_wanted) add_echo_requests(requests_, fmt::format("{}@{:x}", deps_.run_id, requested_us_));
        if (deps_.node.has_primary_link()) deps_.link.acknowledge();
    }
    requests_.clear();  // a request that could not be sent is repeated by its origin
}

// Invariant 1.
void Freshness::answer_confirmed() {
    const Watermark committed = deps_.watermarks.committed();
    std::string answered;
    for (; !pending_.empty(); pending_.pop_front()) {
        const Pending& first = pending_.front();
        if (committed.covers(first.needed) || !deps_.host.voter_rules().confirms_echo)
            add_echo_requests(answered, first.requests);
        else if (committed.epoch != 0 && committed.epoch == first.needed.epoch)
            break;
    }
    if (!answered.empty() && !deps_.host.is_stream_frozen()) deps_.node.write_record("echo " + answered);
}

std::string Freshness::take_requests() { return std::exchange(requests_, {}); }

void Freshness::on_echo(Bytes requests) {
    while (!requests.empty()) {
        Bytes request = take_word(requests, ',');
        std::uint64_t time_us = 0;
        if (take_word(request, '@') != deps_.run_id || !read_hex(request, time_us)) continue;
        fresh_us_ = std::max(fresh_us_, std::min(static_cast<std::int64_t>(time_us), requested_us_));
    }
}

}  // namespace keel::repl
