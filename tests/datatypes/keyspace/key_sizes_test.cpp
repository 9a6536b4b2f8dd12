// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/key_sizes.h"

#include <catch2/catch.hpp>

#include <string>

#include "tests/support/command_runner.h"

using namespace keel;
using keel::test::CommandRunner;

namespace {

// Each look at it takes a microsecond, so that a slice ends.
class BusyClock final : public Clock {
  public:
    [[nodiscard]] std::int64_t wall_us() const override { return ++us_; }
    [[nodiscard]] std::int64_t steady_us() const override { return ++us_; }
    void advance_us(std::int64_t us) { us_ += us; }

  private:
    mutable std::int64_t us_ = 1'000'000;
};

std::uint64_t keys_of(const KeySizes& sizes, int db, Type type, std::uint64_t size) {
    const auto found = sizes.counts().find(db);
    if (found == sizes.counts().end()) return 0;
    return found->second[static_cast<std::size_t>(type)][KeySizes::class_of(size)];
}

void fill(CommandRunner& keel, int from, int until) {
    for (int i = from; i < until; ++i) keel.run({"SET", "k" + std::to_string(i), std::string(20, 'x')});
}

// One slice after the other, as the loop gives them.
void finish(KeySizes& sizes, BusyClock& clock) {
    while (sizes.wanted()) {
        clock.advance_us(sizes.wait_us());
        sizes.work();
    }
}

}  // namespace

TEST_CASE("key sizes: a class begins at each power of two") {
    CHECK(KeySizes::class_of(0) == 0);
    for (const std::uint64_t size : {1, 2, 4, 512, 1 << 20}) {
        CHECK(KeySizes::smallest_of(KeySizes::class_of(size)) == size);
        CHECK(KeySizes::class_of(size * 2 - 1) == KeySizes::class_of(size));
    }
    CHECK(KeySizes::class_of(~std::uint64_t{0}) == KeySizes::kClasses - 1);
}

TEST_CASE("key sizes: values of each type count by length or members, in whatever encoding") {
    CommandRunner keel;
    keel("SET empty ''");
    keel("SET integer -12345");
    keel("SET short abc");
    keel.run({"SET", "inline", std::string(1000, 'x')});
    keel.run({"SET", "block", std::string(5000, 'x')});
    keel("RPUSH list a b c");
    keel("SADD integers 1 2");
    keel("SADD packed a b");
    keel("ZADD zset 1 a");
    keel("HSET hash a 1 b 2 c 3 d 4");
    keel("XADD stream 1-1 f v");
    for (int i = 0; i < 600; ++i) {
        const std::string member = std::to_string(i) + "m";
        keel.run({"RPUSH", "long", member});
        keel.run({"SADD", "table", member});
        keel.run({"ZADD", "ranked", "1", member});
        keel.run({"HSET", "fields", member, "v"});
    }

    KeySizes sizes{keel.keyspace, keel.clock};
    CHECK(sizes.age_us() == -1);
    sizes.ask(KeySizes::Wish::now);
    CHECK_FALSE(sizes.wanted());
    CHECK(sizes.age_us() == 0);
    CHECK(keys_of(sizes, 0, Type::string, 0) == 1);
    CHECK(keys_of(sizes, 0, Type::string, 6) == 1);
    CHECK(keys_of(sizes, 0, Type::string, 3) == 1);
    CHECK(keys_of(sizes, 0, Type::string, 1000) == 1);
    CHECK(keys_of(sizes, 0, Type::string, 5000) == 1);
    CHECK(keys_of(sizes, 0, Type::list, 3) == 1);
    CHECK(keys_of(sizes, 0, Type::set, 2) == 2);
    CHECK(keys_of(sizes, 0, Type::zset, 1) == 1);
    CHECK(keys_of(sizes, 0, Type::hash, 4) == 1);
    for (const Type type : {Type::list, Type::set, Type::zset, Type::hash}) CHECK(keys_of(sizes, 0, type, 600) == 1);
    CHECK(keys_of(sizes, 0, Type::stream, 1) == 0);
}

