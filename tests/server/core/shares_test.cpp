// SPDX-License-Identifier: BSD-3-Clause
//
// Ceilings and weights on a manual clock. tests/e2e/test_user_limits.py has them on a server.
#include "server/core/shares.h"

#include <catch2/catch.hpp>
#include <deque>
#include <memory>

#include "server/clients/run_queue.h"
#include "server/core/scheduler.h"
#include "server/net/tls_channel.h"
#include "tests/server/acl/acl_fixture.h"

namespace keel {
namespace {

class SharedClients final : public Sessions {
  public:
    ManualClock clock;
    RunQueue queue;

    Connection& connect(Bytes user) {
        if (users_.find(user) == nullptr) REQUIRE(users_.set(user, test::Views{"on", "+@all"}));
        Connection& connection = all_.emplace_back(all_.size() + 1, -1, nullptr, RequestLimits{}, 0);
        connection.rights = users_.find(user);
        connection.authenticated = true;
        shares_.assign(connection);
        return connection;
    }
    // Runs a request, unless the connection has to wait.
    bool request(Connection& connection, std::uint64_t cpu_ns = 0, std::size_t bytes = 0) {
        const Call call{.words = {}, .command = acl_.registry.find("get"), .request_bytes = bytes};
        if (connection.parked != Parked::no) return false;
        if (connection.share.of->must_wait(connection, call)) {
            connection.share.of->park(connection, /*misses_turn=*/false);
            return false;
        }
        ++connection.commands;
        connection.cpu_ns += cpu_ns;
        shares_.charge(connection, call, /*reply_bytes=*/0);
        return true;
    }
    // Every connection sends as much as it may.
    void saturate(int duration_ms, std::uint64_t cpu_ns = 0, std::size_t bytes = 0) {
        for (int ms = 0; ms < duration_ms; ++ms) {
            for (Connection& connection : all_) {
                while (request(connection, cpu_ns, bytes)) {
                }
            }
            clock.advance_ms(1);
            shares_.wake_throttled();
        }
    }

    [[nodiscard]] Session* find(std::uint64_t id) const override { return &all_[id - 1]; }
    void each(absl::FunctionRef<void(Session&)> visit) const override { std::ranges::for_each(all_, visit); }
    [[nodiscard]] std::uint64_t reserve_id() override { return 0; }
    void close(Session& /*session*/, bool /*politely*/) override {}
    bool close_largest(std::uint64_t /*bytes*/) override { return false; }
    void wrote_to(Session& /*session*/) override {}
    void pushed_to(Session& /*session*/) override {}
    [[nodiscard]] bool is_sending(Session& /*session*/) const override { return false; }
    void wake(Session& session) override { session.parked = Parked::no; }
    void wake_all(Parked /*why*/) override {}
    [[nodiscard]] Shares& shares() override { return shares_; }
    void assign_share(Session& session) override { shares().assign(session); }
    bool admits_connection_of(const std::string& user, const Session& session) override {
        return shares().admit_connection(user, &session);
    }

