// SPDX-License-Identifier: BSD-3-Clause
//
// The admission table, with substitutes for the parts of the server. tests/e2e/test_admission_matrix.py has the real ones.
#include "server/request/admission_table.h"

#include <catch2/catch.hpp>
#include <deque>
#include <optional>

#include "server/core/role.h"
#include "tests/server/acl/acl_fixture.h"
#include "tests/support/command_runner.h"

namespace keel::admission {
namespace {

struct FakeParts {
    // Replicator, Failover, Loading
    [[nodiscard]] bool restricts() const { return write_refusal != nullptr || read_refusal != nullptr; }
    [[nodiscard]] const ErrorText* refusal_of_writes() const { return write_refusal; }
    [[nodiscard]] const ErrorText* refusal_of_reads() const { return read_refusal; }
    [[nodiscard]] static std::optional<Error> redirect_for(const Session& /*session*/) { return std::nullopt; }
    [[nodiscard]] static bool is_offset_frozen() { return false; }
    [[nodiscard]] bool active() const { return is_on; }
    // ClientSet, Precomputations
    [[nodiscard]] static bool has_left_while_waiting(const Session& /*session*/) { return false; }
    [[nodiscard]] static bool has_turn(const Session& /*session*/) { return false; }
    // Snapshots, AppendLog, AuditLog, Migrations, WriteGate
    [[nodiscard]] static bool has_deferred(const Session& /*session*/) { return false; }
    [[nodiscard]] bool refuses_writes() const { return is_on; }
    [[nodiscard]] static const Error* refusal() { return nullptr; }
    [[nodiscard]] bool is_refusing() const { return is_on; }
    [[nodiscard]] bool refuses(const Session& /*session*/, const Call& call) const {
        return is_on && call.command->is(Flag::write);
    }
    static void note_refusal_on_primary(const Call& /*call*/) {}
    [[nodiscard]] bool has_locks() const { return is_on; }
    [[nodiscard]] static bool awaits_lost_majority(Footprint& /*footprint*/) { return false; }
    [[nodiscard]] static bool must_wait(Footprint& footprint) { return !footprint.written_keys().empty(); }
    [[nodiscard]] static bool prepare_keys(Footprint& footprint) { return !must_wait(footprint); }
    static void defer(Session& session, auto&&... /*why*/) { session.parked = Parked::deferred; }
    // ChangeFeeds
    [[nodiscard]] static bool is_full() { return false; }
    // Evictor, MemoryLimit, Compaction, Reclaimer, Dispatcher
    [[nodiscard]] bool over_limit() const { return is_on; }
    [[nodiscard]] static std::uint64_t excess_bytes() { return 0; }
    [[nodiscard]] static std::uint64_t free_bytes() { return 0; }
    [[nodiscard]] static bool may_evict() { return false; }
    [[nodiscard]] static bool catching_up() { return false; }
    [[nodiscard]] static bool delays_writers() { return false; }
    Room make_room(const Call* /*call*/) {
        ++calls;
        return Room::none;
    }
    static void begin_laps() {}
    static void close_holes() {}
    static void wait_for_room(Session& session) { session.parked = Parked::room; }
    [[nodiscard]] static const Call* running() { return nullptr; }
    static Status check_permissions(Session& /*session*/, const Call& /*call*/, acl::Where /*where*/) {
        return Error{"NOPERM"};
    }
    // ConsistencyGate, KeyGate, Precomputations, and the parts that are null
    static void note_request(const Session& /*session*/) {}
    static Result<Ran> admit(Session& /*session*/, auto&&... /*request*/) { return Ran::done; }
    [[nodiscard]] static bool has_cold_value(auto&&... /*request*/) { return false; }
    [[nodiscard]] static bool must_stream_wait(Footprint& /*footprint*/) { return false; }
    [[nodiscard]] static std::uint64_t bytes_to_finish_unit(auto... /*more*/) { return 0; }
    [[nodiscard]] static bool refuses_writers() { return false; }
    [[nodiscard]] static bool admits_at_once(auto&&... /*request*/) { return true; }
    [[nodiscard]] static bool is_local(auto&&... /*request*/) { return true; }
    static Status check(auto&&... /*request*/) { return {}; }
    static Status check_again(auto&&... /*request*/) { return {}; }
    static Status check_role(auto&&... /*request*/) { return {}; }
    static Status check_script(auto&&... /*request*/) { return {}; }
    // NamespaceLevels, NamespaceLimits
    [[nodiscard]] bool any() const { return is_on; }
    [[nodiscard]] static bool is_eventual(auto&&... /*request*/) { return true; }
    [[nodiscard]] static ConsistencyLevel required(auto&&... /*request*/) { return ConsistencyLevel::eventual; }
    static Status raise(auto&&... /*request*/) { return {}; }
    static Status admit_from_script(auto&&... /*request*/) { return {}; }
    FakeParts& gate() { return *this; }
    FakeParts& guard() { return *this; }
    FakeParts& router() { return *this; }