TEST_CASE("key sizes: databases without a key are left out, and emptied ones go") {
    CommandRunner keel;
    keel("SET k v");
    keel("MOVE k 3");
    KeySizes sizes{keel.keyspace, keel.clock};
    sizes.ask(KeySizes::Wish::now);
    CHECK(sizes.counts().size() == 1);
    CHECK(keys_of(sizes, 3, Type::string, 1) == 1);
    keel("FLUSHALL");
    sizes.ask(KeySizes::Wish::now);
    CHECK(sizes.counts().empty());
}

TEST_CASE("key sizes: a large data set is counted slice by slice, and exactly") {
    constexpr int kMany = 50'000;
    CommandRunner keel;
    BusyClock clock;
    fill(keel, 0, kMany);
    KeySizes sizes{keel.keyspace, clock};
    CHECK_FALSE(sizes.wanted());
    sizes.ask(KeySizes::Wish::now);
    CHECK(sizes.wanted());
    CHECK(sizes.counts().empty());
    CHECK(sizes.wait_us() > 500);  // others have their turn
    finish(sizes, clock);
    CHECK(keys_of(sizes, 0, Type::string, 20) == kMany);

    // By the way: the old figures, and the new ones later.
    fill(keel, kMany, kMany + 1000);
    sizes.ask(KeySizes::Wish::by_the_way);
    CHECK(sizes.wait_us() > 50'000);
    // By name: soon.
    sizes.ask(KeySizes::Wish::now);
    CHECK(sizes.wait_us() < 2000);
    CHECK(keys_of(sizes, 0, Type::string, 20) == kMany);
    finish(sizes, clock);
    CHECK(keys_of(sizes, 0, Type::string, 20) == kMany + 1000);
}

TEST_CASE("key sizes: a question during a pass gets another pass, which begins later") {
    CommandRunner keel;
    BusyClock clock;
    fill(keel, 0, 30'000);
    KeySizes sizes{keel.keyspace, clock};
    sizes.ask(KeySizes::Wish::now);
    keel("FLUSHALL");
    keel("SET k v");
    sizes.ask(KeySizes::Wish::now);
    finish(sizes, clock);
    CHECK(keys_of(sizes, 0, Type::string, 1) == 1);
    CHECK(keys_of(sizes, 0, Type::string, 20) == 0);
}

TEST_CASE("key sizes: the largest keys are those of the last complete pass") {
    CommandRunner keel;
    BusyClock clock;
    fill(keel, 0, 30'000);
    for (std::size_t i = 1; i <= 40; ++i) keel.run({"SET", "big" + std::to_string(i), std::string(i * 2000, 'x')});
    keel.run({"XADD", "stream", "1-1", "f", std::string(500'000, 'x')});
    keel("MOVE stream 2");
    KeySizes sizes{keel.keyspace, clock};
    sizes.ask(KeySizes::Wish::now);
    CHECK(sizes.big_keys().empty());
    finish(sizes, clock);

    const std::vector<BigKey>& keys = sizes.big_keys();
    REQUIRE(keys.size() == BigKeys::kMaxKeys);
    CHECK(std::ranges::is_sorted(keys, std::greater{}, &BigKey::bytes));
    CHECK(std::tie(keys[0].db, keys[0].name, keys[0].type, keys[0].size) == std::tuple{2, "stream", Type::stream, 1U});
    CHECK(keys[0].bytes >= 500'000);
    CHECK(keys.back().size >= 16'000);

    keel("FLUSHALL");
    sizes.ask(KeySizes::Wish::now);
    finish(sizes, clock);
    CHECK(sizes.big_keys().empty());
}

TEST_CASE("key sizes: a big key is listed once, with a bounded name, unless it is expired or hidden") {
    CommandRunner keel;
    const std::string name(BigKeys::kMaxNameBytes, 'n');
    keel.run({"MSET", name, "v", name + "1", "v", name + "2", "v", "hidden", "v"});
    keel("SET expired v PX 10");
    keel.keyspace.set_now(keel.keyspace.now() + 10);
    keel.keyspace.hide_slots(SlotFilter{}.set(slot_of("hidden")));

    BigKeys big;
    const Database& db = keel.keyspace.db(0);
    for (int pass = 0; pass < 2; ++pass) db.table().each([&](const Entry* entry) { big.offer(db, *entry, 1); });
    CHECK(big.keys().size() == 3);
    CHECK(std::ranges::count(big.keys(), name, &BigKey::name) == 3);
    CHECK(std::ranges::count(big.keys(), true, &BigKey::is_truncated) == 2);
}
