// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/failure_detector.h"

#include <algorithm>

#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::cluster {

void FailureDetector::tick(std::int64_t now) {
    const std::int64_t timeout_us = cx_.node_timeout_us();
    bool has_new_pfail = false;
    for (Node* const node : cx_.nodes.others()) {
        KEEL_CHECK(!(node->is_pfail && node->is_fail));
        if (node->in_handshake || !node->is_up() || node->ping_sent_us == 0) continue;
        // If the node still sends on its own link, allow time to reconnect the outbound one.
        const bool is_sending = now - node->data_received_us <= timeout_us;
        if (now - node->ping_sent_us <= (is_sending ? 2 : 1) * timeout_us) continue;
        log_notice("Marking node {} as PFAIL: no PONG for {} ms", node->text(), (now - node->ping_sent_us) / 1000);
        cx_.nodes.set_pfail(*node, true);
        has_new_pfail = true;
        cx_.bus.config_changed();
        mark_fail_if_agreed(*node, now);
    }
    if (has_new_pfail) cx_.bus.broadcast_pong(Audience::voting_primaries);
}

// Shorter stalls leave time to read the PONGs. Adding them up would delay every failover on a busy machine.
void FailureDetector::compensate_stall(std::int64_t stall_us, std::int64_t now) {
    if (stall_us <= cx_.node_timeout_us() / 2) return;
    log_warning("Event loop stalled for {} ms; pinging all nodes again before marking any as PFAIL", stall_us / 1000);
    for (Node* const node : cx_.nodes.others()) {
        if (node->ping_sent_us != 0) node->ping_sent_us = now;
    }
}

void FailureDetector::handle_pong(Node& node, std::int64_t now) {
    node.ping_sent_us = 0;
    node.pong_received_us = now;
    if (node.is_pfail) {
        cx_.nodes.set_pfail(node, false);
        cx_.bus.config_changed();
    }
    if (node.is_fail) clear_fail_flag_if_due(node, now);
}

void FailureDetector::handle_gossip(Node& sender, Node& node, std::uint16_t flags, std::int64_t now) {
    KEEL_CHECK(!node.is_self);
    const bool is_failing = (flags & (wire::kPfail | wire::kFail)) != 0;
    if (sender.is_voting_primary() && is_failing) {
        node.failure_reports[sender.id] = now;
        mark_fail_if_agreed(node, now);
    } else {
        node.failure_reports.erase(sender.id);
    }
    constexpr std::int64_t kResendUs = 100'000;
    const bool has_missed_fail = node.is_fail && is_failing && (flags & wire::kFail) == 0;
    if (has_missed_fail && now - sender.fail_resent_us > kResendUs) {
        sender.fail_resent_us = now;
        cx_.bus.send_to(sender, fail_message(node));
    }
}

void FailureDetector::handle_fail(const Node& sender, const Message& message, std::int64_t now) {
    Node* const node = cx_.nodes.find(message.subject);
    if (node == nullptr || node->is_self) return;
    if (node == &sender) node->has_lost_data = true;
    if (node->is_fail) return;
    if (node == &sender)
        log_notice("Marking node {} as FAIL: it has restarted without its data", node->text());
    else
        log_notice("Marking node {} as FAIL: reported by {}", node->text(), sender.text());
    set_fail_flag(*node, now);
}

void FailureDetector::broadcast_fail(const Node& node) {
    const Message message = fail_message(node);
    for (Node* const other : cx_.nodes.others()) {
        if (!other->in_handshake) cx_.bus.send_to(*other, message);
    }
}

std::size_t FailureDetector::count_failure_reports(const Node& node, std::int64_t now) const {
    const std::int64_t since = now - 2 * cx_.node_timeout_us();
    return static_cast<std::size_t>(std::count_if(node.failure_reports.begin(), node.failure_reports.end(),
                                                  [since](const auto& report) { return report.second >= since; }));
}

void FailureDetector::mark_fail_if_agreed(Node& node, std::int64_t now) {
    if (!node.is_pfail) return;
    const std::size_t reports = count_failure_reports(node, now) + (cx_.nodes.self().is_voting_primary() ? 1 : 0);
    if (reports < cx_.nodes.quorum()) return;
    log_warning("Marking node {} as FAIL: {} primaries cannot reach it", node.text(), reports);
    set_fail_flag(node, now);
    broadcast_fail(node);
}

void FailureDetector::set_fail_flag(Node& node, std::int64_t now) {
    KEEL_CHECK(!node.is_self && !node.is_fail);
    cx_.nodes.set_pfail(node, false);
    node.is_fail = true;
    node.fail_us = now;
    cx_.bus.config_changed();
}

// An election that is in progress gets time to finish.
void FailureDetector::clear_fail_flag_if_due(Node& node, std::int64_t now) {
    KEEL_CHECK(node.is_fail && !node.is_pfail);
    node.has_lost_data = false;
    if (node.is_voting_primary() && node.has_failover_candidate() && now - node.fail_us <= 2 * cx_.node_timeout_us())
        return;
    log_notice("Clearing the FAIL flag of node {}: it is reachable again", node.text());
    node.is_fail = false;
    cx_.bus.config_changed();
}

Message FailureDetector::fail_message(const Node& node) const {
    Message message = cx_.bus.new_message(Kind::fail);
    message.subject = node.id;
    return message;
}

}  // namespace keel::cluster