  private:
    test::AclFixture acl_;
    acl::Users users_{acl_.registry, acl_.settings};
    mutable std::deque<Connection> all_;
    Shares shares_{*this, clock};
};

// Each iteration serves the first connection, which is queued again. Returns the part of the time that `one` got.
double part_of_time(SharedClients& clients, const Connection& one, bool orders_by_user) {
    constexpr int kIterations = 4000;
    int served = 0;
    for (int i = 0; i < kIterations; ++i) {
        Connection& first = *clients.queue.begin_turn(orders_by_user).front();
        clients.queue.charge(*first.share.of, 500'000);
        served += first.share.of == one.share.of ? 1 : 0;
        first.resumed = false;
        clients.queue.wake(first);
        clients.queue.end_turn(1);
    }
    return static_cast<double>(served) / kIterations;
}

TEST_CASE("shares: each ceiling holds for all connections together, which take turns") {
    const UserLimit limit =
        GENERATE(UserLimit{.requests_per_s = 200}, UserLimit{.cpu_percent = 20}, UserLimit{.bytes_per_s = 20'000},
                 UserLimit{.cpu_percent = 90, .requests_per_s = 200});
    SharedClients clients;
    clients.shares().set_limits({{"app", limit}});
    std::vector<const Connection*> connections(10);
    for (const Connection*& connection : connections) connection = &clients.connect("app");
    clients.saturate(5000, 1'000'000, 100);
    CHECK(clients.shares().report().front().usage.requests == Approx(200 * 5.1).margin(2));
    for (const Connection* const connection : connections) CHECK(connection->commands >= 90);
    CHECK(clients.shares().report().front().throttled_us == 5'000'000);
}

TEST_CASE("shares: a debt is at most ten seconds, and ends when the limit changes") {
    SharedClients clients;
    clients.shares().set_limits({{"app", {.cpu_percent = 1}}});
    Connection& connection = clients.connect("app");
    REQUIRE(clients.request(connection, 5'000'000'000));
    REQUIRE_FALSE(clients.request(connection));
    CHECK(clients.shares().next_wake_us() == clients.clock.steady_us() + 10'000'000);
    clients.shares().set_limits({{"app", {.cpu_percent = 2}}});
    CHECK(clients.shares().next_wake_us() == kNeverUs);
    CHECK(clients.request(connection));
}

TEST_CASE("shares: queued reads start although other connections keep their user in debt") {
    SharedClients clients;
    clients.shares().set_limits({{"app", {.bytes_per_s = 1000}}});
    Share& share = *clients.connect("app").share.of;
    clients.saturate(400, 0, 1000);
    for (int turn = 0; turn < 20; ++turn) {
        CHECK(share.admit_queued_read());
        clients.saturate(1000, 0, 1000);
    }
}

TEST_CASE("shares: queued reads keep the ceiling") {
    SharedClients clients;
    clients.shares().set_limits({{"app", {.bytes_per_s = 1000}}});
    Connection& connection = clients.connect("app");
    int admitted = 0;
    for (int ms = 0; ms < 60'000; ++ms) {
        if (connection.share.of->admit_queued_read()) {
            clients.shares().charge(connection, {.words = {}, .request_bytes = 2000}, /*reply_bytes=*/0);
            ++admitted;
        }
        clients.clock.advance_ms(1);
    }
    CHECK(admitted == Approx(30).margin(2));
}

TEST_CASE("shares: a user is reported after a minute of waiting, and until that has ended") {
    constexpr std::int64_t kMinuteUs = 60'000'000;
    SharedClients clients;
    clients.shares().set_limits({{"app", {.requests_per_s = 10}}});
    Connection& connection = clients.connect("app");
    clients.saturate(59'000);
    CHECK(clients.shares().throttled_for(kMinuteUs).empty());
    clients.saturate(2000);
    CHECK(clients.shares().throttled_for(kMinuteUs) == std::vector<Bytes>{"app"});
    clients.shares().release(connection);
    clients.clock.advance_ms(2000);
    CHECK(clients.shares().throttled_for(kMinuteUs).empty());
    CHECK(clients.shares().report().front().connections == 0);
}

TEST_CASE("run queue: users share the time by weight, whatever their number of connections") {
    SharedClients clients;
    clients.shares().set_limits({{"many", {.weight = 1}}, {"one", {.weight = 3}}});
    for (int i = 0; i < 50; ++i) clients.queue.wake(clients.connect("many"));
    Connection& one = clients.connect("one");
    SECTION("from the start") {
        clients.queue.wake(one);
        CHECK(part_of_time(clients, one, true) == Approx(0.75).margin(0.01));
    }
    SECTION("an idle user does not save up") {
        CHECK(part_of_time(clients, one, true) == 0);
        clients.queue.wake(one);
        CHECK(part_of_time(clients, one, true) == Approx(0.75).margin(0.01));
    }
    SECTION("control: the order of connections gives each the same") {
        clients.queue.wake(one);
        CHECK(part_of_time(clients, one, false) < 0.03);
    }
}

}  // namespace
}  // namespace keel
