// SPDX-License-Identifier: BSD-3-Clause
//
// XREADGROUP CLAIM: what was pending for long, then what is new.
#include <catch2/catch.hpp>

#include <map>
#include <random>

#include "tests/support/command_runner.h"
#include "tests/support/seed.h"

using namespace keel;
using namespace keel::test;

namespace {

const std::string kNothing = "*-1\r\n";

// The reply for the stream s, whose entries are all "f v".
struct Delivery {
    std::string id;
    std::int64_t idle_ms;
    int times;
};
std::string deliveries(const std::vector<Delivery>& expected) {
    std::string out = "*1\r\n*2\r\n$1\r\ns\r\n*" + std::to_string(expected.size()) + "\r\n";
    for (const Delivery& one : expected) {
        out += "*4\r\n$" + std::to_string(one.id.size()) + "\r\n" + one.id +
               "\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n:" + std::to_string(one.idle_ms) + "\r\n:" + std::to_string(one.times) +
               "\r\n";
    }
    return out;
}

void add_entries(CommandRunner& keel, int from, int to) {
    for (int i = from; i <= to; ++i) keel("XADD s " + std::to_string(i) + "-0 f v");
}

}  // namespace

TEST_CASE("xreadgroup claim: what is pending for long enough comes first", "[stream]") {
    CommandRunner keel;
    add_entries(keel, 1, 3);
    keel("XGROUP CREATE s g 0");
    keel("XREADGROUP GROUP g a COUNT 2 STREAMS s >");
    keel.advance_ms(50);
    CHECK(keel("XREADGROUP GROUP g b CLAIM 50 STREAMS s >") ==
          deliveries({{"1-0", 50, 1}, {"2-0", 50, 1}, {"3-0", 0, 0}}));
    CHECK(keel("XREADGROUP GROUP g b CLAIM 1 STREAMS s >") == kNothing);
    keel.advance_ms(10);
    CHECK(keel("XREADGROUP GROUP g c CLAIM 11 STREAMS s >") == kNothing);
    CHECK(keel("XREADGROUP GROUP g c COUNT 2 CLAIM 10 STREAMS s >") == deliveries({{"1-0", 10, 2}, {"2-0", 10, 2}}));
    const std::string now = std::to_string(keel.clock.wall_ms());
    CHECK(keel.replicated() == Strings{"XCLAIM s g c 0 1-0 TIME " + now + " RETRYCOUNT 3 FORCE JUSTID LASTID 3-0",
                                       "XCLAIM s g c 0 2-0 TIME " + now + " RETRYCOUNT 3 FORCE JUSTID LASTID 3-0"});
    CHECK(keel("XREADGROUP GROUP g c CLAIM 0 STREAMS s >") ==
          deliveries({{"3-0", 10, 1}, {"1-0", 0, 3}, {"2-0", 0, 3}}));
}

TEST_CASE("xreadgroup claim: neither history nor what is gone", "[stream]") {
    CommandRunner keel;
    add_entries(keel, 1, 2);
    keel("XGROUP CREATE s g 0");
    keel("XREADGROUP GROUP g a STREAMS s >");
    const std::string history = keel("XREADGROUP GROUP g a STREAMS s 0");
    CHECK(keel("XREADGROUP GROUP g a CLAIM 0 STREAMS s 0") == history);
    keel("XDEL s 1-0");
    CHECK(keel("XREADGROUP GROUP g a CLAIM 0 STREAMS s >") == deliveries({{"2-0", 0, 3}}));
    keel("XTRIM s MAXLEN 0");
    CHECK(keel("XREADGROUP GROUP g a CLAIM 0 STREAMS s >") == kNothing);
    CHECK(keel("XPENDING s g").substr(0, 8) == "*4\r\n:2\r\n");
}

TEST_CASE("xreadgroup claim: what was pending stays so with NOACK", "[stream]") {
    CommandRunner keel;
    add_entries(keel, 1, 2);
    keel("XGROUP CREATE s g 0");
    keel("XREADGROUP GROUP g a COUNT 1 STREAMS s >");
    CHECK(keel("XREADGROUP GROUP g b NOACK CLAIM 0 STREAMS s >") == deliveries({{"1-0", 0, 1}, {"2-0", 0, 0}}));
    CHECK(keel("XREADGROUP GROUP g b NOACK CLAIM 0 STREAMS s >") == deliveries({{"1-0", 0, 2}}));
}

TEST_CASE("xreadgroup claim: refusals", "[stream]") {
    CommandRunner keel;
    add_entries(keel, 1, 1);
    keel("XGROUP CREATE s g 0");
    CHECK(keel("XREADGROUP GROUP g a CLAIM +1 STREAMS s >") ==
          "-ERR min-idle-time is not an integer or out of range\r\n");
    CHECK(keel("XREADGROUP GROUP g a CLAIM -1 STREAMS s >") == "-ERR min-idle-time must be a positive integer\r\n");
    CHECK(keel("XREAD CLAIM x STREAMS s 0") ==
          "-ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.\r\n");
    CHECK(keel("XREADGROUP GROUP g a CLAIM 9223372036854775807 STREAMS s >") == deliveries({{"1-0", 0, 0}}));
}

// Whatever changes what is pending, what comes back is what a walk over all of it would find.
TEST_CASE("xreadgroup claim: the ids by time follow every change", "[stream]") {
    const auto seed = keel::test_seed();
    INFO("seed " << seed);
    std::mt19937 random{seed};
    const auto pick = [&random](int below) { return static_cast<int>(random() % static_cast<unsigned>(below)); };
    CommandRunner keel;
    add_entries(keel, 1, 40);
    keel("XGROUP CREATE s g 0");
    keel("XREADGROUP GROUP g a COUNT 1 CLAIM 0 STREAMS s >");
    for (int step = 0; step < 400; ++step) {
        const std::string id = std::to_string(1 + pick(40)) + "-0";
        const std::string consumer(1, static_cast<char>('a' + pick(3)));
        switch (pick(8)) {
            case 0: keel("XACK s g " + id); break;
            case 1: keel.run({"XCLAIM", "s", "g", consumer, "0", id, "FORCE", "IDLE", std::to_string(pick(30))}); break;
            case 2: keel.run({"XAUTOCLAIM", "s", "g", consumer, std::to_string(pick(20)), id, "COUNT", "3"}); break;
            case 3: keel.run({"XREADGROUP", "GROUP", "g", consumer, "COUNT", "4", "STREAMS", "s", id}); break;
            case 4: keel("XREADGROUP GROUP g " + consumer + " COUNT 2 STREAMS s >"); break;
            case 5: pick(20) == 0 ? keel("XGROUP DELCONSUMER s g " + consumer) : keel("XGROUP SETID s g " + id); break;
            default: keel.advance_ms(pick(10)); break;
        }
        if (step % 10 != 0) continue;
        keel("XGROUP SETID s g $");
        const std::string idle = std::to_string(5 + pick(10));
        const std::string due = keel("XPENDING s g IDLE " + idle + " - + 100");
        const std::string got = keel("XREADGROUP GROUP g z CLAIM " + idle + " STREAMS s >");
        const auto ids_in = [](const std::string& reply) {
            std::multimap<std::string, int> ids;
            for (std::size_t at = 0; (at = reply.find("-0\r\n", at)) != std::string::npos; ++at)
                ids.emplace(reply.substr(reply.rfind('\n', at) + 1, at - reply.rfind('\n', at) - 1), 0);
            return ids;
        };
        REQUIRE(ids_in(got) == ids_in(due));
    }
}
