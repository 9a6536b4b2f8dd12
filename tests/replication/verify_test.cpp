// SPDX-License-Identifier: BSD-3-Clause
//
// The VERIFY protocol between a primary and two replicas with model data, over links that delay and lose messages.
#include <fmt/core.h>

#include <array>
#include <catch2/catch.hpp>
#include <deque>
#include <functional>
#include <map>

#include "datatypes/digest/digest_scan.h"
#include "protocol/base/random.h"
#include "replication/verify/coordinator.h"
#include "replication/verify/responder.h"

namespace keel::repl::verify {

namespace {

struct ModelScanner : Scanner {
    virtual ~ModelScanner() = default;
    void begin_scan(std::uint64_t salt, Summary& summary) override {
        for (const auto& [name, value] : data) {
            const std::uint64_t name_hash = salted_name_hash(salt, 0, name);
            summary.add({0, name, name_hash, HashChain{name_hash}.add(value).value()});
        }
        is_scanning = true;
    }
    void stop_scan() override { is_scanning = false; }
    // 0 deletes the key.
    void put(const std::string& name, std::uint64_t value) {
        data[name] = value;
        if (value == 0) data.erase(name);
    }

    std::map<std::string, std::uint64_t> data;
    bool is_scanning = false;
};

struct ModelReplica final : ModelScanner, Responder::Host {
    explicit ModelReplica(const std::string& id) : responder(*this, *this, id) {}
    [[nodiscard]] Bytes connected_primary() const override { return primary; }
    void send_answer(Bytes text) override { answers.emplace_back(text); }
    void resynchronize() override { ++resyncs; }

    Responder responder;
    std::string primary = "p";
    std::deque<std::function<void()>> stream;
    std::vector<std::string> answers;
    int resyncs = 0;
};

struct ModelPrimary final : ModelScanner, Coordinator::Host {
    ModelPrimary(std::uint64_t seed, int keys, const std::string& prefix = "k") : random(seed) {
        for (int i = 0; i < keys; ++i) put(prefix + std::to_string(i), 1);
        for (ModelReplica& replica : replicas) replica.data = data;
    }
    [[nodiscard]] bool is_online(std::uint64_t session) const override { return !replicas[session].primary.empty(); }
    [[nodiscard]] bool can_spare_replica() const override { return true; }
    void write_query(Bytes text) override {
        ++queries;
        for (ModelReplica& replica : replicas) {
            if (!loses())
                replica.stream.emplace_back([&replica, copy = Blob{text}] { replica.responder.on_query(copy); });
        }
    }
    Repair repair(const KeyName& key) override {
        if (fails_to_read) return {.is_unreadable = true};
        if (repairs_work) write(key.name, data.contains(key.name) ? data[key.name] : 0);
        return {.bytes = repair_bytes};
    }

