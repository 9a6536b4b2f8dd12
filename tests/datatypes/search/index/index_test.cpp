// SPDX-License-Identifier: BSD-3-Clause
#include "tests/datatypes/search/search_runner.h"

namespace keel::test {

TEST_CASE("search index: expired keys and fields do not match before they are removed") {
    SearchRunner keel;
    keel("FT.CREATE i SCHEMA n NUMERIC");
    for (const Bytes line : {"HSET key n 1", "PEXPIRE key 10", "HSET field n 1 other 1", "HPEXPIRE field 10 FIELDS 1 n",
                             "HSET invalid n x other 1", "HPEXPIRE invalid 10 FIELDS 1 n", "HSET all other 1",
                             "HPEXPIRE all 10 FIELDS 1 other"})
        keel(line);
    Keyspace& keyspace = keel.commands.keyspace;
    CHECK(found_keys(keel, {"*"}) == Strings{"key", "field", "all"});
    keyspace.set_now(keyspace.now() + 10);
    CHECK(found_keys(keel, {"*"}) == Strings{"field", "invalid"});
    CHECK(found_keys(keel, {"@n:[1 1]"}).empty());
    keyspace.set_now(keyspace.now() - 10);
    CHECK(keel("FT.SEARCH i '@n:[1 1]' LIMIT 0 0") == "*1\r\n:2\r\n");
}

TEST_CASE("search index: a large document is indexed in steps while it and others change") {
    SearchRunner keel;
    keel("FT.CREATE i SCHEMA t TEXT g TAG");
    std::string text;
    for (int i = 0; i < 5000; ++i) text += fmt::format("word{},", i);
    keel.run({"HSET", "large", "t", text, "g", text});
    for (int i = 0; i < 10; ++i) {
        REQUIRE(keel.index()->pending_keys() != 0);
        keel.catalog.step();
        keel(fmt::format("HSET small t word{0} g word{0}", i));
    }
    keel("HSET large t running");
    CHECK(found_keys(keel, {"word9"}) == Strings{"small"});
    CHECK(found_keys(keel, {"runs @g:{word4999}"}) == Strings{"large"});
    keel("DEL large small");
    keel.finish_background_work();
    const search::Contents& contents = keel.index()->contents();
    CHECK(contents.text().words().names().size() + contents.text().derived().names().size() == 0);
    CHECK(contents.field(1).tags->dictionary().names().size() == 0);
}

TEST_CASE("search index: a build pauses without memory, and then continues") {
    SearchRunner keel;
    keel("HSET k n 1");
    search::MemoryState memory = search::MemoryState::exhausted;
    keel.catalog.memory_state = [&memory] { return memory; };
    keel("FT.CREATE i SCHEMA n NUMERIC");
    CHECK(keel.catalog.step() == search::Progress::waiting);
    CHECK(keel("FT.SEARCH i *").starts_with("-OOM"));
    memory = search::MemoryState::available;
    keel.finish_background_work();
    CHECK(found_keys(keel, {"*"}) == Strings{"k"});
}

TEST_CASE("search index: without indexes, keys are not observed") {
    SearchRunner keel;
    keel("FT.CREATE i SCHEMA n NUMERIC");
    CHECK(keel.commands.keyspace.changes.has_observers());
    keel(GENERATE("FLUSHDB", "FT.DROPINDEX i"));
    keel.finish_background_work();
    CHECK(!keel.commands.keyspace.changes.has_observers());
    CHECK(!keel.catalog.has_work());
}

TEST_CASE("search index: FT.GET and FT.DEL reach only the keys that it covers") {
    SearchRunner keel;
    for (const Bytes line : {"FT.CREATE i PREFIX 1 a SCHEMA n NUMERIC", "HSET a n 1", "HSET b n 1", "SET a2 1"})
        keel(line);
    CHECK(keel("FT.MGET i a b a2") == "*3\r\n*2\r\n$1\r\nn\r\n$1\r\n1\r\n$-1\r\n$-1\r\n");
    CHECK(keel("FT.DEL i b") == ":0\r\n");
    CHECK(keel("FT.DEL i a") == ":1\r\n");
    CHECK(keel.commands.replicated() == Strings{"UNLINK a"});
    CHECK(keel("FT.GET i a") == "$-1\r\n");
}

}  // namespace keel::test
