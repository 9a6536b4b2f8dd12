// SPDX-License-Identifier: BSD-3-Clause
//
// Chunks of the journal, and their compression.
#include "replication/sites/journal.h"

#include <catch2/catch.hpp>

#include "tests/sim/sites/stored_chunk.h"

namespace keel::sites {

TEST_CASE("site journal: chunks hold whole records, spill, and are dropped once stable") {
    Journal journal;
    const std::string half(Journal::kChunkBytes / 2, 'x');
    const std::string large(Journal::kChunkBytes * 2, 'y');
    journal.append({.stamp = {5, 1}, .bytes = half});
    journal.append({.stamp = {3, 2}, .bytes = half});
    journal.append({.stamp = {4, 2}, .bytes = large});
    REQUIRE(journal.chunks().size() == 2);
    CHECK(journal.chunk_at(Journal::kChunkBytes - 1)->begin == 0);
    CHECK(journal.is_open(*journal.chunk_at(Journal::kChunkBytes)));
    CHECK(journal.chunk_at(journal.end()) == nullptr);

    const auto spilled = std::make_shared<sim::StoredChunk>(half + half);
    journal.set_spilled(0, spilled);
    CHECK(journal.memory_bytes() == large.size());
    CHECK(journal.bytes() == 3 * Journal::kChunkBytes);

    CHECK_FALSE(journal.can_trim(4));
    while (journal.can_trim(5)) journal.trim();
    journal.set_spilled(Journal::kChunkBytes, spilled);  // written while it was dropped
    CHECK(spilled.use_count() == 1);
    journal.append({.stamp = {6, 1}, .bytes = "z"});
    CHECK(journal.begin() == 3 * Journal::kChunkBytes);
    CHECK(journal.memory_bytes() == 1);
}

TEST_CASE("site compression: only an intact frame is decompressed") {
    const std::string bytes(GENERATE(0U, 1U, 1U << 20, (3U << 20) + 1), 'x');
    const std::string frame = compress(bytes);
    CHECK_FALSE(decompress(frame + "x"));
    CHECK(decompress(compress("ab") + compress("") + compress("c")).value_or("") == "abc");
    CHECK_FALSE(decompress(frame.substr(0, frame.size() - 1)));
    CHECK_FALSE(decompress(frame.substr(0, frame.size() - 1) + static_cast<char>(~frame.back())));
    const Result<std::string> result = decompress(frame);
    CHECK((result && *result == bytes));
}

}  // namespace keel::sites
