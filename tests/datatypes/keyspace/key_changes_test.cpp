// SPDX-License-Identifier: BSD-3-Clause
//
// What observers receive. tests/e2e/test_key_observer.py checks that nothing is missed on a running server.
#include "datatypes/keyspace/key_changes.h"

#include <fmt/core.h>

#include <catch2/catch.hpp>

#include "tests/support/command_runner.h"

namespace keel {
namespace {

class ReportList final : private KeyObserver {
  public:
    explicit ReportList(test::CommandRunner& keel, KeyFilter filter = {}) : keyspace_(keel.keyspace) {
        keyspace_.add_observer(*this, std::move(filter));
    }
    ~ReportList() { keyspace_.remove_observer(*this); }
    ReportList(const ReportList&) = delete;
    ReportList& operator=(const ReportList&) = delete;

    test::Strings take() {
        keyspace_.changes.report(ChangeCause::command);
        return std::exchange(reports_, {});
    }

  private:
    void before_change(const Database& /*db*/, const Entry& entry) override {
        reports_.push_back(fmt::format("before {}", entry.key()));
    }
    void after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) override {
        const Bytes removal = cause == ChangeCause::expiry ? "expired" : "removed";
        reports_.push_back(fmt::format("{} {} in {}", now != nullptr ? "changed" : removal, key.text, db.index()));
    }
    void on_reset(const Database& db) override { reports_.push_back(fmt::format("reset {}", db.index())); }

    Keyspace& keyspace_;
    test::Strings reports_;
};

TEST_CASE("key observers: a key is reported once, however often it changes") {
    test::CommandRunner keel;
    const int count = GENERATE(3, 2000);
    for (int i = 0; i < count; ++i) keel(fmt::format("SET k{} v", i));
    ReportList reports{keel};
    for (const Bytes command : {"APPEND k{} more", "DEL k{}", "RPUSH k{} element"}) {
        for (int i = 0; i < count; ++i) keel(fmt::format(fmt::runtime(command), i));
    }
    test::Strings expected;
    for (const Bytes report : {"before k{}", "changed k{} in 0"}) {
        for (int i = 0; i < count; ++i) expected.push_back(fmt::format(fmt::runtime(report), i));
    }
    CHECK(reports.take() == expected);
    CHECK(reports.take().empty());
    CHECK(keel.keyspace.changes.memory_bytes() == 0);
}

TEST_CASE("key observers: a filter selects by prefix and type, and another type is a removal") {
    test::CommandRunner keel;
    ReportList reports{keel, {.prefix = "user:", .type = Type::hash}};
    for (const Bytes command : {"HSET user:1 f v", "SET user:2 v", "HSET other f v"}) keel(command);
    CHECK(reports.take() == test::Strings{"changed user:1 in 0"});
    keel("SET user:1 v");
    CHECK(reports.take() == test::Strings{"before user:1", "removed user:1 in 0"});
}

TEST_CASE("key observers: an observer follows its database through SWAPDB") {
    test::CommandRunner keel;
    ReportList reports{keel, {.db = &keel.keyspace.db(1)}};
    keel("SET elsewhere v");
    keel("SWAPDB 0 1");
    keel("SET k v");
    CHECK(reports.take() == test::Strings{"changed k in 0"});
    keel("DEL k");
    keel("SET other v");
    keel("FLUSHALL");
    CHECK(reports.take() == test::Strings{"before k", "reset 0"});
}

TEST_CASE("key observers: expiry is the cause, unless a write replaces the key") {
    test::CommandRunner keel;
    keel("SET a v PX 10");
    keel("SET b v PX 20");
    ReportList reports{keel};
    keel.advance_ms(100);
    keel("SET b v");
    keel("DEL b");
    CHECK(reports.take() == test::Strings{"before a", "before b", "expired a in 0", "removed b in 0"});
}

}  // namespace
}  // namespace keel
