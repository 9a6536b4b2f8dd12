// SPDX-License-Identifier: BSD-3-Clause
#include <catch2/catch.hpp>

#include <string>
#include <vector>

#include "datatypes/keyspace/evict.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/string/string_value.h"
#include "tests/support/keys_with_slots.h"

using namespace keel;

namespace {

struct HiddenSlot : KeyspaceListener {
    HiddenSlot() {
        for (int i = 0; i < 100; ++i) put("{hidden}" + std::to_string(i), "v", now + 1);
        put("visible", "v", now + 2);
        keyspace.hide_slots(SlotFilter{}.set(slot_of("hidden")));
    }
    void put(const std::string& name, const std::string& text, UnixMs deadline) {
        keyspace.due_keys = DueKeys::show;
        keyspace.db(0).put(Key{name}, keyspace.db(0).write(Key{name}), string::value_of(text), deadline);
        keyspace.due_keys = DueKeys::remove;
    }
    void on_expired(Database&, const Entry& entry) override { removed.emplace_back(entry.key()); }
    void on_evicted(Database&, const Entry& entry) override { removed.emplace_back(entry.key()); }

    test::KeysWithSlots mode;
    ManualClock clock;
    const UnixMs now = clock.wall_ms();
    LazyFree lazy_free{nullptr};
    Keyspace keyspace{1, lazy_free, *this, now};
    std::vector<std::string> removed;
};

}  // namespace

TEST_CASE("hidden slots: their keys expire only once they are revealed, with the TTL that they have then") {
    HiddenSlot world;
    Keyspace& keyspace = world.keyspace;
    CHECK(keyspace.visible_size(keyspace.db(0)) == 1);
    keyspace.remove_due(world.now + 10, world.clock, 1000);
    CHECK(world.removed == std::vector<std::string>{"visible"});
    CHECK(keyspace.counters.expired_actively == 1);
    CHECK_FALSE(keyspace.earliest_deadline());
    CHECK(keyspace.db(0).deadline_count() == 100);

    world.put("{hidden}0", "v", kNoDeadline);
    world.put("{hidden}1", std::string(200, 'v'), world.now + 1);  // moves the entry
    world.put("{hidden}2", "v", world.now + 100);
    keyspace.hide_slots({});
    keyspace.remove_due(world.now + 10, world.clock, 1000);
    CHECK(world.removed.size() == 99);
    CHECK(keyspace.visible_size(keyspace.db(0)) == 2);
}

TEST_CASE("hidden slots: no policy evicts their keys") {
    HiddenSlot world;
    Memory settings;
    settings.max_bytes = 1;
    settings.policy =
        GENERATE(EvictionPolicy::allkeys_lru, EvictionPolicy::volatile_random, EvictionPolicy::volatile_ttl);
    Random random{1};
    Evictor evictor{world.keyspace, world, settings, world.clock, random, [] { return std::uint64_t{2}; }};
    CHECK(evictor.make_room(1000) == Room::none);
    CHECK(world.removed == std::vector<std::string>{"visible"});
}