    bool loses() { return is_lossy && random.below(12) == 0; }
    void write(const std::string& name, std::uint64_t value) {
        put(name, value);
        for (ModelReplica& replica : replicas)
            replica.stream.emplace_back([&replica, name, value] { replica.put(name, value); });
    }
    // Answers arrive in any order, and on a lossy link also twice or never.
    void deliver_answer(std::uint64_t session) {
        std::vector<std::string>& answers = replicas[session].answers;
        if (answers.empty()) return;
        std::swap(answers[random.below(answers.size())], answers.back());
        if (!loses()) coordinator.on_answer(session, answers.back());
        if (!loses()) answers.pop_back();
    }
    void step() {
        const std::uint64_t session = random.below(2);
        ModelReplica& replica = replicas[session];
        const auto happens = [this](std::uint64_t one_in) { return random.below(one_in) == 0; };
        if (happens(8)) write(fmt::format("hot{}", random.below(10)), random.below(3));
        if (happens(2) && coordinator.can_advance()) coordinator.advance();
        if (happens(10) && std::exchange(is_scanning, false)) coordinator.on_scanned();
        if (happens(10) && replica.is_scanning) replica.responder.on_scanned();
        for (; happens(2) && !replica.stream.empty(); replica.stream.pop_front()) replica.stream.front()();
        if (happens(4)) deliver_answer(session);
        if (happens(20)) replica.responder.tick();
        if (happens(100) && loses()) replica.primary.clear();
        if (happens(200) && loses()) coordinator.cancel("test");
        clock.advance_ms(1);
        coordinator.tick(is_lossy ? 150'000 : 60'000'000);
    }
    void run_check(bool repairs) {
        for (ModelReplica& replica : replicas) replica.primary = "p";
        coordinator.start({{0, "a", "a:1"}, {1, "b", "b:1"}}, repairs, random.next());
        for (int i = 0; i < 100'000 && coordinator.is_running(); ++i) step();
        REQUIRE_FALSE(coordinator.is_running());
        REQUIRE_FALSE(is_scanning);
    }
    void drain() {
        for (ModelReplica& replica : replicas) {
            for (; !replica.stream.empty(); replica.stream.pop_front()) replica.stream.front()();
            replica.responder.tick();
        }
    }
    [[nodiscard]] const Comparison& result(std::size_t i) const { return coordinator.check().targets[i].comparison; }

    Random random;
    ManualClock clock;
    std::array<ModelReplica, 2> replicas{ModelReplica{"a"}, ModelReplica{"b"}};
    Coordinator coordinator{*this, *this, "p", clock};
    bool is_lossy = false;
    bool repairs_work = true;
    std::uint64_t repair_bytes = 1;
    bool fails_to_read = false;  // in a repair
    int queries = 0;
};

}  // namespace

TEST_CASE("verify: lost, late and repeated messages cause neither a wrong verdict nor a hang") {
    std::set<Verdict> seen;
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        CAPTURE(seed);
        ModelPrimary primary{seed, 30};
        ModelReplica& corrupt = primary.replicas[1];
        const std::set<KeyName> planted{{0, "extra"}, {0, "k1"}, {0, "k2"}};
        corrupt.put("extra", 1);
        corrupt.put("k1", 0);
        corrupt.put("k2", 2);
        primary.is_lossy = true;
        for (const bool repairs : {false, false, true}) {
            primary.run_check(repairs);
            const Comparison& result = primary.result(1);
            seen.insert(result.verdict());
            CHECK((primary.result(0).verdict() == Verdict::equal || primary.result(0).verdict() == Verdict::aborted));
            if (result.verdict() != Verdict::aborted && !result.is_truncated()) CHECK(result.keys() == planted);
        }
        primary.drain();
        if (primary.result(1).verdict() == Verdict::repaired) CHECK(corrupt.data == primary.data);
        primary.is_lossy = false;
        primary.run_check(true);
        primary.drain();
        CHECK(corrupt.data == primary.data);
        CHECK(primary.coordinator.different_replicas() == 0);
    }
    CHECK(seen == std::set{Verdict::different, Verdict::repaired, Verdict::aborted});
}

TEST_CASE("verify: large ranges are split before their keys are listed") {
    const std::string prefix(300, 'k');
    ModelPrimary primary{1, 30'000, prefix};
    std::set<KeyName> planted;
    for (std::size_t i = 0; i < kMaxKeys; ++i) planted.insert({0, prefix + std::to_string(i)});
    for (const KeyName& key : planted) primary.replicas[0].put(key.name, 2);
    primary.run_check(false);
    CHECK(primary.queries > 2);
    CHECK(primary.result(0).keys() == planted);
    CHECK_FALSE(primary.result(0).is_truncated());
}

TEST_CASE("verify: a repair that cannot succeed ends with a full resynchronization of that replica") {
    ModelPrimary primary{1, 10};
    primary.replicas[0].data.clear();
    SECTION("the keys differ again") { primary.repairs_work = false; }
    SECTION("the values are too large") { primary.repair_bytes = std::uint64_t{8} << 20; }
    SECTION("a name is too long to list") { primary.replicas[0].put(std::string(Summary::kMaxListBytes, 'k'), 1); }
    primary.run_check(true);
    primary.drain();
    CHECK(primary.result(0).verdict() == Verdict::resyncing);
    CHECK(primary.replicas[0].resyncs == 1);
    CHECK(primary.replicas[1].resyncs == 0);
}

TEST_CASE("verify: a value that becomes unreadable before its repair causes no resynchronization") {
    ModelPrimary primary{1, 10};
    primary.replicas[0].data.clear();
    primary.fails_to_read = true;
    primary.run_check(true);
    primary.drain();
    CHECK(primary.result(0).verdict() == Verdict::primary_faulty);
    CHECK(primary.coordinator.check().unreadable_keys.size() == 1);
    CHECK(primary.replicas[0].resyncs == 0);
}

TEST_CASE("verify: a replica answers only valid queries, and only to the server that wrote them") {
    ModelReplica replica{"a"};
    for (const Bytes text : {"", "sums 1 other a 7 0 0", "sums 1 p b 7 0 0", "newer 1 p a 7 0 0", "sums 1 p a 7 0",
                             "sums 1 p a 7 40 0", "sums 1 p a 7 1 2", "keys 1 p a 7 4 2,1", "resync 1 other a 7 0 0"}) {
        replica.responder.on_query(text);
        CHECK_FALSE(replica.is_scanning);
        replica.responder.tick();
    }
    replica.responder.on_query("sums 1 p b,a 7 0 0");
    REQUIRE(replica.is_scanning);
    SECTION("cancelled") { replica.responder.on_query(Query{Query::Kind::cancel, 2, "p"}.text()); }
    SECTION("another primary") { replica.primary = "other"; }
    replica.responder.on_scanned();
    CHECK(replica.answers.empty());
    CHECK(replica.resyncs == 0);
}

TEST_CASE("verify: a malformed summary is rejected") {
    for (const Query::Kind kind : {Query::Kind::sums, Query::Kind::keys}) {
        const Query query{kind};
        Summary summary{query};
        summary.add({0, "key", 1, 2});
        const std::string bytes = summary.encode();
        CHECK(Summary::decode(query, bytes).has_value());
        for (std::size_t size = 2; size < bytes.size(); ++size)
            CHECK_FALSE(Summary::decode(query, bytes.substr(0, size)).has_value());
        CHECK_FALSE(Summary::decode(query, std::string(bytes.size(), '\xff')).has_value());
    }
}

}  // namespace keel::repl::verify
