// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/subscription.h"

#include <fmt/core.h>

namespace keel::connector {

namespace {

constexpr std::int64_t kSelfTestIntervalMs = 5'000;
constexpr std::int64_t kSelfTestTimeoutMs = 5'000;
constexpr std::size_t kMaxPayloads = 1000;  // keeps one STORE INVALIDATE short

// The names of channels contain no quotes.
Status run_on_channel(PostgresConnection& db, Bytes command, Bytes channel) {
    KEEL_TRY(db.complete(PQsendQuery(db.get(), fmt::format("{} \"{}\"", command, channel).c_str())));
    return {};
}

}  // namespace

Subscription::Subscription(PostgresConnection listener, PostgresConnection tester)
    : listener_(std::move(listener)),
      tester_(std::move(tester)),
      test_channel_(fmt::format("keel-store test {}", PQbackendPID(listener_.get()))) {}

Result<Subscription> Subscription::open(const std::string& url, const std::string& channel) {
    KEEL_TRY(auto listener, PostgresConnection::open(url, kSelfTestTimeoutMs));
    KEEL_TRY(run_on_channel(listener, "LISTEN", channel));
    KEEL_TRY(auto tester, PostgresConnection::open(url, kSelfTestTimeoutMs));
    Subscription subscription{std::move(listener), std::move(tester)};
    KEEL_TRY(run_on_channel(subscription.listener_, "LISTEN", subscription.test_channel_));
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
    KEEL_TRY(run_on_channel(tester_, "NOTIFY", test_channel_));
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
