// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/manual_failover.h"

#include <fmt/format.h>

#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

bool ManualFailover::start(FailoverKind kind, std::int64_t now) {
    KEEL_CHECK(cx_.nodes.self().primary != nullptr && !is_paused() && kind != FailoverKind::takeover);
    if (is_active() && now < deadline_us_ && kind == kind_) return false;
    kind_ = kind;
    state_ = kind == FailoverKind::forced        ? State::forced
             : kind == FailoverKind::on_shutdown ? State::awaiting_shutdown
                                                 : State::awaiting_pause;
    deadline_us_ = now + timeout_us();
    requested_us_ = 0;
    last_error_.clear();
    return true;
}

void ManualFailover::handle_primary_header(const Message& message) {
    // A pause left over from an earlier attempt can end during this one.
    const bool has_offset = state_ == State::catching_up || state_ == State::caught_up;
    if (has_offset && message.offset > primary_offset_) {
        log_notice("Manual failover: the primary has resumed writes; requesting another pause");
        state_ = State::awaiting_pause;
    }
    if (state_ != State::awaiting_pause || !message.is_paused) return;
    log_notice("Manual failover: the primary has paused writes at offset {}", message.offset);
    state_ = State::catching_up;
    primary_offset_ = message.offset;
}

void ManualFailover::handle_start_request(Node& replica, std::int64_t now) {
    const Node& self = cx_.nodes.self();
    if (self.is_replica || replica.primary != &self) return;
    KEEL_CHECK(state_ == State::idle || state_ == State::paused);
    if (!is_paused_for(replica)) log_notice("Manual failover requested by replica {}: pausing writes", replica.text());
    state_ = State::paused;
    deadline_us_ = now + 2 * timeout_us();
    replica_ = replica.id;
    cx_.host.pause_writes(true);
    cx_.bus.ping(replica);
}

void ManualFailover::poll(const std::string& obstacle, std::int64_t now) {
    if (!is_active()) return;
    Node* const primary = cx_.nodes.self().primary;
    if (now >= deadline_us_ || (!is_paused() && primary == nullptr)) {
        last_error_ = timeout_reason(obstacle);
        log_warning("Manual failover timed out: {}", last_error_);
        return end();
    }
    constexpr std::int64_t kResendUs = 500'000;
    if (state_ == State::awaiting_pause && now - requested_us_ >= kResendUs) {
        requested_us_ = now;
        cx_.bus.send_to(*primary, cx_.bus.new_message(Kind::manual_failover_start));
    }
    // The announcement is part of the replication stream, so a partial resync can deliver an old one.
    if (state_ == State::awaiting_shutdown && !cx_.host.data().is_link_up) state_ = State::forced;
    if (state_ != State::catching_up) return;
    // Offsets are comparable only while this replica receives the primary's stream.
    const DataState data = cx_.host.data();
    if (data.has_synced && data.is_link_up && data.offset >= primary_offset_) state_ = State::caught_up;
}

void ManualFailover::end() {
    const bool was_paused = is_paused();
    state_ = State::idle;
    if (was_paused) cx_.host.pause_writes(false);
}

std::string ManualFailover::timeout_reason(const std::string& obstacle) const {
    if (is_paused()) return "the replica did not take over, and writes resume";
    if (cx_.nodes.self().primary == nullptr) return "the primary was forgotten";
    if (state_ == State::awaiting_pause) return "the primary did not confirm that it paused writes";
    if (state_ == State::awaiting_shutdown) return "the primary did not shut down";
    if (state_ == State::catching_up)
        return fmt::format("the replica reached offset {} of {}", cx_.host.data().offset, primary_offset_);
    return obstacle.empty() ? "no majority of primaries voted for the replica" : obstacle;
}

}  // namespace keel::cluster
