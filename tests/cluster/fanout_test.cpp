// SPDX-License-Identifier: BSD-3-Clause
//
// Single rules of cluster/fanout. Whole clusters: tests/sim/cluster_queries.h.
#include "cluster/fanout/fanout.h"

#include <set>

#include "cluster/fanout/coverage.h"
#include "conf/settings/cluster.h"
#include "tests/cluster/node_fixtures.h"

namespace keel::cluster::test {

namespace {

constexpr std::int64_t kRoundDeadlineUs = 30'000'000;

// A round begins at time 0. Call 0 goes to this node, and call 1 to the other.
struct CoordinatingPair final : Pair, Fanout::Transport {
    explicit CoordinatingPair(Fanout::Options::Kind kind = Fanout::Options::Kind::read)
        : round(*this, node, settings,
                {.kind = kind,
                 .deadline_us = kRoundDeadlineUs,
                 .needs_stable_slots = kind == Fanout::Options::Kind::primaries}) {
        settings.allow_reads_when_down = true;
        moving.set(7);
    }
    void send(Fanout::CallId /*call*/, const Node& to, const Assignment& assignment) override {
        recipients.push_back(to.id);
        asked.push_back(assignment);
    }
    void discard(Fanout::CallId call) override { discarded.insert(call); }
    void answer(Fanout::CallId call, std::int64_t now = 0, std::int64_t stable_us = 0) {
        round.on_reply(call, {.slots = asked.at(call).slots, .stable_us = stable_us}, "", now);
    }
    [[nodiscard]] const SlotSet& own() const { return node.nodes().self().slots; }
    [[nodiscard]] bool has_succeeded() const { return round.has_ended() && round.status(); }
    [[nodiscard]] std::string error() const { return std::string{round.status() ? "" : round.status().error().text()}; }

