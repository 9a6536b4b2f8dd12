// SPDX-License-Identifier: BSD-3-Clause
//
// Five Sentinels watch a hundred groups whose primaries all fail at the same moment. A table says which servers live and which
// lead; tests/sim runs single groups with real replication.
#include <fmt/core.h>
#include <catch2/catch.hpp>

#include <deque>
#include <functional>
#include <map>
#include <set>

#include "sentinel/sentinel.h"

namespace keel::sentinel {

namespace {

constexpr std::int64_t kStepUs = 10'000;

struct TownServer {
    bool is_alive = true;
    std::int32_t primary = 0;  // its port; 0: this one leads
};

class Town;

class Watchman final : public Host {
  public:
    Watchman(Town& town, std::int32_t port);
    void watch(const std::string& group, const Instance& instance) override {
        links[instance.number] = {group, instance.address.port, false};
    }
    void forget(const Instance& instance) override { links.erase(instance.number); }
    void reconnect(const Instance&) override {}
    void send(const Instance& to, RequestKind request, std::vector<std::string> words) override;
    [[nodiscard]] repl::Address own_address(const Instance&) const override { return {"town", port}; }
    void emit_event(Level, const std::string& group, const std::string& event, const std::string&) override;
    void log(const std::string&) override {}
    void run_reconfig_script(const std::string&, bool, const repl::Address&, const repl::Address&) override {}
    std::uint64_t save() override { return 0; }
    [[nodiscard]] bool saved(std::uint64_t) const override { return true; }

