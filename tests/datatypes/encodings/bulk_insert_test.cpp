// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/encodings/bulk_insert.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

namespace {

struct BulkTraits {
    using Item = std::string;
    static keel::Bytes key(const std::string* item) noexcept { return *item; }
};

}  // namespace

TEST_CASE("bulk insert: the table finds, scans and erases every item") {
    for (const std::size_t count : {0U, 1U, 64U, 65U, 129U, 1000U, 20'000U, 270'000U}) {
        INFO(count << " items");
        std::vector<std::string> items;
        items.reserve(count);
        for (std::size_t i = 0; i < count; ++i) items.push_back(std::to_string(i));
        keel::Table<BulkTraits> table;
        keel::BulkInsert<BulkTraits> bulk{table};
        for (std::size_t i = 0; i < count; ++i) {
            if (i < count % 7)  // the table need not be empty
                table.insert(&items[i], keel::hash_bytes(items[i]));
            else
                bulk.add(&items[i], keel::hash_bytes(items[i]));
        }
        bulk.flush();
        CHECK(table.size() == count);
        CHECK_FALSE(table.needs_step());
        if (count >= 1000) CHECK(table.fill() > 0.75);
        std::size_t scanned = 0;
        std::uint64_t cursor = 0;
        do {
            cursor = table.scan(cursor, [&scanned](const std::string*) { ++scanned; });
        } while (cursor != 0);
        CHECK(scanned == count);
        std::size_t erased = 0;
        for (std::string& item : items) erased += table.erase(item, keel::hash_bytes(item)) == &item ? 1 : 0;
        CHECK(erased == count);
        CHECK(table.memory_bytes() == 0);
    }
}

TEST_CASE("bulk insert: a key that repeats more often than a segment can hold is inserted once") {
    std::vector<std::string> items(10'000, "same");
    items.emplace_back("other");
    keel::Table<BulkTraits> table;
    std::size_t discarded = 0;
    keel::BulkInsert<BulkTraits> bulk{table, [&discarded](std::string*) { ++discarded; }};
    for (std::string& item : items) bulk.add(&item, keel::hash_bytes(item));
    bulk.flush();
    CHECK(table.size() == 2);
    CHECK(discarded == 9'999);
}