    Fanout round;
    SlotSet moving;
    std::vector<std::string> recipients;
    std::vector<Assignment> asked;
    std::set<Fanout::CallId> discarded;
};

}  // namespace

TEST_CASE("fanout: a read of two shards, one of which has answered") {
    CoordinatingPair pair;
    Fanout& round = pair.round;
    round.start(0);
    pair.answer(1);
    const SlotSet rest = pair.own().without(pair.moving);

    SECTION("asks again only for the slots that are missing") {
        round.on_reply(0, {.slots = rest}, "", 0);
        round.tick(round.next_tick_us(0));
        CHECK(pair.asked.at(2).slots == pair.moving);
        pair.answer(2);
        CHECK(pair.has_succeeded());
        CHECK(round.parts().size() == 3);
    }
    SECTION("follows a redirect at once, but not in a circle") {
        for (const Fanout::CallId call : {0U, 2U, 3U})
            round.on_reply(call, {.redirects = {{kOther, all_slots()}}}, "", 0);
        CHECK(pair.asked.size() == 4);
        CHECK(pair.recipients.at(2) == kOther);
        CHECK(pair.asked.at(2).slots == pair.own());
    }
    SECTION("rejects slots that it has not asked for") {
        round.on_reply(0, {.slots = all_slots()}, "", 0);
        CHECK(pair.error().ends_with("not asked for"));
    }
    SECTION("returns the error of the command") {
        round.on_reply(0, {.slots = pair.own()}, "NOPERM no", 0);
        CHECK(pair.error() == "NOPERM no");
        CHECK(pair.discarded.size() == 2);
    }
    SECTION("stops retrying after five seconds") {
        round.on_failure(0, "IOERR first", 0);
        round.tick(round.next_tick_us(0));
        round.on_failure(2, "LOADING last", Fanout::kRetryUs);
        CHECK(pair.error().starts_with("TRYAGAIN"));
        CHECK(pair.error().ends_with("LOADING last"));
    }
    SECTION("waits for a silent node until its deadline") {
        round.tick(kRoundDeadlineUs - 1);
        CHECK_FALSE(round.has_ended());
        round.tick(round.next_tick_us(kRoundDeadlineUs - 1));
        pair.answer(0);
        CHECK(pair.error().ends_with("no reply in time"));
    }
}

TEST_CASE("fanout: the target of a migration is asked for the keys that the source lacks") {
    CoordinatingPair pair;
    pair.round.start(0);
    pair.answer(1);
    pair.round.on_reply(0, {.slots = pair.own().without(pair.moving), .migrations = {{kOther, pair.moving, {"a"}}}}, "",
                        900);
    CHECK(pair.recipients.at(2) == kOther);
    CHECK(pair.asked.at(2).excluded_keys == std::vector<std::string>{"a"});

    SECTION("no key has left it since the source was asked") {
        pair.answer(2, 1000, 2000);
        CHECK(pair.has_succeeded());
    }
    SECTION("otherwise the read restarts") {
        pair.answer(2, 1000, 500);
        CHECK(pair.discarded.size() == 3);
        pair.round.tick(pair.round.next_tick_us(1000));
        CHECK(pair.asked.at(3).slots.with(pair.asked.at(4).slots) == all_slots());
    }
}

TEST_CASE("fanout: a write is sent once") {
    CoordinatingPair pair{Fanout::Options::Kind::primaries};
    Fanout& round = pair.round;
    round.start(0);
    round.on_reply(1, {.is_primary = true, .slots = pair.other().slots}, "", 0);

    SECTION("and succeeds if each slot had one owner") {
        round.on_reply(0, {.is_primary = true, .slots = pair.own()}, "", 0);
        CHECK(pair.has_succeeded());
    }
    SECTION("and fails if a slot had none, or two") {
        const SlotSet slots = GENERATE(false, true) ? all_slots() : pair.moving;
        round.on_reply(0, {.is_primary = true, .slots = slots}, "", 0);
        CHECK(pair.error().ends_with("may have missed keys"));
    }
    SECTION("and reports a node that has become a replica") {
        round.on_reply(0, {}, "", 0);
        CHECK(round.parts().at(0).error.ends_with("no longer a primary"));
    }
    SECTION("and reports a node that does not reply") {
        round.tick(kRoundDeadlineUs);
        CHECK(round.parts().at(0).error.starts_with("IOERR"));
        CHECK(round.parts().at(1).error.empty());
    }
    CHECK(round.has_ended());
    CHECK(pair.asked.size() == 2);
}

TEST_CASE("fanout: a shard answers for an importing slot only after its source") {
    CoordinatingPair pair;
    Departures departures;
    departures.observe(pair.node.nodes(), 100);
    const auto cover_after = [&](const std::string& source) {
        return cover({all_slots(), source}, pair.node, pair.settings, pair.moving, departures, 1000);
    };
    pair.node.set_slot({.action = SetSlot::Action::importing, .slot = 200, .node = kOther});
    CHECK(cover_after("").slots == pair.own().without(pair.moving));
    CHECK_FALSE(cover_after(kThird).slots.test(200));
    CHECK(cover_after(kOther).slots.test(200));

    CHECK(cover_after(kOther).stable_us == 900);
    departures.note(200, 700);
    CHECK(cover_after(kOther).stable_us == 300);
    pair.node.release_slots(pair.moving);
    CHECK(cover_after(kOther).stable_us == 0);
}

TEST_CASE("fanout: a truncated message, or one with unsorted keys, is invalid") {
    const std::string encoded = Coverage{.migrations = {{kOther, all_slots(), {"", "a"}}}, .stable_us = 5}.encode();
    CHECK(Coverage::decode(encoded).value().encode() == encoded);
    for (std::size_t size = 0; size < encoded.size(); ++size) CHECK_FALSE(Coverage::decode(encoded.substr(0, size)));
    CHECK_FALSE(Assignment::decode(Assignment{{}, kOther, {"b", "a"}}.encode()));
}

}  // namespace keel::cluster::test