    struct Link {
        std::string group;
        std::int32_t port;
        bool is_open;
    };
    Town& town;
    const std::int32_t port;
    std::map<std::uint64_t, Link> links;
    Sentinel rules;
};

class Town {
  public:
    Town(int sentinels, int groups) {
        for (int i = 0; i < sentinels; ++i) watchmen.push_back(std::make_unique<Watchman>(*this, 1 + i));
        for (int i = 0; i < groups; ++i) {
            const std::int32_t primary = port_of(i);
            for (int replica = 0; replica < 3; ++replica)
                servers[primary + replica].primary = replica == 0 ? 0 : primary;
            const GroupSettings settings{.quorum = 3, .down_after_ms = 1000, .failover_timeout_ms = 20'000};
            SavedGroup saved;
            saved.primary = {"town", primary};
            for (const auto& one : watchmen) one->rules.monitor(name_of(i), saved, settings);
        }
    }

    static std::string name_of(int group) { return fmt::format("group{}", group); }
    static std::int32_t port_of(int group) { return 1000 + 10 * group; }

    void run_ms(std::int64_t ms) {
        for (std::int64_t us = 0; us < ms * 1000; us += kStepUs) step();
    }
    void step() {
        clock.advance_ms(kStepUs / 1000);
        std::deque<Letter> due;
        due.swap(letters);
        for (const Letter& letter : due) {
            if (letter.arrives_us > clock.steady_us())
                letters.push_back(letter);
            else
                letter.act();
        }
        for (const auto& one : watchmen) {
            const auto links = one->links;
            for (const auto& [number, link] : links) {
                const bool is_alive = link.port < 1000 || servers[link.port].is_alive;
                if (is_alive == link.is_open || !one->links.contains(number)) continue;
                one->links[number].is_open = is_alive;
                if (is_alive)
                    one->rules.on_connected(link.group, number);
                else
                    one->rules.on_lost(link.group, number);
            }
            // They do not tick at the same moment.
            if ((clock.steady_us() / kStepUs + one->port * 2) % 10 == 0) one->rules.tick();
        }
    }
    void post(std::function<void()> act) {
        letters.push_back({clock.steady_us() + static_cast<std::int64_t>(random.below(20'000)), std::move(act)});
    }

    [[nodiscard]] Answer answer(std::int32_t port, const std::vector<std::string>& words);
    // Of the two that are left; 0: none leads.
    [[nodiscard]] std::int32_t new_primary(int group) {
        std::int32_t found = 0;
        for (int i = 1; i < 3; ++i) {
            if (servers[port_of(group) + i].primary != 0) continue;
            if (found != 0) return -1;
            found = port_of(group) + i;
        }
        return found;
    }

    struct Letter {
        std::int64_t arrives_us;
        std::function<void()> act;
    };
    ManualClock clock;
    Random random{7};
    std::map<std::int32_t, TownServer> servers;
    std::deque<Letter> letters;
    std::vector<std::unique_ptr<Watchman>> watchmen;
    std::map<std::pair<std::string, std::uint64_t>, std::int32_t> elected;
    int double_elections = 0;
};

Watchman::Watchman(Town& in, std::int32_t own_port)
    : town(in), port(own_port), rules(fmt::format("{:040x}", own_port), *this, in.clock, in.random) {}

void Watchman::emit_event(Level, const std::string& group, const std::string& event, const std::string&) {
    if (event != "+elected-leader") return;
    const auto [at, fresh] = town.elected.emplace(std::pair{group, rules.find(group)->leader_epoch()}, port);
    if (!fresh && at->second != port) ++town.double_elections;
}

void Watchman::send(const Instance& to, RequestKind request, std::vector<std::string> words) {
    town.post([this, number = to.number, at = to.address.port, request, words = std::move(words)] {
        if (words[0] == "PUBLISH") {
            for (const auto& other : town.watchmen) {
                if (at >= 1000 || other->port == at) other->rules.on_hello(words[2]);
            }
            return;
        }
        if (at >= 1000 && !town.servers[at].is_alive) return;
        const Answer reply = town.answer(at, words);
        town.post([this, number, request, reply] {
            const auto link = links.find(number);
            if (link != links.end() && link->second.is_open)
                rules.on_answer(std::string{link->second.group}, number, request, reply);
        });
    });
}

Answer Town::answer(std::int32_t port, const std::vector<std::string>& words) {
    Answer out;
    out.text = words[0] == "PING" ? "PONG" : "OK";
    if (words[0] == "SENTINEL") {
        const repl::Address primary{words[2], std::stoi(words[3])};
        const auto opinion = watchmen[static_cast<std::size_t>(port - 1)]->rules.handle_is_primary_down(
            primary, std::stoull(words[4]), words[5]);
        out.all.resize(3);
        out.all[0].number = opinion.is_down ? 1 : 0;
        out.all[1].text = opinion.vote.leader.empty() ? "*" : opinion.vote.leader;
        out.all[2].number = static_cast<std::int64_t>(opinion.vote.epoch);
    }
    if (words[0] == "SLAVEOF") servers[port].primary = words[1] == "NO" ? 0 : std::stoi(words[2]);
    if (words[0] != "INFO") return out;
    const TownServer& server = servers[port];
    out.text = fmt::format("run_id:{0:040x}\r\nrole:{1}\r\nmaster_replid:{2:040x}\r\ndb0:keys=1\r\n", port,
                           server.primary == 0 ? "master" : "slave", port / 10);
    if (server.primary != 0)
        out.text +=
            fmt::format("master_host:town\r\nmaster_port:{}\r\nmaster_link_status:{}\r\nslave_repl_offset:{}\r\n",
                        server.primary, servers[server.primary].is_alive ? "up" : "down", port);
    int count = 0;
    for (std::int32_t other = port / 10 * 10; other < port / 10 * 10 + 3; ++other) {
        if (servers[other].is_alive && servers[other].primary == port)
            out.text += fmt::format("slave{}:ip=town,port={},state=online\r\n", count++, other);
    }
    return out;
}

}  // namespace

TEST_CASE("sentinel: a hundred groups that fail at once have new primaries within 30 seconds") {
    constexpr int kGroups = 100;
    Town town{5, kGroups};
    town.run_ms(12'000);
    for (const auto& one : town.watchmen) {
        REQUIRE(one->rules.find("group7")->replicas().size() == 2);
        REQUIRE(one->rules.find("group7")->sentinels().size() == 4);
    }
    for (int i = 0; i < kGroups; ++i) town.servers[Town::port_of(i)].is_alive = false;
    town.run_ms(30'000);
    CHECK(town.double_elections == 0);
    for (int i = 0; i < kGroups; ++i) {
        const std::int32_t primary = town.new_primary(i);
        REQUIRE(primary > 0);
        CHECK(primary == Town::port_of(i) + 2);  // it has the newest data
        for (const auto& one : town.watchmen) CHECK(one->rules.find(Town::name_of(i))->current().port == primary);
    }
}

TEST_CASE("sentinel: one vote in an epoch, for the first that asks") {
    Town town{1, 1};
    Sentinel& rules = town.watchmen[0]->rules;
    const std::string first(40, 'a');
    const std::string second(40, 'b');
    const auto vote = [&](std::uint64_t epoch, const std::string& candidate) {
        const Group::Vote given = rules.handle_is_primary_down({"town", Town::port_of(0)}, epoch, candidate).vote;
        return std::pair{given.leader, given.epoch};
    };
    CHECK(vote(5, first) == std::pair{first, std::uint64_t{5}});
    CHECK(vote(5, second) == std::pair{first, std::uint64_t{5}});  // two leaders otherwise
    CHECK(vote(6, second) == std::pair{second, std::uint64_t{6}});
    CHECK(vote(5, first) == std::pair{second, std::uint64_t{6}});  // late
}

}  // namespace keel::sentinel
