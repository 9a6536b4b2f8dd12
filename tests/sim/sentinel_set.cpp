// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/sentinel_set.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/number.h"
#include "tests/sim/group.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

namespace {

constexpr std::int32_t kForeignPort = 20'000;  // the other server of the other group; its Sentinel has the next one
const std::string kForeignId(40, 'f');         // its replication id, run id and Sentinel id

}  // namespace

SentinelSet::SentinelSet(Group& group, int first_number, int count) : group_(group), first_number_(first_number) {
    for (int i = 0; i < count; ++i) {
        all_.push_back(
            std::make_unique<SimSentinel>(group, *this, first_number + i, repl::Address{"sim", next_port_++}));
        all_.back()->start();
    }
}

void SentinelSet::step() {
    if (foreign_) step_foreign();
    for (const auto& sentinel : all_) sentinel->step();
}

SimSentinel& SentinelSet::pick() { return *all_[group_.random().below(all_.size())]; }

// ---- The network

std::optional<Endpoint> SentinelSet::server_endpoint(int number) const {
    if (number < 0 || !group_.server(number).alive()) return std::nullopt;
    return Endpoint{number, group_.server(number).run()};
}

std::optional<Endpoint> SentinelSet::listener_at(const repl::Address& address) const {
    if (foreign_ && foreign_->address == address) return Endpoint{};
    for (const auto& sentinel : all_) {
        if (sentinel->address().port == address.port && sentinel->alive()) return sentinel->endpoint();
    }
    return server_endpoint(group_.number_at(address));
}

bool SentinelSet::can_connect(int from, const Endpoint& to) const {
    return to.number == Endpoint::kForeign || group_.can_connect(from, to.number);
}

bool SentinelSet::reaches(int from, const Endpoint& to, bool is_request) const {
    return to.number == Endpoint::kForeign || group_.delivers(from, to.number, is_request);
}

std::optional<sentinel::Answer> SentinelSet::execute(const SimSentinel& sender, const Endpoint& to,
                                                     const std::vector<std::string>& request, bool& in_transaction) {
    if (to.number == Endpoint::kForeign) return execute_on_foreign(request);
    // The process may have ended, which a one-way partition hides from the sender.
    if (to.number >= first_number_) {
        SimSentinel& other = *all_[static_cast<std::size_t>(to.number - first_number_)];
        return other.alive() && other.endpoint() == to ? other.execute(request) : std::nullopt;
    }
    if (server_endpoint(to.number) != to) return std::nullopt;
    const Bytes name = request[0];
    SimServer& server = group_.server(to.number);
    const bool is_paused = client_paused_.contains(to.number) || is_paused_by_sentinel(to.number);
    if (name == "PUBLISH" && (is_paused || server.failover().active())) return std::nullopt;
    sentinel::Answer answer;
    if (in_transaction && at_maxmemory_.contains(to.number))
        answer = {true, name == "EXEC" ? "EXECABORT Transaction discarded" : "OOM command not allowed", 0, {}};
    else if (!server.answer_sentinel(request, answer))
        return std::nullopt;
    if (name == "MULTI" || name == "EXEC") in_transaction = name == "MULTI";
    if (name == "PUBLISH") publish(to.number, request[2]);
    if (name == "CLIENT" && !answer.is_error) execute_client(sender, to, request);
    return answer;
}

void SentinelSet::execute_client(const SimSentinel& sender, const Endpoint& to,
                                 const std::vector<std::string>& request) {
    if (request[1] == "PAUSE") {
        const std::int64_t duration_us = parse_integer(request[2]).value_or(0) * sentinel::kMsUs;
        pauses_[to.number] = {group_.server(to.number).run(), group_.clock().steady_us() + duration_us};
    } else if (request[1] == "UNPAUSE") {
        pauses_.erase(to.number);
    } else {
        clients_killed_.insert(to.number);
        for (const auto& sentinel : all_) {
            if (sentinel.get() != &sender) sentinel->disconnect(to);
        }
    }
}

bool SentinelSet::is_paused_by_sentinel(int server) const {
    const auto pause = pauses_.find(server);
    return pause != pauses_.end() && pause->second.run == group_.server(server).run() &&
           group_.clock().steady_us() < pause->second.end_us;
}

// PUBLISH is replicated.
void SentinelSet::publish(int server, const std::string& text, std::size_t depth) {
    for (const auto& sentinel : all_) sentinel->deliver_hello({server, group_.server(server).run()}, text);
    if (depth == 0 && !group_.server(server).leads()) return;
    for (int number = 0; number < first_number_ && std::cmp_less(depth, first_number_); ++number) {
        SimServer& replica = group_.server(number);
        const bool is_linked = replica.alive() && replica.node().link().up() && group_.delivers(number, server, false);
        if (is_linked && replica.node().link().primary() == group_.address_of(server)) publish(number, text, depth + 1);
    }
}