    bool is_on = false;
    int calls = 0;
    const ErrorText* write_refusal = nullptr;
    const ErrorText* read_refusal = nullptr;
};

struct FakeServer {
    test::CommandRunner data;
    const SettingsView& settings = data.settings;
    Keyspace& keyspace = data.keyspace;
    Effects effects;
    Pause pause;
    Role role;
    bool loads_keys = false;
    FakeParts replicator, failover, loading, snapshots, append_log, audit, migrations, write_gate, waiters;
    FakeParts evictor, memory_limit, compaction, reclaimer, dispatcher, consistency, key_gate, namespace_levels;
    FakeParts clients, precomputations, stream;
    FakeParts* namespace_limits = nullptr;
    bool shares_keys = false;
    FakeParts* sites = nullptr;
    FakeParts* feeds = nullptr;
    FakeParts* partial_flushes = nullptr;
    FakeParts* tier = nullptr;
    FakeParts* stores = nullptr;
    FakeParts* cluster = nullptr;
};

Status check_reservation(FakeServer& /*server*/, Session& /*session*/, const Call& /*call*/) { return {}; }

Status check_older_voters(const FakeParts& /*replicator*/, Footprint& /*footprint*/) { return {}; }

bool is_listed_voter(FakeServer& /*server*/, const Session& /*session*/) { return false; }

Error redirect_to_primary(FakeServer& /*server*/, Session& /*session*/, const Call& /*call*/,
                          const ErrorText& otherwise) {
    return otherwise;
}

constexpr CommandSpec kServerRows[] = {
    {.name = "exec", .arity = exactly(1), .flags = Flag::loading | Flag::stale | Flag::unqueued | Flag::runs_queue},
    {.name = "select", .arity = exactly(2), .flags = Flag::loading | Flag::stale | Flag::selects_db},
    {.name = "replicaof", .arity = exactly(3), .flags = Flag::admin | Flag::stale},
    {.name = "eval", .arity = at_least(2), .flags = Flag::stale | Flag::may_replicate | Flag::runs_script},
};

struct AdmissionFixture {
    AdmissionFixture() {
        session.rights = users.find("default");
        session.authenticated = session.is_eventual = true;
        request.script = &script;
    }

    Call& call(std::vector<Bytes> arguments) {
        const std::vector<Bytes>& kept = words.emplace_back(std::move(arguments));
        return calls.emplace_back(Call{.words = kept, .command = registry.find(kept[0])});
    }
    void queue(std::vector<Bytes> arguments) {
        if (!session.transaction) session.transaction = std::make_unique<Transaction>();
        Transaction& transaction = *session.transaction;
        Call& queued = call(std::move(arguments));
        transaction.open = true;
        transaction.queue.lend(queued);
        transaction.flags = transaction.flags | queued.command->flags();
        transaction.missing_flags = transaction.missing_flags | ~queued.command->flags();
        transaction.selected = database_after(queued, transaction.selected, server.keyspace.count());
    }
    Footprint& describe(std::vector<Bytes> arguments) {
        request.footprint.describe(call(std::move(arguments)), 0, session.transaction.get());
        return request.footprint;
    }
    // "pass", "wait", or the code of the error.
    template <Origin kOrigin>
    std::string verdict(std::vector<Bytes> arguments) {
        const Call& asked = describe(std::move(arguments)).call();
        const Verdict found = Checks::check<kOrigin>(server, session, asked, request);
        if (found != Verdict::refuse) return found == Verdict::pass ? "pass" : "wait";
        const Bytes text = request.refusal.error().text();
        return std::string{text.substr(0, text.find(' '))};
    }
    // For a client, a queued command during EXEC, a script, a resumed request and the replication stream.
    test::Strings verdicts(const std::vector<Bytes>& arguments) {
        return {verdict<Origin::client>(arguments), verdict<Origin::exec>(arguments),
                verdict<Origin::script>(arguments), verdict<Origin::resumed>(arguments),
                verdict<Origin::replication>(arguments)};
    }
    // "db key" for each.
    test::Strings written_keys(std::vector<Bytes> arguments) {
        test::Strings out;
        for (const auto& key : describe(std::move(arguments)).written_keys())
            out.push_back(std::to_string(key.db) + " " + std::string{key.name});
        return out;
    }

    static Registry make_registry() {
        Registry all;
        add_data_commands(all);
        all.add(kServerRows);
        return all;
    }

