// SPDX-License-Identifier: BSD-3-Clause
//
// Values of every type and encoding lose most of what they hold; a pass of the compactor follows. What is left must be
// the same, and must go on working. In sanitizer builds everything moves, so that a pointer to an old place is found.
#include "datatypes/keyspace/compactor.h"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

#include "datatypes/encodings/line_heap.h"
#include "datatypes/encodings/small_heap.h"
#include "datatypes/keyspace/namespaces.h"
#include "protocol/base/background.h"
#include "tests/support/command_runner.h"

using namespace keel;
using keel::test::CommandRunner;
using keel::test::Strings;

namespace {

constexpr int kItems = 6000;  // keys, and members of each large value
constexpr int kLeft = 5;      // one of so many stays

std::string name(std::string_view prefix, int i) { return std::string{prefix} + ":" + std::to_string(i); }

// Short ones lie in the entry or the small heap, others in blocks of malloc.
std::string value(int i) {
    constexpr std::size_t kLengths[] = {3, 40, 200, 300, 1500, 5000};
    return std::string(kLengths[i % std::size(kLengths)], static_cast<char>('a' + i % 26));
}

void fill(CommandRunner& keel) {
    for (int i = 0; i < kItems; ++i) {
        keel.run({"SET", name("string", i), value(i), "PX", std::to_string(1'000'000 + i)});
        keel.run({"HSET", "hash", name("f", i), value(i)});
        if (i % 2 == 0) keel.run({"HPEXPIRE", "hash", "2000000", "FIELDS", "1", name("f", i)});
        keel.run({"SADD", "set", name("m", i)});
        keel.run({"ZADD", "zset", std::to_string(i % 100), name("m", i)});
        keel.run({"RPUSH", "list", value(i)});
        keel.run({"XADD", "stream", std::to_string(1 + i / 3) + "-" + std::to_string(i % 3), "f", value(i % 4)});
        keel.run({"HSET", name("small-hash", i), "a", "1", "b", "22"});
        keel.run({"SADD", name("small-set", i), "a", "b"});
        keel.run({"SADD", name("integers", i), "1", "2", "3"});
        keel.run({"ZADD", name("small-zset", i), "1", "a", "2", "b"});
        keel.run({"RPUSH", name("small-list", i), "a", "b"});
    }
}

constexpr std::string_view kManyKeys[] = {"string", "small-hash", "small-set", "integers", "small-zset", "small-list"};

void thin_out(CommandRunner& keel) {
    for (int i = 0; i < kItems; ++i) {
        if (i % kLeft == 0) continue;
        for (const auto prefix : kManyKeys) keel.run({"DEL", name(prefix, i)});
        keel.run({"HDEL", "hash", name("f", i)});
        keel.run({"SREM", "set", name("m", i)});
        keel.run({"ZREM", "zset", name("m", i)});
        keel.run({"XDEL", "stream", std::to_string(1 + i / 3) + "-" + std::to_string(i % 3)});
    }
    keel("LTRIM list 0 1000");
}

std::string content(CommandRunner& keel) {
    std::string out = keel("HGETALL hash") + keel("HPEXPIRETIME hash FIELDS 2 f:0 f:10") + keel("SMEMBERS set") +
                      keel("ZRANGE zset 0 -1 WITHSCORES") + keel("LRANGE list 0 -1") + keel("XRANGE stream - +");
    for (int i = 0; i < kItems; i += kLeft) {
        out += keel.run({"GET", name("string", i)}) + keel.run({"PTTL", name("string", i)}) +
               keel.run({"HGETALL", name("small-hash", i)}) + keel.run({"SMEMBERS", name("small-set", i)}) +
               keel.run({"SMEMBERS", name("integers", i)}) +
               keel.run({"ZRANGE", name("small-zset", i), "0", "-1", "WITHSCORES"}) +
               keel.run({"LRANGE", name("small-list", i), "0", "-1"});
    }
    return out;
}

// Memory of the small heap that the process holds.
std::size_t held() { return small_heap().bytes_reserved() - small_heap().bytes_returned(); }

}  // namespace

TEST_CASE("compactor: values of every type are the same after a pass, and go on working") {
    CommandRunner keel;
    fill(keel);
    thin_out(keel);
    REQUIRE(keel.encoding("hash") == "hashtable");
    REQUIRE(keel.encoding("list") == "quicklist");
    const std::string before = content(keel);
    [[maybe_unused]] const std::size_t held_before = held();

    Compactor compactor{keel.keyspace, keel.clock};
    CHECK_FALSE(compactor.step(1000));
    compactor.start();
    CHECK_FALSE(compactor.step(1000));  // the clock stands still, so that one step is the whole pass
    CHECK(compactor.passes() == 1);
    CHECK(content(keel) == before);
#if !defined(KEEL_SANITIZED)
    CHECK(held() < held_before * 2 / 3);
#endif

    // Deadlines and scores are found where they lie now.
    keel.advance_ms(999'000);
    CHECK(keel.expired().empty());
    keel.advance_ms(1'000'000);
    CHECK(keel.expired().size() == kItems / kLeft);
    CHECK(keel("HLEN hash") == ":" + std::to_string(kItems / kLeft) + "\r\n");
    keel.advance_ms(1'000'000);
    CHECK(keel("HLEN hash") == ":" + std::to_string(kItems / kLeft / 2) + "\r\n");
    for (int i = 0; i < kItems; i += kLeft) {
        CHECK(keel.run({"ZADD", "zset", "XX", "CH", "1000", name("m", i)}) == ":1\r\n");
        CHECK(keel.run({"SREM", "set", name("m", i)}) == ":1\r\n");
    }
    CHECK(keel("ZCOUNT zset 1000 1000") == ":" + std::to_string(kItems / kLeft) + "\r\n");
    CHECK(keel("EXISTS set") == ":0\r\n");
}

TEST_CASE("compactor: nothing moves while the background thread frees") {
    CommandRunner keel;
    fill(keel);
    Compactor compactor{keel.keyspace, keel.clock};
    compactor.start();
    small_heap().share(true);
    CHECK_FALSE(compactor.step(1000));
    CHECK(compactor.running());
    small_heap().share(false);
    CHECK_FALSE(compactor.step(1000));
    CHECK_FALSE(compactor.running());
}

TEST_CASE("compactor: a pass at once moves keys although they are still being counted") {
    CommandRunner keel;
    fill(keel);
    thin_out(keel);
    const std::string before = content(keel);
    [[maybe_unused]] const std::size_t held_before = held();
    keel.memory.max_bytes = std::uint64_t{1} << 30;
    keel.keyspace.configure_namespaces(keel.settings);
    REQUIRE(keel.keyspace.accounts()->is_scanning());

    Background background{[] {}};
    compact_at_once(keel.keyspace, keel.clock, background);
    CHECK(content(keel) == before);
#if !defined(KEEL_SANITIZED)
    CHECK(held() < held_before * 2 / 3);
#endif
}