// ---- Another group

sentinel::Answer SentinelSet::execute_on_foreign(const std::vector<std::string>& request) {
    sentinel::Answer answer{false, "PONG", 0, {}};
    if (request[0] == "PING") return answer;
    if (request[0] != "INFO") group_.fail("a sentinel sent " + request[0] + " to the server of another group");
    const std::string role =
        foreign_ && foreign_->is_primary
            ? fmt::format("role:master\nslave0:ip=sim,port={},state=online", kForeignPort)
            : fmt::format("role:slave\nmaster_host:sim\nmaster_port:{}\nmaster_link_status:up", kForeignPort);
    answer.text =
        fmt::format("run_id:{0}\n{1}\nslave_repl_offset:999999999\nmaster_replid:{0}\ndb0:keys=1\n", kForeignId, role);
    return answer;
}

void SentinelSet::step_foreign() {
    const std::int64_t now_us = group_.clock().steady_us();
    if (now_us - foreign_->published_us < sentinel::kSecondUs / 4) return;
    foreign_->published_us = now_us;
    const repl::Address primary = foreign_->is_primary ? foreign_->address : repl::Address{"sim", kForeignPort};
    const repl::Address from{"sim", kForeignPort + 1};
    const sentinel::Hello hello{from, kForeignId, 100'000, "group", primary, 100'000};
    for (const auto& sentinel : all_) {
        sentinel->deliver_hello({}, hello.text());
        for (const auto& known : sentinel->monitored().sentinels()) {
            if (known->id == kForeignId) group_.fail("the sentinel of another group was admitted");
        }
    }
}

// ---- Faults and operators

void SentinelSet::disturb() {
    Random& random = group_.random();
    SimSentinel& sentinel = pick();
    if (!sentinel.alive()) {
        if (random.below(50) != 0) return;
        if (random.below(4) == 0) sentinel.rewrite_file(group_.address_of(0), true);
        sentinel.start();
    } else if (random.below(600) == 0) {
        sentinel.crash();
    } else if (random.below(400) == 0) {
        sentinel.pause(static_cast<int>(random.below(400)));
    } else if (random.below(group_.plan().operators ? 500 : 2000) == 0) {
        sentinel.log("SENTINEL FAILOVER");
        static_cast<void>(sentinel.monitored().fail_over());
        group_.maybe_crash_soon(group_.pick());
    } else if (group_.plan().operators && random.below(300) == 0) {
        run_operator_action();
    } else if (group_.plan().operators && random.below(1000) == 0) {
        const int number = group_.pick();
        const int primary = group_.pick();
        group_.trace(fmt::format("{} is repointed to {} by hand", number, primary));
        if (number == primary)
            group_.server(number).lead();
        else
            group_.server(number).follow(primary);
    }
}

void SentinelSet::run_operator_action() {
    Random& random = group_.random();
    SimSentinel& sentinel = pick();
    SimSentinel& other = pick();
    ++group_.figures_.operator_actions;
    if (group_.mode_ == Group::Mode::wild) group_.maybe_crash_soon(group_.pick());
    const std::uint64_t action = random.below(6);
    if (action == 0) {
        if (sentinel.alive()) sentinel.monitored().reset();
        return;
    }
    const repl::Address address = sentinel.address();
    sentinel.crash();
    if (action == 1 || action == 2) sentinel.set_address({"sim", next_port_++});
    if (action == 2 || action == 3 || action == 4) sentinel.rewrite_file(group_.address_of(group_.pick()), action == 4);
    if (action == 5 && &other != &sentinel) {
        other.crash();
        sentinel.set_address(other.address());
        other.set_address(address);
        other.start();
    }
    sentinel.start();
    for (const auto& one : all_) {  // action 2 has removed one Sentinel and added another
        if (action == 2 && one->alive()) one->monitored().forget(address);
    }
}

void SentinelSet::end_faults() {
    for (const auto& sentinel : all_) {
        if (!sentinel->alive()) sentinel->start();
        sentinel->pause(0);
    }
}

void SentinelSet::forget_unused_addresses() {
    for (const auto& sentinel : all_) {
        sentinel::Group& monitored = sentinel->monitored();
        std::vector<repl::Address> unused;
        for (const auto* const members : {&monitored.replicas(), &monitored.sentinels()}) {
            for (const auto& member : *members) {
                if (!listener_at(member->address) || member->address == sentinel->address())
                    unused.push_back(member->address);
            }
        }
        for (const repl::Address& address : unused) monitored.forget(address);
    }
}

