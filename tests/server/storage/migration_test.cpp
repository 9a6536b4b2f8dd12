// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/migration.h"

#include <catch2/catch.hpp>

#include <map>

using namespace keel;

namespace {

// A keyspace of names and payloads.
class Source final : public MigrationSource {
  public:
    explicit Source(std::vector<std::string> names) : names_(std::move(names)) {
        for (std::size_t i = 0; i < names_.size(); ++i) keys[i] = "payload";
    }
    Result<std::optional<Dumped>> dump(std::size_t key) override {
        const auto found = keys.find(key);
        if (found == keys.end()) return std::optional<Dumped>{};
        return std::optional{Dumped{found->second, 0}};
    }
    void remove(std::size_t key) override { keys.erase(key); }

    std::map<std::size_t, std::string> keys;

  private:
    std::vector<std::string> names_;
};

MigrateRequest request(std::vector<std::string> keys) {
    MigrateRequest out;
    out.keys = std::move(keys);
    return out;
}

ReplyValue reply(ReplyValue::Kind kind, std::string text) {
    ReplyValue value;
    value.kind = kind;
    value.text = std::move(text);
    return value;
}
const ReplyValue kOk = reply(ReplyValue::Kind::simple, "OK");
ReplyValue number(std::int64_t count) {
    ReplyValue value = reply(ReplyValue::Kind::integer, "");
    value.integer = count;
    return value;
}
ReplyValue refusal(std::string text) { return reply(ReplyValue::Kind::error, std::move(text)); }

std::string pumped(Migration& migration, Source& source, std::size_t unsent = 0) {
    std::string out;
    migration.pump(source, unsent, out);
    return out;
}

}  // namespace

TEST_CASE("migration: a key goes when its OK is read, and none before AUTH and SELECT were answered") {
    Source source{{"a", "b"}};
    MigrateRequest asked = request({"a", "b"});
    asked.login = true;
    asked.password = "pw";
    asked.db = 3;
    Migration migration{asked};
    CHECK(migration.greeting() == "*2\r\n$4\r\nAUTH\r\n$2\r\npw\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\n");
    CHECK(migration.on_reply(source, kOk));
    CHECK(pumped(migration, source).empty());
    CHECK(migration.on_reply(source, kOk));
    CHECK(pumped(migration, source).starts_with("*4\r\n$7\r\nRESTORE\r\n$1\r\na\r\n$1\r\n0\r\n$7\r\npayload\r\n"));
    CHECK(migration.on_reply(source, kOk));
    CHECK(source.keys.size() == 1);
    CHECK_FALSE(migration.done());
    CHECK(migration.on_reply(source, refusal("BUSYKEY x")));
    CHECK(migration.done());
    CHECK(migration.error() == "ERR Target instance replied with error: BUSYKEY x");
    CHECK(source.keys.contains(1));
    CHECK_FALSE(migration.on_reply(source, kOk));  // nobody asked
}

TEST_CASE("migration: a refused greeting ends it") {
    Source source{{"a"}};
    Migration migration{request({"a"})};
    static_cast<void>(migration.greeting());
    CHECK(migration.on_reply(source, refusal("NOAUTH")));
    CHECK(migration.done());
    CHECK(pumped(migration, source).empty());
    CHECK(source.keys.size() == 1);
}

TEST_CASE("migration: only so much is under way") {
    std::vector<std::string> names;
    for (int i = 0; i < 100; ++i) names.push_back("key:" + std::to_string(i));
    Source source{names};
    for (auto& [key, payload] : source.keys) payload.assign(10'000, 'x');
    Migration migration{request(names)};
    static_cast<void>(migration.greeting());
    CHECK(migration.on_reply(source, kOk));
    const std::string first = pumped(migration, source);
    CHECK(first.size() >= Migration::kRoomBytes);
    CHECK(first.size() < Migration::kRoomBytes + 11'000);
    CHECK(pumped(migration, source, first.size()).empty());
    CHECK_FALSE(pumped(migration, source, first.size() / 2).empty());
}

TEST_CASE("migration: with voters on both sides, keys are removed only after a majority of the target has them") {
    Source source{{"a", "b"}};
    MigrateRequest asked = request({"a", "b"});
    asked.has_voters = true;
    Migration migration{asked};
    CHECK(migration.greeting().starts_with("*2\r\n$4\r\nINFO\r\n"));
    CHECK(migration.on_reply(source, reply(ReplyValue::Kind::bulk, "role:master\r\nconsistency_voters:5\r\n")));
    CHECK(migration.on_reply(source, kOk));
    CHECK(pumped(migration, source).ends_with("$4\r\nWAIT\r\n$1\r\n2\r\n$1\r\n0\r\n"));
    CHECK(pumped(migration, source).empty());
    CHECK(migration.on_reply(source, kOk));
    CHECK(migration.on_reply(source, refusal("BUSYKEY x")));
    CHECK(source.keys.size() == 2);
    CHECK_FALSE(migration.done());
    const ReplyValue answer = GENERATE(number(2), number(1), refusal("UNBLOCKED"));
    CHECK(migration.on_reply(source, answer));
    CHECK(migration.done());
    CHECK(source.keys.contains(0) == (answer.integer != 2));
    CHECK(source.keys.contains(1));
}

TEST_CASE("migration: a target that has no voters, or refuses INFO, is not asked to WAIT") {
    Source source{{"a"}};
    MigrateRequest asked = request({"a"});
    asked.has_voters = true;
    Migration migration{asked};
    static_cast<void>(migration.greeting());
    const ReplyValue info = GENERATE(reply(ReplyValue::Kind::bulk, "role:master\r\n"), refusal("NOPERM"));
    CHECK(migration.on_reply(source, info));
    CHECK(migration.on_reply(source, kOk));
    CHECK(pumped(migration, source).find("WAIT") == std::string::npos);
    CHECK(migration.on_reply(source, kOk));
    CHECK(migration.done());
    CHECK(source.keys.empty());
    CHECK_FALSE(migration.error());
}

TEST_CASE("migration: a lost connection, on which nothing was heard, begins anew") {
    Source source{{"a"}};
    Migration migration{request({"a"})};
    const std::string greeting = migration.greeting();
    migration.restart();
    CHECK(migration.greeting() == greeting);
    CHECK(migration.on_reply(source, kOk));
    CHECK(pumped(migration, source).find("REPLACE") == std::string::npos);
    CHECK(migration.on_reply(source, kOk));
    CHECK(migration.done());
}