    FakeServer server;
    Registry registry = make_registry();
    acl::Users users{registry, server.settings.acl};
    Session session{1};
    ScriptState script;
    Request request{server.keyspace, [](const Call& of_script) { return of_script.command->flags(); }};
    std::deque<std::vector<Bytes>> words;
    std::deque<Call> calls;
};

TEST_CASE_METHOD(AdmissionFixture, "admission: each state restricts a write from each origin that can be restricted") {
    REQUIRE(Checks::admits_simple_run(server, session));
    REQUIRE_FALSE(Checks::checks_simple_calls(server, session));
    REQUIRE(verdicts({"set", "k", "v"}) == test::Strings(5, "pass"));
    test::Strings expected;
    SECTION("no permission") {
        session.rights = nullptr;
        expected = {"NOPERM", "NOPERM", "NOPERM", "NOPERM", "pass"};
    }
    SECTION("locked keys") {
        server.migrations.is_on = true;
        expected = {"wait", "pass", "pass", "wait", "pass"};
    }
    SECTION("maxmemory") {
        server.data.memory.max_bytes = 1;
        server.evictor.is_on = true;
        expected = {"OOM", "pass", "OOM", "OOM", "pass"};
    }
    SECTION("a failed snapshot") {
        server.snapshots.is_on = true;
        expected = {"MISCONF", "pass", "MISCONF", "MISCONF", "pass"};
    }
    SECTION("a read-only replica") {
        server.replicator.write_refusal = &errors::kReadOnly;
        expected = {"READONLY", "pass", "READONLY", "READONLY", "pass"};
    }
    SECTION("a stale replica") {
        server.replicator.read_refusal = &errors::kMasterDown;
        expected = {"MASTERDOWN", "pass", "ERR", "MASTERDOWN", "pass"};
    }
    SECTION("loading") {
        server.loading.is_on = true;
        expected = {"LOADING", "pass", "pass", "LOADING", "pass"};
    }
    SECTION("CLIENT PAUSE") {
        server.pause.begin(Pause::Mode::writes, 1);
        expected = {"wait", "pass", "pass", "wait", "wait"};
    }
    SECTION("the pause of a failover") {
        server.pause.hold(Pause::Reason::failover);
        expected = {"wait", "pass", "pass", "wait", "pass"};
    }
    SECTION("a failed audit log") {
        server.audit.is_on = true;
        expected = {"MISCONF", "pass", "MISCONF", "MISCONF", "pass"};
    }
    CHECK(verdicts({"set", "k", "v"}) == expected);
    const bool runs_unchecked = Checks::admits_simple_run(server, session) &&
                                Checks::admits_simple_call(server, session, call({"set", "k", "v"}));
    CHECK_FALSE(runs_unchecked);
}

TEST_CASE_METHOD(AdmissionFixture, "admission: only a client's own request parks it") {
    server.migrations.is_on = true;
    CHECK(verdict<Origin::resumed>({"set", "k", "v"}) == "wait");
    CHECK(session.parked == Parked::no);
    CHECK(verdict<Origin::client>({"set", "k", "v"}) == "wait");
    CHECK(session.parked == Parked::deferred);
}

TEST_CASE_METHOD(AdmissionFixture, "admission: EXEC is allowed only where all of its commands are") {
    server.replicator.read_refusal = &errors::kMasterDown;
    queue({"select", "1"});
    CHECK(verdict<Origin::client>({"exec"}) == "pass");
    queue({"get", "k"});
    CHECK(verdict<Origin::client>({"exec"}) == "MASTERDOWN");
}

TEST_CASE_METHOD(AdmissionFixture,
                 "admission: a script relies on the eviction before it, and finishes once it has written") {
    server.data.memory.max_bytes = 1;
    server.evictor.is_on = server.snapshots.is_on = true;
    CHECK(verdict<Origin::client>({"eval", "script"}) == "pass");
    CHECK(verdict<Origin::script>({"set", "k", "v"}) == "OOM");
    CHECK(verdict<Origin::script>({"del", "k"}) == "MISCONF");
    script.has_written = true;
    CHECK(verdict<Origin::script>({"set", "k", "v"}) == "pass");
    CHECK(server.reclaimer.calls == 1);
}

TEST_CASE_METHOD(AdmissionFixture, "admission: a loading replica takes REPLICAOF in a transaction") {
    server.loading.is_on = server.role.is_replica = true;
    queue({"replicaof", "no", "one"});
    CHECK(verdict<Origin::client>({"exec"}) == "pass");
    queue({"get", "k"});
    CHECK(verdict<Origin::client>({"exec"}) == "LOADING");
}

TEST_CASE_METHOD(AdmissionFixture, "footprint: keys are in the database that is selected when their command runs") {
    queue({"set", "a", "v"});
    queue({"select", "2"});
    queue({"select", "9999"});
    queue({"get", "only-read"});
    queue({"move", "b", "3"});
    CHECK(written_keys({"incr", "c"}) == test::Strings{"2 c"});
    CHECK_FALSE(request.footprint.runs());
    CHECK(written_keys({"exec"}) == test::Strings{"0 a", "2 b", "3 b"});
    CHECK(request.footprint.runs());
    CHECK_FALSE(request.footprint.writes_undeclared_keys());
    queue({"flushdb"});
    CHECK(describe({"exec"}).writes_undeclared_keys());
}

TEST_CASE_METHOD(AdmissionFixture, "footprint: a write includes the keys that its values are linked to") {
    server.data("TS.CREATE raw");
    server.data("TS.CREATE hourly");
    REQUIRE(server.data("TS.CREATERULE raw hourly AGGREGATION avg 3600000") == "+OK\r\n");
    CHECK(written_keys({"ts.add", "raw", "1", "1"}) == test::Strings{"0 raw", "0 hourly"});
    CHECK(written_keys({"ts.get", "raw"}).empty());
}

}  // namespace
}  // namespace keel::admission
