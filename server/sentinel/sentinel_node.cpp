// SPDX-License-Identifier: BSD-3-Clause
#include "server/sentinel/sentinel_node.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "conf/config.h"
#include "conf/settings/acl.h"
#include "conf/settings/network.h"
#include "conf/settings/process.h"
#include "conf/settings/tls.h"
#include "protocol/base/log.h"
#include "protocol/base/random.h"
#include "server/core/waiters.h"
#include "server/net/dialer.h"
#include "server/net/poller.h"
#include "server/observers/pubsub.h"
#include "server/sentinel/dependencies.h"
#include "server/sentinel/sentinel_file.h"

namespace keel {

using sentinel::GroupSetup;
using sentinel::Instance;

SentinelNode::SentinelNode(const SentinelDependencies& deps, sentinel::Setup setup)
    : deps_(deps),
      setup_(std::move(setup)),
      names_(
          deps.poller.context(), setup_,
          [this](const repl::Address& from, const repl::Address& to) { return rules_.move(from, to); },
          [this](const repl::Address& a, const repl::Address& b) { return rules_.are_distinct_servers(a, b); }),
      links_(*this),
      file_(deps.poller, deps.clock,
            sentinel_file_hooks(deps.config, [this](Bytes old_text) { return rewritten(old_text); })),
      rules_(setup_.id.empty() ? secret_hex(40) : setup_.id, *this, deps.clock, deps.random),
      scripts_(rules_.times(), [this](const std::string& event, const std::string& text) {
          emit_event(Level::warning, {}, event, text);
      }) {
    deps.config.own_lines(
        "sentinel", [this] { return setup_.lines(); }, true);
}

SentinelNode::~SentinelNode() = default;

Status SentinelNode::begin() {
    const std::string& path = deps_.config.file();
    if (path.empty())
        return Error{
            "Sentinel needs config file on disk to save state: keel-sentinel /path/to/sentinel.conf. Exiting..."};
    if (::access(path.c_str(), W_OK) != 0)
        return Error{
            fmt::format("Sentinel config file {} is not writable: {}. Exiting...", path, std::strerror(errno))};
    KEEL_TRY(file_.open(path, "bio_sentinel", deps_.settings.process.background_cpus));
    rules_.restore_epoch(setup_.epoch);
    log_notice("Sentinel ID is {}", rules_.id());
    for (const auto& group : setup_.groups) monitor(*group);
    save();
    return {};
}

bool SentinelNode::monitor(const GroupSetup& setup) {
    if (setup_.find(setup.name) == nullptr) setup_.groups.push_back(std::make_unique<GroupSetup>(setup));
    if (rules_.monitor(setup.name, setup, setup.settings) == nullptr) return false;
    const repl::Address at = shown(setup.primary);
    emit_event(Level::warning, setup.name, "+monitor",
               fmt::format("master {} {} {} quorum {}", setup.name, at.host, at.port, setup.settings.quorum));
    return true;
}

void SentinelNode::remove(const std::string& name) {
    const sentinel::Group* const group = rules_.find(name);
    if (group == nullptr) return;
    const repl::Address at = shown(group->primary().address);
    emit_event(Level::warning, name, "-monitor", fmt::format("master {} {} {}", name, at.host, at.port));
    rules_.remove(name);
    std::erase_if(setup_.groups, [&name](const auto& one) { return one->name == name; });
}

void SentinelNode::apply(const GroupSetup& setup) {
    if (sentinel::Group* const group = rules_.find(setup.name)) group->change(setup.settings);
}

// ---- Time

void SentinelNode::work() {
    const std::int64_t now_us = deps_.clock.steady_us();
    links_.work(now_us);
    if (now_us >= next_tick_us()) {
        ticked_us_ = now_us;
        rules_.tick();
        scripts_.work(now_us);
        file_.retry_if_due();
        if (setup_.resolves_names) refresh_names(now_us);
    }
    deps_.waiters.check(WaitReason::state_file);
    crash_if_wanted();
}

// A connection that works proves nothing: another member may have taken over the address.
void SentinelNode::refresh_names(std::int64_t now_us) {
    if (!names_.is_refresh_due(now_us)) return;
    for (const auto& [name, group] : rules_.groups()) {
        names_.refresh(group->primary().address, now_us);
        for (const auto& replica : group->replicas()) names_.refresh(replica->address, now_us);
        for (const auto& other : group->sentinels()) names_.refresh(other->address, now_us);
    }
    names_.refresh_reported(now_us);
}

// ---- Replies that wait for the disk

void SentinelNode::answer_when_saved(Context& cx, Write write) {
    const std::uint64_t save = file_.requested();
    if (file_.done() == save || cx.caller->deny_blocking) return write(cx.reply(), file_.last());
    const auto answer = [this, save, write = std::move(write)](Reply& out) {
        write(out, file_.done() < save ? Status{Error{"timed out waiting for the disk"}} : file_.last());
    };
    const auto check = [this, save, answer](Session& session) {
        if (saved(save)) deps_.waiters.reply(session.id, answer);
    };
    deps_.waiters.suspend(session_of(cx), {.reason = WaitReason::state_file, .timeout_reply = answer, .check = check});
}

// ---- The file

std::string SentinelNode::rewritten(Bytes old_text) {
    setup_.id = rules_.id();
    setup_.epoch = rules_.epoch();
    for (const auto& setup : setup_.groups) {
        const sentinel::Group* const group = rules_.find(setup->name);
        if (group == nullptr) continue;
        sentinel::SavedGroup& saved = *setup;
        saved = group->saved();
        saved.primary = names_.written(saved.primary);
        for (repl::Address& replica : saved.replicas) replica = names_.written(replica);
        for (auto& [id, address] : saved.sentinels) address = names_.written(address);
    }
    return setup_.with_histories(deps_.config.rewritten(old_text));
}

// ---- Host

void SentinelNode::watch(const std::string& group, const Instance& instance) {
    names_.refresh(instance.address, deps_.clock.steady_us());
    links_.watch(group, instance);
}

repl::Address SentinelNode::known_as(const repl::Address& address) const { return names_.known_as(address); }

repl::Address SentinelNode::own_address(const Instance& seen_from) const {
    const sentinel::Setup& setup = setup_;
    const Tls& tls = deps_.settings.tls;
    std::int32_t port = setup.announce_port;
    if (port == 0) port = tls.replication && tls.port != 0 ? tls.port : deps_.settings.network.port;
    return {setup.announce_host.empty() ? links_.local_address(seen_from.number) : setup.announce_host, port};
}

void SentinelNode::emit_event(Level level, const std::string& group, const std::string& event,
                              const std::string& text) {
    switch (level) {
        case Level::verbose: log_verbose("{} {}", event, text); break;
        case Level::notice: log_notice("{} {}", event, text); break;
        case Level::warning: log_warning("{} {}", event, text); break;
    }
    deps_.pubsub.publish(event, text);
    const GroupSetup* const setup = setup_.find(group);
    if (level == Level::warning && setup != nullptr && !setup->notification_script.empty())
        scripts_.add(group + " events", {setup->notification_script, event, text});
    if (event == "+elected-leader" && crashes.after_election) {
        log_warning("Sentinel CRASH because of SENTINEL simulate-failure");
        ::_exit(99);
    }
    was_promoted_ = was_promoted_ || (crashes.after_promotion && event == "+promoted-slave");
}

// The promotion is saved first.
void SentinelNode::crash_if_wanted() {
    if (!was_promoted_ || file_.done() != file_.requested()) return;
    log_warning("Sentinel CRASH because of SENTINEL simulate-failure");
    ::_exit(99);
}

void SentinelNode::log(const std::string& text) { log_warning("{}", text); }

void SentinelNode::run_reconfig_script(const std::string& group, bool is_leader, const repl::Address& from,
                                       const repl::Address& to) {
    const GroupSetup* const setup = setup_.find(group);
    if (setup == nullptr || setup->reconfig_script.empty()) return;
    const repl::Address old = shown(from);
    const repl::Address next = shown(to);
    scripts_.add(group + " clients", {setup->reconfig_script, group, is_leader ? "leader" : "observer", "start",
                                      old.host, std::to_string(old.port), next.host, std::to_string(next.port)});
}

// ---- Connections

std::unique_ptr<OutgoingLink> SentinelNode::open(const repl::Address& address, std::function<void()> news) {
    names_.refresh(address, deps_.clock.steady_us());
    if (!sentinel::is_ip(address.host)) return nullptr;  // the look-up is under way
    const LinkTarget target{address.host, std::to_string(address.port), names_.written(address).host};
    return deps_.dialer.connect(target, LinkPurpose::sentinel, std::move(news));
}

WatchLinks::Credentials SentinelNode::credentials(const std::string& group, Instance::Kind kind) const {
    if (kind == Instance::Kind::sentinel) {
        if (!setup_.password.empty()) return {setup_.user, setup_.password};
        return {{}, deps_.settings.acl.require_pass};  // as long as all Sentinels share it
    }
    const auto found = std::find_if(setup_.groups.begin(), setup_.groups.end(),
                                    [&group](const auto& one) { return one->name == group; });
    if (found == setup_.groups.end()) return {};
    return {(*found)->user, (*found)->password};
}

std::string SentinelNode::command_name(const std::string& group, const std::string& usual) const {
    const auto found = std::find_if(setup_.groups.begin(), setup_.groups.end(),
                                    [&group](const auto& one) { return one->name == group; });
    if (found == setup_.groups.end()) return usual;
    const auto renamed = (*found)->renamed.find(usual);
    return renamed == (*found)->renamed.end() ? usual : renamed->second;
}

std::string SentinelNode::client_name(const char* what) const {
    return fmt::format("sentinel-{}-{}", rules_.id().substr(0, 8), what);
}

}  // namespace keel
