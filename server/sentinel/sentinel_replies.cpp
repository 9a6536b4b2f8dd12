// SPDX-License-Identifier: BSD-3-Clause
#include "server/sentinel/sentinel_replies.h"

#include <algorithm>
#include <string>

#include "server/sentinel/sentinel_node.h"

namespace keel {

using sentinel::Instance;

namespace {

// Writes the pairs of a map, and counts them.
class Fields {
  public:
    explicit Fields(Reply& out) : out_(out), map_(out.deferred_map()) {}
    void add(Bytes name, Bytes value) {
        out_.bulk(name);
        out_.bulk(value);
        ++count_;
    }
    void add(Bytes name, const char* value) { add(name, Bytes{value}); }
    void add(Bytes name, std::int64_t value) { add(name, Bytes{std::to_string(value)}); }
    void end() { map_.end(count_); }

  private:
    Reply& out_;
    DeferredLength map_;
    std::size_t count_ = 0;
};

const char* state_text(sentinel::Group::State state) {
    switch (state) {
        case sentinel::Group::State::none: return "none";
        case sentinel::Group::State::wait_start: return "wait_start";
        case sentinel::Group::State::select_replica: return "select_slave";
        case sentinel::Group::State::wait_promotion: return "wait_promotion";
        case sentinel::Group::State::reconf_replicas: return "reconf_slaves";
    }
    return "unknown";
}

std::string flags_of(const SentinelNode& node, const sentinel::Group& group, const Instance& instance) {
    const bool is_primary = instance.kind == Instance::Kind::primary;
    std::string out;
    const auto add = [&out](bool holds, Bytes word) {
        if (holds) (out += out.empty() ? "" : ",") += word;
    };
    add(instance.is_sdown, "s_down");
    add(is_primary && group.is_odown(), "o_down");
    add(true, sentinel::kind_name(instance.kind));
    add(!node.links().is_ready(instance.number) || instance.auth_error.starts_with("NOAUTH"), "disconnected");
    add(instance.kind == Instance::Kind::sentinel && instance.reports_primary_down, "master_down");
    add(is_primary && group.state() != sentinel::Group::State::none, "failover_in_progress");
    add(&instance == group.promoted(), "promoted");
    add(instance.reconf == Instance::Reconf::sent, "reconf_sent");
    add(instance.reconf == Instance::Reconf::in_progress, "reconf_inprog");
    add(instance.reconf == Instance::Reconf::done, "reconf_done");
    add(is_primary && group.is_forced(), "force_failover");
    add(instance.script_kill_sent, "script_kill_sent");
    add(is_primary && instance.loading_us != 0, "master_reboot");
    return out;
}

void add_primary(Fields& out, const SentinelNode& node, const sentinel::Group& group) {
    const sentinel::GroupSettings& settings = group.settings();
    const auto unannounced = std::count_if(group.replicas().begin(), group.replicas().end(),
                                           [](const auto& replica) { return !replica->report.announced; });
    out.add("config-epoch", static_cast<std::int64_t>(group.config_epoch()));
    out.add("num-slaves", static_cast<std::int64_t>(group.replicas().size()) - unannounced);
    out.add("num-other-sentinels", static_cast<std::int64_t>(group.sentinels().size()));
    out.add("quorum", static_cast<std::int64_t>(settings.quorum));
    out.add("failover-timeout", settings.failover_timeout_ms);
    out.add("parallel-syncs", static_cast<std::int64_t>(settings.parallel_syncs));
    const sentinel::GroupSetup* const setup = node.setup().find(group.name());
    if (setup == nullptr) return;
    if (!setup->notification_script.empty()) out.add("notification-script", setup->notification_script);
    if (!setup->reconfig_script.empty()) out.add("client-reconfig-script", setup->reconfig_script);
}

void add_replica(Fields& out, const SentinelNode& node, const sentinel::ServerReport& report) {
    const repl::Address primary = node.shown(report.primary);
    out.add("master-link-down-time", report.link_down_s * 1000);
    out.add("master-link-status", report.link_up ? "ok" : "err");
    out.add("master-host", primary.host.empty() ? "?" : primary.host);
    out.add("master-port", primary.port);
    out.add("slave-priority", report.priority);
    out.add("slave-repl-offset", static_cast<std::int64_t>(report.offset));
    out.add("replica-announced", report.announced ? 1 : 0);
}

}  // namespace

void describe(Reply& reply, const SentinelNode& node, const sentinel::Group& group, const Instance& instance,
              std::int64_t now_us) {
    const bool is_primary = instance.kind == Instance::Kind::primary;
    const repl::Address at = node.shown(instance.address);
    const auto since_ms = [now_us](std::int64_t then_us) { return then_us == 0 ? 0 : (now_us - then_us) / 1000; };
    Fields out{reply};
    out.add("name", is_primary ? group.name() : instance.id.empty() ? sentinel::with_port(at) : instance.id);
    out.add("ip", at.host);
    out.add("port", at.port);
    out.add("runid", instance.id.empty() ? instance.report.run_id : instance.id);
    out.add("flags", flags_of(node, group, instance));
    out.add("link-pending-commands", static_cast<std::int64_t>(node.links().unanswered(instance.number)));
    out.add("link-refcount", static_cast<std::int64_t>(node.links().sharers(instance.number)));
    if (is_primary && group.state() != sentinel::Group::State::none)
        out.add("failover-state", state_text(group.state()));
    out.add("last-ping-sent", since_ms(instance.ping_pending_us));
    out.add("last-ok-ping-reply", since_ms(instance.last_ok_reply_us));
    out.add("last-ping-reply", since_ms(instance.last_reply_us));
    if (instance.is_sdown) out.add("s-down-time", since_ms(instance.sdown_changed_us));
    if (is_primary && group.is_odown()) out.add("o-down-time", since_ms(group.odown_us()));
    out.add("down-after-milliseconds", group.settings().down_after_ms);
    if (instance.kind != Instance::Kind::sentinel) {
        const bool reports_primary = instance.info_us == 0 ? is_primary : instance.report.is_primary;
        out.add("info-refresh", since_ms(instance.info_us));
        out.add("role-reported", reports_primary ? "master" : "slave");
        out.add("role-reported-time", since_ms(instance.role_us));
    }
    if (is_primary) add_primary(out, node, group);
    if (instance.kind == Instance::Kind::replica) add_replica(out, node, instance.report);
    if (instance.kind == Instance::Kind::sentinel) {
        out.add("last-hello-message", since_ms(instance.hello_received_us));
        out.add("voted-leader", instance.leader.empty() ? "?" : instance.leader);
        out.add("voted-leader-epoch", static_cast<std::int64_t>(instance.leader_epoch));
    }
    out.end();
}

}  // namespace keel
