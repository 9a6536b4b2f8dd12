// SPDX-License-Identifier: BSD-3-Clause
//
// What a cluster asks of a database: how many keys a slot has, and which.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "datatypes/keyspace/keyspace.h"
#include "tests/support/keys_with_slots.h"

using namespace keel;
using keel::test::KeysWithSlots;

namespace {

struct SilentListener final : KeyspaceListener {
    void on_expired(Database&, const Entry&) override {}
    void on_evicted(Database&, const Entry&) override {}
};

// A database in cluster mode.
struct SlottedDatabase {
    void fill(const std::string& prefix, int count) {
        const ValueRef value{.form = static_cast<std::uint8_t>(StringForm::int8), .integer = 1};
        for (int i = 0; i < count; ++i) db.put(Key{prefix + std::to_string(i)}, nullptr, value, kNoDeadline);
    }

    KeysWithSlots mode;
    ManualClock clock;
    LazyFree lazy_free{nullptr};
    SilentListener listener;
    Keyspace keyspace{1, lazy_free, listener, clock.wall_ms()};
    Database& db = keyspace.db(0);
};

}  // namespace

TEST_CASE("database: a slot is counted and emptied without the others") {
    SlottedDatabase world;
    world.fill("other:", 5000);
    const std::size_t before = world.db.slot_size(slot_of("user:7"));
    world.fill("{user:7}:", 300);
    REQUIRE(world.db.slot_size(slot_of("user:7")) == before + 300);

    std::uint64_t cursor = 0;
    do {
        std::vector<const Entry*> shown;
        cursor = world.db.scan_slot(KeyScope::stored, slot_of("user:7"), cursor,
                                    [&shown](const Entry& entry) { shown.push_back(&entry); });
        for (const Entry* entry : shown) world.db.erase(entry);
    } while (cursor != 0);
    CHECK(world.db.slot_size(slot_of("user:7")) == 0);
    CHECK(world.db.size() == 5000 - before);
}
