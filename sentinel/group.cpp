// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/group.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"

namespace keel::sentinel {

Bytes kind_name(Instance::Kind kind) {
    switch (kind) {
        case Instance::Kind::primary: return "master";
        case Instance::Kind::replica: return "slave";
        case Instance::Kind::sentinel: return "sentinel";
    }
    return {};
}

std::string with_port(const repl::Address& address) {
    const bool is_v6 = address.host.find(':') != std::string::npos;
    return is_v6 ? fmt::format("[{}]:{}", address.host, address.port)
                 : fmt::format("{}:{}", address.host, address.port);
}

Group::Group(std::string name, const SavedGroup& saved, const GroupSettings& settings, Common& common, Host& host,
             const Clock& clock, Random& random)
    : name_(std::move(name)),
      settings_(settings),
      common_(common),
      host_(host),
      clock_(clock),
      random_(random),
      primary_(make(Instance::Kind::primary, host.known_as(saved.primary))),
      lineage_(saved.histories),
      config_epoch_(saved.config_epoch),
      own_vote_{{}, saved.leader_epoch} {
    common_.epoch = std::max({common_.epoch, saved.config_epoch, saved.leader_epoch});
    for (const repl::Address& replica : saved.replicas) add_replica(host_.known_as(replica));
    for (const auto& [id, written] : saved.sentinels) {
        const repl::Address address = host_.known_as(written);
        const bool is_duplicate = id == common_.id || sentinel_with(id) != nullptr || sentinel_at(address) != nullptr;
        if (address.host.empty() || is_duplicate || sentinels_.size() >= kMaxSentinels) continue;
        sentinels_.push_back(make(Instance::Kind::sentinel, address, id));
        sentinels_.back()->was_reached = true;
    }
    check_invariants();
}

Group::~Group() {
    each([this](const Instance& instance) { host_.forget(instance); });
}

SavedGroup Group::saved() const {
    SavedGroup out{current(), config_epoch_, own_vote_.epoch, {}, {}, lineage_.ids()};
    for (const auto& replica : replicas_)  // the old primary takes the place of the promoted replica
        out.replicas.push_back(replica->address == out.primary ? primary_->address : replica->address);
    for (const auto& sentinel : sentinels_) {
        if (sentinel->was_reached) out.sentinels.emplace_back(sentinel->id, sentinel->address);
    }
    return out;
}

void Group::check_invariants() const {
    KEEL_CHECK(config_epoch_ <= common_.epoch && own_vote_.epoch <= common_.epoch);
    KEEL_CHECK(failover_epoch_ <= own_vote_.epoch);
    if (state_ != State::none) KEEL_CHECK((state_ == State::reconf_replicas) == (config_epoch_ >= failover_epoch_));
    const auto selected = std::count_if(replicas_.begin(), replicas_.end(),
                                        [this](const auto& replica) { return replica.get() == promoted_; });
    KEEL_CHECK(selected == (state_ >= State::wait_promotion ? 1 : 0) && (selected == 1) == (promoted_ != nullptr));
    KEEL_CHECK(handover_ == Handover::none || (is_forced_ && promoted_ != nullptr));
    KEEL_CHECK(!is_odown_ || primary_->is_sdown);
    KEEL_CHECK((diverged_us_ != 0) == (primary_data_ >= PrimaryData::undecided));
    KEEL_CHECK(primary_->kind == Instance::Kind::primary);
    for (const auto& replica : replicas_) {
        KEEL_CHECK(replica->kind == Instance::Kind::replica);
        KEEL_CHECK(replica->reconf == Instance::Reconf::none || state_ == State::reconf_replicas);
    }
}

// Clients and scripts parse the text: "slave 10.0.0.1:6380 10.0.0.1 6380 @ group 10.0.0.1 6379".
void Group::emit_event(Host::Level level, const std::string& event, const Instance& about, const std::string& more) {
    const repl::Address at = host_.shown(about.address);
    std::string text;
    if (about.kind == Instance::Kind::primary) {
        text = fmt::format("master {} {} {}", name_, at.host, at.port);
    } else {
        const repl::Address primary = host_.shown(primary_->address);
        text = fmt::format("{} {} {} {} @ {} {} {}", kind_name(about.kind), about.id.empty() ? with_port(at) : about.id,
                           at.host, at.port, name_, primary.host, primary.port);
    }
    host_.emit_event(level, name_, event, more.empty() ? text : text + " " + more);
}

void Group::update_current_epoch(std::uint64_t epoch) {
    if (epoch <= common_.epoch) return;
    common_.epoch = epoch;
    host_.save();
    host_.emit_event(Host::Level::warning, name_, "+new-epoch", std::to_string(epoch));
}

void Group::set_config_epoch(std::uint64_t epoch) {
    KEEL_CHECK(epoch > config_epoch_ && epoch <= common_.epoch);
    config_epoch_ = epoch;
}

const repl::Address& Group::current() const {
    if (state_ != State::reconf_replicas) return primary_->address;
    KEEL_CHECK(promoted_ != nullptr);
    return promoted_->address;
}

std::size_t Group::usable_sentinels() const {
    const auto usable = [this](const auto& sentinel) {
        return sentinel->is_connected && !sentinel->is_sdown && !common_.has_announced(host_.shown(sentinel->address));
    };
    return 1 + static_cast<std::size_t>(std::count_if(sentinels_.begin(), sentinels_.end(), usable));
}

// A pending PING stays pending: a proxy may accept connections for a dead server.
void Group::on_connected(Instance& instance) {
    instance.is_connected = true;
    instance.connected_us = clock_.steady_us();
    instance.has_answered_info = false;
    if (instance.kind == Instance::Kind::sentinel) failed_attempts_ = 0;  // its vote may decide the next election
    instance.ping_sent_us = instance.info_sent_us = 0;
    send_periodic_requests(instance);
    if (instance.kind != Instance::Kind::sentinel && settings_.has_user) probe_permissions(instance);
}

// ---- Hello messages

void Group::send_hello(Instance& instance) {
    if (!instance.is_connected) return;
    // The Sentinels of another group with the same name would adopt this configuration.
    if (instance.kind != Instance::Kind::sentinel && (!instance.has_answered_info || may_be_foreign(instance))) return;
    // While writes are paused, PUBLISH blocks the connection that the failover needs.
    // A frozen primary must find the new configuration behind the old hellos when it resumes (`min-sentinels-to-write`).
    const bool is_handing_over = &instance == primary_.get() && promoted_ != nullptr && instance.report.is_primary;
    if ((is_handing_over || clock_.steady_us() < instance.pause_end_us) && !instance.is_sdown) return;
    instance.hello_sent_us = clock_.steady_us();
    const Hello hello{host_.own_address(instance), common_.id,   common_.epoch, name_,
                      host_.shown(current()),      config_epoch_};
    common_.announced.insert(fmt::format("{} {}", hello.from.host, hello.from.port));
    host_.send(instance, RequestKind::hello, {"PUBLISH", std::string{kHelloChannel}, hello.text()});
}

void Group::broadcast_hello() {
    each([this](Instance& instance) {
        if (!instance.awaits_demotion || instance.is_sdown) send_hello(instance);
    });
}

// Whether an unknown Sentinel that names this primary monitors this group, and not another one with the same name.
bool Group::is_own_primary(const repl::Address& named) const {
    if (lineage_.ids().empty()) return true;
    // A lone server that restarted empty has no history that could be compared.
    if (replicas_.empty() && before_reset_.replicas.empty() && !is_foreign(*primary_)) return true;
    // A replica's report may be from before another group's server took that address.
    if (const Instance* const server = server_at(named); server != nullptr && is_foreign(*server)) return false;
    bool is_own = false;
    each([&](const Instance& server) {
        if (server.kind == Instance::Kind::sentinel || is_foreign(server)) return;
        const ServerReport& report = server.report;
        const bool is_verified =
            server.has_current_report() && (lineage_.includes(report) || server.served_as_primary());
        if (server.address == named && (is_verified || !server.is_connected)) is_own = true;
        // A demoted primary loses the known ids in a full resync, so its link need not be up yet.
        const bool is_replicating = report.link_up || (&server == primary_.get() && !report.is_primary);
        if (is_verified && is_replicating && host_.known_as(report.primary) == named) is_own = true;
    });
    return is_own;
}

void Group::on_hello(const Hello& hello) {
    constexpr std::int64_t kLogPeriodUs = 60 * kSecondUs;
    const std::int64_t now_us = clock_.steady_us();
    const repl::Address from = host_.known_as(hello.from);
    const repl::Address primary = host_.known_as(hello.primary);
    if (from.host.empty() || primary.host.empty()) return;
    if (sentinel_with(hello.id) == nullptr && !is_own_primary(primary)) {
        const bool is_logged = ignored_hello_logged_us_ != 0 && now_us - ignored_hello_logged_us_ < kLogPeriodUs;
        if (is_logged || is_member(primary)) return;
        ignored_hello_logged_us_ = now_us;
        return host_.log(fmt::format(
            "Ignoring Sentinel {}: its primary {} is not known to share the replication history of {}. If it monitors "
            "another group with this name, rename one of them. Otherwise run SENTINEL REMOVE and SENTINEL MONITOR here",
            label(from), label(primary), name_));
    }
    discover_sentinel(from, hello.id);
    Instance* const sender = sentinel_with(hello.id);
    if (sender == nullptr) return;  // the limit is reached
    sender->hello_received_us = now_us;
    update_current_epoch(std::max(hello.epoch, hello.primary_epoch));
    // Before the first failover no epoch corrects a sentinel.conf that names a replica. That replica's report does.
    const bool monitors_replica = config_epoch_ == 0 && state_ == State::none && primary_->has_current_report() &&
                                  primary_->report.link_up && host_.known_as(primary_->report.primary) == primary;
    if (hello.primary_epoch <= config_epoch_ && !monitors_replica) {
        if (hello.primary_epoch == config_epoch_ && primary != current()) break_epoch_tie(hello);
        return;
    }
    if (state_ != State::none) {
        host_.log(fmt::format("Failover of {} in epoch {} canceled: Sentinel {} announced primary {} in epoch {}",
                              name_, failover_epoch_, label(from), label(primary), hello.primary_epoch));
        set_state(State::none);
    }
    if (hello.primary_epoch > config_epoch_) set_config_epoch(hello.primary_epoch);
    const repl::Address old = primary_->address;
    if (primary == old) {
        host_.save();
        return;
    }
    emit_event(Host::Level::warning, "+config-update-from", *sender);
    switch_primary(primary);
    host_.run_reconfig_script(name_, false, old, primary);
    broadcast_hello();
}

// SENTINEL FAILOVER needs no votes, so two failovers can share an epoch. The Sentinel with the greater id moves its
// configuration to a new epoch. A failover that has yet to promote a replica ends the tie with its own epoch.
void Group::break_epoch_tie(const Hello& hello) {
    if (config_epoch_ == 0 || common_.id < hello.id) return;
    if (state_ != State::none && state_ != State::reconf_replicas) return;
    host_.log(fmt::format("Two failovers of {} used epoch {}; keeping primary {} in a new epoch", name_, config_epoch_,
                          label(current())));
    update_current_epoch(common_.epoch + 1);
    set_config_epoch(common_.epoch);
    host_.save();
}

void Group::tick(bool is_tilted) {
    each([this](Instance& instance) {
        send_periodic_requests(instance);
        reconnect_if_silent(instance);
    });
    if (is_tilted) return;
    check_primary_data();
    each([this](Instance& instance) { check_sdown(instance); });
    check_odown();
    start_failover_if_needed();
    advance_failover();
    ask_other_sentinels(false);
    repair_replicas();
    check_invariants();
}

}  // namespace keel::sentinel
