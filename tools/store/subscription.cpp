// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/subscription.h"

#include <fmt/core.h>

#include "tools/store/postgres_pipeline.h"

namespace keel::connector {

namespace {

constexpr std::int64_t kSelfTestIntervalMs = 5'000;
constexpr std::int64_t kSelfTestTimeoutMs = 5'000;
constexpr std::size_t kMaxPayloads = 1000;  // keeps one STORE INVALIDATE short

// The names of channels contain no quotes.
Status listen_on(PostgresConnection& db, Bytes channel) {
    KEEL_TRY(db.execute(fmt::format("LISTEN \"{}\"", channel)));
    return {};
}

Result<std::string> session_pid(PostgresConnection& db) {
    KEEL_TRY(const PostgresResult result, db.execute("SELECT pg_backend_pid()"));
    if (PQntuples(result.get()) != 1) return db.last_error();
    return std::string{PQgetvalue(result.get(), 0, 0)};
}

// A transaction pooler either reuses the latest session or takes another one, and both show here. The self-test would
// fail too, but only after LISTEN had changed a session that the pooler gives to other clients.
Status check_own_sessions(PostgresConnection& listener, PostgresConnection& tester) {
    if (!listener.is_pooled()) return {};
    KEEL_TRY(const std::string own, session_pid(listener));
    for (int round = 0; round < 8; ++round) {
        KEEL_TRY(const std::string again, session_pid(listener));
        KEEL_TRY(const std::string other, session_pid(tester));
        if (again != own || other == own)
            return Error{
                "LISTEN does not work through a transaction pooler; give a direct connection with listen NAME CHANNEL "
                "URL"};
    }
    return {};
}

}  // namespace

Subscription::Subscription(PostgresConnection listener, PostgresConnection tester)
    : listener_(std::move(listener)),
      tester_(std::move(tester)),
      test_channel_(fmt::format("keel-store test {}", PQbackendPID(listener_.get()))) {}

Result<Subscription> Subscription::open(const StoreConfig& store, StoreDescription description) {
    description.timeout_ms = kSelfTestTimeoutMs;
    KEEL_TRY(auto listener, PostgresConnection::open(store, description, PostgresConnection::Use::listen));
    KEEL_TRY(auto tester, PostgresConnection::open(store, description, PostgresConnection::Use::listen));
    KEEL_TRY(check_own_sessions(listener, tester));
    KEEL_TRY(listen_on(listener, store.channel));
    Subscription subscription{std::move(listener), std::move(tester)};
    KEEL_TRY(listen_on(subscription.listener_, subscription.test_channel_));
    do {
        KEEL_TRY(subscription.receive());
    } while (subscription.is_testing_);
    return subscription;
}

Result<std::vector<std::string>> Subscription::receive() {
    KEEL_TRY(advance_self_test());
    if (auto buffered = take_payloads(); !buffered.empty()) return buffered;
    KEEL_TRY(listener_.exchange(Deadline{1000}));
    return take_payloads();
}

Status Subscription::advance_self_test() {
    if (!test_deadline_.has_passed()) return {};
    if (is_testing_) return Error{"a test notification did not arrive; listen needs a direct connection to PostgreSQL"};
    PostgresPipeline pipeline{tester_};  // which also checks that the server is still the right one
    pipeline.add_sql("SELECT pg_notify($1, '')", {test_channel_});
    KEEL_TRY(pipeline.fetch());
    is_testing_ = true;
    test_deadline_ = Deadline{kSelfTestTimeoutMs};
    return {};
}

std::vector<std::string> Subscription::take_payloads() {
    std::vector<std::string> payloads;
    while (payloads.size() < kMaxPayloads) {
        const std::unique_ptr<PGnotify, void (*)(void*)> notification{PQnotifies(listener_.get()), PQfreemem};
        if (!notification) break;
        if (notification->relname == test_channel_) {
            is_testing_ = false;
            test_deadline_ = Deadline{kSelfTestIntervalMs};
        } else {
            payloads.emplace_back(notification->extra);
        }
    }
    return payloads;
}

}  // namespace keel::connector
