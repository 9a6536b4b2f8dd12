// SPDX-License-Identifier: BSD-3-Clause
//
// The running counts behind TypeOps::memory, under random commands. They are compared with a walk over the elements
// after each command, and with what the allocator gets back when the value is freed.
#include "datatypes/keyspace/key_memory.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <cmath>
#include <string>
#include <vector>

#include "conf/settings/encodings.h"
#include "datatypes/encodings/used_memory.h"
#include "datatypes/hash/hash.h"
#include "datatypes/list/list.h"
#include "datatypes/zset/zset.h"
#include "protocol/base/size_class.h"
#include "protocol/base/words.h"
#include "tests/support/command_runner.h"

namespace keel {

namespace {

// In a command, %v is a text of skewed length, %j the same as JSON, %m one of 200 names, %n a number below 200, %i an
// index, %t the number of the step and %p that of a recent one.
struct MemoryWorkload {
    Bytes name;
    Bytes create;
    std::vector<Bytes> commands;
    double tolerance = 0;  // for the parts that count with their typical size
};

const MemoryWorkload kMemoryWorkloads[] = {
    {"string", "SET k %v", {"SET k %v", "APPEND k %v", "SETRANGE k %t %v", "SETBIT k %t 1", "SET k %n"}},
    {"set", "SADD k %n", {"SADD k %n %n", "SADD k %m %m", "SREM k %m %n", "SPOP k", "SUNIONSTORE k k other"}},
    {"hash", "HSET k a b", {"HSET k %m %v", "HSET k %m %v %m %n", "HDEL k %m", "HINCRBY k %m %n", "HSETNX k %m %v"}},
    {"hash with TTLs",
     "HSET k a b",
     {"HSET k %m %v %m %v", "HDEL k %m", "HPEXPIRE k %n FIELDS 2 %m %m", "HPERSIST k FIELDS 1 %m",
      "HSETEX k PX %t FIELDS 1 %m %v", "HSETEX k KEEPTTL FIELDS 1 %m %v", "HGETDEL k FIELDS 1 %m"},
     0.03},
    {"list",
     "RPUSH k a",
     {"RPUSH k %v %m %n", "LPUSH k %v %m %n", "LPOP k", "RPOP k 3", "LSET k %i %v", "LINSERT k BEFORE %n %v",
      "LINSERT k AFTER %m %n", "LREM k 0 %n", "LREM k -1 %m", "LTRIM k 1 -2", "LMOVE k k LEFT RIGHT"}},
    {"sorted set",
     "ZADD k 1 a",
     {"ZADD k %n %m %n %m %t %t", "ZINCRBY k %n %m", "ZREM k %m", "ZPOPMIN k", "ZREMRANGEBYRANK k %n %n",
      "ZUNIONSTORE k 2 k other", "ZRANGESTORE k k 0 -1", "ZADD k %n %v"}},
    {"stream",
     "XGROUP CREATE k g 0 MKSTREAM",
     {"XADD k %t f %v", "XADD k %t f %n", "XDEL k %p", "XTRIM k MAXLEN %n", "XTRIM k MINID %n ACKED",
      "XGROUP CREATE k %m 0", "XGROUP DESTROY k %m", "XREADGROUP GROUP g %m STREAMS k >",
      "XREADGROUP GROUP %m %m STREAMS k >", "XREADGROUP GROUP g %m COUNT 2 CLAIM 50 STREAMS k >", "XACK k g %p %p",
      "XAUTOCLAIM k g %m 0 0 COUNT 3", "XNACK k g FAIL IDS 2 %p %p", "XGROUP DELCONSUMER k g %m",
      "XACKDEL k g IDS 1 %p", "XIDMPRECORD k %m %v %p"},
     0.01},
    {"JSON",
     R"(JSON.SET k $ '{"a":[],"o":{},"s":""}')",
     {"JSON.ARRAPPEND k $.a %j %n", "JSON.ARRINSERT k $.a %i %j", "JSON.ARRPOP k $.a %i", "JSON.SET k $.o.f%n %j",
      "JSON.DEL k $.o.f%n", "JSON.STRAPPEND k $.s %j", "JSON.STRAPPEND k $.a[%i] %j"}},
    {"time series",
     "TS.CREATE k CHUNK_SIZE 128 DUPLICATE_POLICY LAST",
     {"TS.MADD k %t0 %n k %t1 0.%n k %t2 %n", "TS.ADD k %p5 %n", "TS.DEL k %p0 %p9", "TS.ALTER k LABELS a %m",
      "TS.CREATE other", "TS.CREATERULE k other AGGREGATION avg 1000", "TS.ALTER k RETENTION %n00"}},
    {"Bloom", "BF.RESERVE k 0.01 10", {"BF.MADD k %t %v"}},
    {"cuckoo", "CF.RESERVE k 16 EXPANSION 2", {"CF.ADD k %t", "CF.ADD k %n", "CF.DEL k %p", "CF.COMPACT k"}},
    {"array",
     "ARSET k 0 a",
     {"ARINSERT k %v %m %n", "ARMSET k %n %v %t%n %m", "ARDEL k %n", "ARDELRANGE k %p %t", "ARRING k 1%n %v"}},
    {"vector set",
     "VADD k VALUES 2 1 1 a",
     {"VADD k VALUES 2 %n %t %t SETATTR '{\"n\":%n}'", "VADD k VALUES 2 1 %n %p", "VSETATTR k %p %v", "VREM k %p"}},
    {"count-min", "CMS.INITBYDIM k 1%n 3", {"CMS.INCRBY k %m %n"}},
    {"top-k", "TOPK.RESERVE k 1%n", {"TOPK.ADD k %m %v", "TOPK.INCRBY k %m 5"}},
    {"t-digest", "TDIGEST.CREATE k COMPRESSION 1%n", {"TDIGEST.ADD k %n %t 0.%n", "TDIGEST.MERGE k 1 other"}},
};

std::string skewed_text(Random& random) {
    constexpr std::uint64_t kMaxLengths[] = {8, 8, 30, 30, 60, 300, 1500, 12'000};
    std::string text(1 + random.below(kMaxLengths[random.below(std::size(kMaxLengths))]), 'v');
    for (std::size_t i = 0; i < text.size(); i += 9) text[i] = static_cast<char>('a' + random.below(26));
    return text;
}

std::string placeholder_text(char kind, std::uint64_t step, Random& random) {
    const std::uint64_t number = random.below(200);
    switch (kind) {
        case 'v': return skewed_text(random);
        case 'j': return '"' + skewed_text(random) + '"';
        case 'm': return fmt::format("m{:0{}}", number, number % 20 == 0 ? 2 * number + 1 : 1 + number % 30);
        case 'i': return fmt::format("{}", static_cast<int>(number % 40) - 20);
        case 't': return fmt::format("{}", step);
        case 'p': return fmt::format("{}", step - std::min(step - 1, number % 40));
        default: return fmt::format("{}", number);
    }
}

// Returns false if the command was refused.
bool run_template(test::CommandRunner& keel, Bytes command, std::uint64_t step, Random& random) {
    test::Strings words;
    REQUIRE(split_words(command, words));
    for (std::string& word : words) {
        for (std::size_t at = word.find('%'); at != std::string::npos; at = word.find('%', at))
            word.replace(at, 2, placeholder_text(word[at + 1], step, random));
    }
    return keel.run(std::move(words)).front() != '-';
}

void check_count_by_walking(const ValueRef& value) {
    std::size_t bytes = 0;
    if (value.type == Type::list && value.form == static_cast<std::uint8_t>(list::Form::chain)) {
        const auto& chain = *static_cast<const list::Chain*>(value.payload);
        for (std::size_t i = 0; i < chain.size(); ++i) bytes += list::memory_bytes(chain[i]);
        REQUIRE(chain.node_bytes == bytes);
    } else if (value.type == Type::zset && zset::ZSetView{value}.is_big()) {
        const auto& big = *static_cast<const zset::Big*>(value.payload);
        big.table.each([&](const zset::Member* member) { bytes += member->allocated_bytes(); });
        REQUIRE(big.member_bytes == bytes);
    } else if (value.type == Type::hash && hash::HashView{value}.form() == hash::Form::table) {
        const auto& table = *static_cast<const hash::FieldTable*>(value.payload);
        if (table.earliest() != kNoDeadline) return;
        table.fields().each([&](const hash::Field* field) { bytes += field->memory_bytes(); });
        REQUIRE(table.memory_bytes() == allocation_size(sizeof(table)) + table.fields().memory_bytes() + bytes);
    }
}

// Frees the value. Other allocators than jemalloc have no predictable size classes.
void check_count_by_freeing(const ValueRef& value, [[maybe_unused]] double tolerance) {
    if (value.payload == nullptr) return;
    const TypeOps& ops = type_ops(value.type);
    [[maybe_unused]] const auto counted = static_cast<double>(ops.memory(value));
    [[maybe_unused]] const std::uint64_t before = used_memory();
    ops.destroy(value);
#if defined(KEEL_JEMALLOC)
    const auto freed = static_cast<double>(before - used_memory());
    CAPTURE(counted, freed);
    CHECK(std::abs(counted - freed) <= tolerance * freed);
#endif
}

}  // namespace

TEST_CASE("key memory: the count of each type follows random commands") {
    constexpr std::uint64_t kSeed = 59;
    constexpr std::uint64_t kSteps[] = {3, 10, 30, 100, 300, 300, 1000};
    register_thread_memory();
    test::CommandRunner keel;
    Database& db = keel.keyspace.db(0);
    keel.encodings.list_max_listpack_size = -1;
    for (const MemoryWorkload& workload : kMemoryWorkloads) {
        Random random{kSeed};
        std::vector<bool> has_succeeded(workload.commands.size());
        for (const std::uint64_t steps : kSteps) {
            CAPTURE(kSeed, workload.name, steps);
            keel.encodings.list_compress_depth = keel.encodings.list_compress_depth == 0 ? 1 : 0;
            keel("FLUSHALL");
            REQUIRE(run_template(keel, workload.create, 1, random));
            if (workload.name == "t-digest") keel("COPY k other");
            for (std::uint64_t step = 1; step <= steps; ++step) {
                const std::size_t choice = random.below(workload.commands.size());
                if (run_template(keel, workload.commands[choice], step, random)) has_succeeded[choice] = true;
                keel.advance_ms(1);
                if (const Entry* const entry = db.peek(Key{"k"})) check_count_by_walking(entry->value());
            }
            Entry* const entry = db.write(Key{"k"});
            if (entry == nullptr) continue;
            if (entry->type() != Type::timeseries) {  // whose copies share their chunks
                const ValueRef copy = type_ops(entry->type()).clone(entry->value());
                check_count_by_walking(copy);
                check_count_by_freeing(copy, workload.tolerance);
            }
            check_count_by_freeing(db.take(Key{entry->key()}, entry), workload.tolerance);
        }
        CAPTURE(workload.name);
        CHECK(has_succeeded == std::vector<bool>(has_succeeded.size(), true));
    }
}

TEST_CASE("key memory: defragmentation does not change it, although it rebuilds the index of field TTLs") {
    constexpr int kFields = 6000;
    test::CommandRunner keel;
    for (int i = 0; i < kFields; ++i) keel(fmt::format("HSETEX k EX 100 FIELDS 1 field:{} value", i));
    for (int i = 0; i < kFields; ++i) {
        if (i % 5 != 0) keel(fmt::format("HDEL k field:{}", i));
    }
    Database& db = keel.keyspace.db(0);
    const Entry& entry = *db.peek(Key{"k"});
    const std::size_t before = memory_of(entry);
    for (std::uint64_t cursor = db.compact_value(entry, 0); cursor != 0;) cursor = db.compact_value(entry, cursor);
    CHECK(memory_of(entry) == before);
}

}  // namespace keel
