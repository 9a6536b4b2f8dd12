// SPDX-License-Identifier: BSD-3-Clause
//
// Entries that a prefetch has found, and their reuse by later lookups.
#include "datatypes/keyspace/keys_ahead.h"

#include <catch2/catch.hpp>

#include <functional>
#include <map>
#include <string>

#include "datatypes/keyspace/keyspace.h"

using namespace keel;

namespace {

struct PrefetchedKeys : KeyspaceListener {
    void on_expired(Database&, const Entry&) override {}
    void on_evicted(Database&, const Entry&) override {}

    static Entry* put(Database& db, Bytes key, Bytes text) {
        return db.put(Key{key}, db.write(Key{key}), ValueRef{.text = text}, kNoDeadline);
    }
    static Entry* prefetch(const Database& db, Bytes key) {
        KeysAhead<1> ahead{};
        ahead.add(0, db.table(), hash_key(key));
        Entry* found = nullptr;
        ahead.fetch(1, [&](std::size_t, Entry* entry) { found = entry; });
        return found;
    }

    LazyFree lazy_free{nullptr};
    Keyspace keyspace{2, lazy_free, *this, 1'000};
};

}  // namespace

TEST_CASE_METHOD(PrefetchedKeys, "keys ahead: a prefetch finds every key, also behind its home line") {
    Database& db = keyspace.db(0);
    CHECK(prefetch(db, "absent") == nullptr);
    constexpr int kKeys = 20'000;
    for (int i = 0; i < kKeys; ++i) put(db, std::to_string(i), "value");
    int exact = 0;
    int false_matches = 0;
    for (int i = 0; i < kKeys; ++i) {
        const std::string key = std::to_string(i);
        const Entry* const entry = prefetch(db, key);
        REQUIRE(entry != nullptr);
        exact += entry->key() == key ? 1 : 0;
        false_matches += prefetch(db, "absent" + key) != nullptr ? 1 : 0;
    }
    CHECK(exact > kKeys * 99 / 100);
    CHECK(false_matches < kKeys / 100);
}

TEST_CASE_METHOD(PrefetchedKeys, "keys ahead: an expected entry serves only its own key") {
    Database& db = keyspace.db(0);
    Entry* const a = put(db, "a", "1");
    const Entry* const b = put(db, "b", "2");
    db.expected.set(a, db.expected.version());
    CHECK(db.read(Key{"a"}) == a);
    CHECK(db.read(Key{"b"}) == b);
    CHECK(db.read(Key{"c"}) == nullptr);
}

TEST_CASE_METHOD(PrefetchedKeys, "keys ahead: an entry that has left its database is not reused") {
    const Key key{"key"};
    const std::string longer(200, 'x');
    const std::map<std::string, std::function<void(Database&, Entry*)>> changes = {
        {"erase", [&](Database& db, Entry* entry) { db.erase(key, entry); }},
        {"grow", [&](Database& db, Entry*) { put(db, key.text, longer); }},
        {"set a TTL", [&](Database& db, Entry* entry) { db.set_deadline(key, entry, 5'000); }},
        {"move", [&](Database& db, Entry* entry) { db.move_to(key, entry, keyspace.db(1), key); }},
        {"flush", [&](Database& db, Entry*) { db.clear(false); }},
        {"swap", [&](Database&, Entry*) { keyspace.swap(0, 1); }},
    };
    for (const auto& [name, change] : changes) {
        for (const bool expects_first : {false, true}) {
            CAPTURE(name, expects_first);
            keyspace.clear(false);
            Entry* const entry = put(keyspace.db(0), key.text, "value");
            const std::uint64_t version = keyspace.db(0).expected.version();
            if (expects_first) keyspace.db(0).expected.set(entry, version);
            change(keyspace.db(0), entry);
            Database& db = keyspace.db(0);
            if (!expects_first) db.expected.set(entry, version);
            const Entry* const present = db.table().find(key.text, key.hash);
            REQUIRE(present != entry);
            CHECK(db.peek(key) == present);
        }
    }
}