void SentinelSet::assist() {
    check_one_primary();
    forget_unused_addresses();
    const auto named_by = [this](const auto& sentinel) { return group_.number_at(sentinel->monitored().current()); };
    int primary = named_by(all_.front());
    const bool is_usable = primary >= 0 && group_.server(primary).leads() && agree_on(group_.address_of(primary));
    // A Sentinel can lose its file just after it has promoted a server that the others do not know.
    if (!is_usable && !group_.plan().operators) return;
    if (!is_usable) {
        primary = group_.current_primary();
        if (primary < 0) group_.server(primary = group_.pick()).lead();
        group_.trace(fmt::format("the operator configures all sentinels with primary {}", primary));
        for (const auto& sentinel : all_) {
            sentinel->crash();
            sentinel->rewrite_file(group_.address_of(primary), true);
            sentinel->start();
        }
    }
    repoint_unmanaged_servers(primary);
}

// Sentinel discovers only the primary's own replicas.
void SentinelSet::repoint_unmanaged_servers(int primary) {
    for (int number = 0; number < first_number_; ++number) {
        const bool is_managed = std::any_of(all_.begin(), all_.end(), [&](const auto& sentinel) {
            const sentinel::Instance* const known = sentinel->monitored().server_at(group_.address_of(number));
            return known != nullptr && known->foreign_us == 0;
        });
        if (is_managed) continue;
        group_.trace(fmt::format("no sentinel manages {}: the operator repoints it", number));
        group_.server(number).follow(primary);
    }
}

bool SentinelSet::await_discovery() {
    group_.run_for_ms(12'000);
    forget_unused_addresses();
    const auto knows_all = [this](const auto& sentinel) {
        const sentinel::Group& monitored = sentinel->monitored();
        return std::ssize(monitored.replicas()) == first_number_ - 1 && monitored.usable_sentinels() == all_.size();
    };
    if (group_.reach("the Sentinels know all members",
                     [&] { return group_.has_converged(-1) && std::ranges::all_of(all_, knows_all); }))
        return true;
    for (const auto& one : all_) {
        const sentinel::Group& monitored = one->monitored();
        one->log(fmt::format("knows {} replicas and {} Sentinels, of which {} are usable", monitored.replicas().size(),
                             monitored.sentinels().size() + 1, monitored.usable_sentinels()));
    }
    return false;
}

// ---- Checks

bool SentinelSet::majority_names(int server) const {
    const auto count = std::ranges::count_if(all_, [&](const auto& sentinel) {
        const int number = sentinel->endpoint().number;
        return sentinel->alive() && sentinel->monitored().current() == group_.server(server).address() &&
               group_.delivers(number, server, true) && group_.delivers(number, server, false);
    });
    return 2 * count > std::ssize(all_);
}

void SentinelSet::check_leader(int number, std::uint64_t epoch) {
    const auto [at, is_new] = leaders_.emplace(epoch, number);
    if (!is_new && at->second != number)
        group_.fail(fmt::format("sentinels {} and {} were both elected in epoch {}", at->second, number, epoch));
}

void SentinelSet::check_one_primary() {
    const auto knows = [](SimSentinel& one, SimSentinel& other) {
        return std::ranges::any_of(one.monitored().sentinels(),
                                   [&](const auto& known) { return known->id == other.id(); });
    };
    for (const auto& sentinel : all_) {
        const sentinel::Group& monitored = sentinel->monitored();
        for (const auto& other : all_) {
            // A Sentinel ignores one that was configured with an unrelated primary, and sends it no hello.
            const bool is_known = knows(*sentinel, *other) && knows(*other, *sentinel);
            if (is_known && other->monitored().config_epoch() > monitored.config_epoch())
                group_.fail(fmt::format("sentinel {} keeps an old configuration", sentinel->endpoint().number));
        }
        if (monitored.primary().is_sdown) continue;
        for (const auto& replica : monitored.replicas()) {
            const int number = group_.number_at(replica->address);
            if (number >= 0 && group_.server(number).leads() && replica->foreign_us == 0)
                group_.fail(fmt::format("sentinel {} leaves {} a second primary", sentinel->endpoint().number, number));
        }
    }
}

bool SentinelSet::agree_on(const repl::Address& primary) const {
    return std::all_of(all_.begin(), all_.end(), [&primary](const auto& sentinel) {
        if (!sentinel->alive()) return false;
        const sentinel::Group& monitored = sentinel->monitored();
        return monitored.primary().address == primary && monitored.state() == sentinel::Group::State::none &&
               !monitored.primary().is_sdown;
    });
}

}  // namespace keel::sim
