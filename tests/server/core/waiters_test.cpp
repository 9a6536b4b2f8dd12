// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/waiters.h"

#include <catch2/catch.hpp>

#include "protocol/resp/errors.h"
#include "tests/support/whole_server.h"

using namespace keel;

namespace {

// The real connections and dispatcher, with a clock that the test moves.
struct WaitersFixture {
    WaitersFixture() = default;
    WaitersFixture(const WaitersFixture&) = delete;
    WaitersFixture& operator=(const WaitersFixture&) = delete;
    ~WaitersFixture() {
        for (const auto& [id, socket] : sockets) ::close(socket);
    }

    Session& suspend(WaitOptions options) {
        const int socket = keel.connect();
        keel.say(socket, "CLIENT ID\r\n");
        keel.server->clients.flush();
        const std::uint64_t id = std::stoull(WholeServer::heard(socket).substr(1));
        sockets[id] = socket;
        Session& session = *keel.server->clients.find(id);
        options.on_cancel = [this](bool disconnected) { cancellations.push_back(disconnected); };
        waiters.suspend(session, std::move(options));
        return session;
    }
    std::string reply_to(const Session& session) {
        keel.server->clients.flush();
        return WholeServer::heard(sockets.at(session.id));
    }

    WholeServer keel;
    ManualClock clock;
    Waiters waiters{keel.server->clients, keel.server->dispatcher, *keel.server->tracer, clock};
    std::map<std::uint64_t, int> sockets;
    std::vector<bool> cancellations;
};

void reply_timed_out(Reply& out) { out.simple("timed out"); }

}  // namespace

TEST_CASE_METHOD(WaitersFixture, "waiters: a wait ends once, however it ends") {
    Session& session =
        suspend({.reason = WaitReason::keys, .timeout_ms = 10, .memory_bytes = 5000, .timeout_reply = reply_timed_out});
    REQUIRE(session.parked == Parked::blocked);
    REQUIRE(session.waiting_bytes > 5000);
    REQUIRE(waiters.next_timeout_us() == clock.steady_us() + 10'000);

    SECTION("reply") {
        waiters.reply(session.id, [](Reply& out) { out.ok(); });
        CHECK(reply_to(session) == "+OK\r\n");
        CHECK(cancellations.empty());
    }
    SECTION("timeout") {
        clock.advance_ms(9);
        waiters.expire_timeouts();
        CHECK(reply_to(session).empty());
        clock.advance_ms(1);
        waiters.expire_timeouts();
        CHECK(reply_to(session) == "+timed out\r\n");
        CHECK(cancellations == std::vector{false});
    }
    SECTION("CLIENT UNBLOCK") {
        CHECK(waiters.unblock(session.id, false));
        CHECK(reply_to(session) == "+timed out\r\n");
        CHECK(cancellations == std::vector{false});
    }
    SECTION("role change") {
        waiters.on_role_change();
        CHECK(reply_to(session).starts_with("-UNBLOCKED force unblock"));
        CHECK(cancellations == std::vector{false});
    }
    SECTION("disconnect") {
        waiters.on_disconnect(session);
        CHECK(cancellations == std::vector{true});
    }

    CHECK(waiters.count() == 0);
    CHECK(waiters.next_timeout_us() == kNeverUs);
    CHECK(session.waiting_bytes == 0);
    CHECK_FALSE(waiters.unblock(session.id, true));
    waiters.reply(session.id, [](Reply& out) { out.ok(); });
    CHECK(reply_to(session).empty());
}

TEST_CASE_METHOD(WaitersFixture, "waiters: a wait may opt out of CLIENT UNBLOCK and role changes") {
    const Session& session = suspend({.reason = WaitReason::shutdown, .ends_on_role_change = false});
    CHECK_FALSE(waiters.unblock(session.id, true));
    waiters.on_role_change();
    CHECK(waiters.count() == 1);
    waiters.cancel_all(WaitReason::shutdown, errors::kSyntax);
    CHECK(reply_to(session) == "-ERR syntax error\r\n");
}

TEST_CASE_METHOD(WaitersFixture, "waiters: a check may end other waits and replace its own") {
    std::vector<std::uint64_t> checked;
    std::uint64_t second_id = 0;
    const auto note = [&](Session& session) { checked.push_back(session.id); };
    const auto replace = [&](Session& session) {
        note(session);
        waiters.reply(second_id, [](Reply& out) { out.ok(); });
        waiters.suspend(session, {.reason = WaitReason::slot_order, .check = note});
    };
    const Session& first = suspend(
        {.reason = WaitReason::slot_order, .timeout_ms = 10, .timeout_reply = reply_timed_out, .check = replace});
    second_id = suspend({.reason = WaitReason::slot_order, .check = note}).id;
    const Session& third = suspend({.reason = WaitReason::slot_order, .check = note});

    waiters.check(WaitReason::slot_order);
    CHECK(checked == std::vector{first.id, third.id});
    CHECK(waiters.count() == 2);
    CHECK(waiters.timeout_count() == 0);
    CHECK(cancellations.empty());
}
