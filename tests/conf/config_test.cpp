// SPDX-License-Identifier: BSD-3-Clause
//
// CONFIG GET and CONFIG SET: patterns, all or nothing, hooks, and the exact refusals.
#include "conf/config.h"

#include <catch2/catch.hpp>

#include "conf/parameters.h"
#include "conf/settings/memory.h"
#include "conf/settings/network.h"
#include "conf/settings/process.h"
#include "conf/settings/tls.h"
#include "tests/support/fake_machine.h"

namespace keel {
namespace {

struct ConfigFixture {
    FakeMachine machine;
    Config config{machine, "keel test"};

    std::string set(std::initializer_list<std::pair<Bytes, Bytes>> pairs, Config::Caller caller = {}) {
        const std::vector<std::pair<Bytes, Bytes>> list{pairs};
        const Status status = config.set(list, caller);
        return status ? "OK" : std::string{status.error().text()};
    }
    std::vector<Config::Pair> get(std::initializer_list<Bytes> patterns) {
        return config.get(std::vector<Bytes>{patterns});
    }
    std::string value(Bytes name) {
        const auto found = get({name});
        return found.size() == 1 ? found[0].second : "(none)";
    }
};

using Pairs = std::vector<Config::Pair>;

TEST_CASE_METHOD(ConfigFixture, "config: get answers names and patterns, sorted and once each") {
    CHECK(get({"hz", "h?", "maxmemory-policy", "HZ*"}) == Pairs{{"hz", "10"}, {"maxmemory-policy", "noeviction"}});
    CHECK(get({"nothing", "no*thing"}).empty());
    CHECK(get({}).empty());
    CHECK(get({"HZ"}) == Pairs{{"HZ", "10"}});  // a name comes back as it was asked
    CHECK(get({"HZ", "hz"}).size() == 1);
    const auto all = get({"*"});
    CHECK(all.size() > 200);
    CHECK(std::is_sorted(all.begin(), all.end()));
}

TEST_CASE_METHOD(ConfigFixture, "config: a pattern shows aliases under their own names") {
    CHECK(get({"slave-pr*"}) == Pairs{{"slave-priority", "100"}});
    CHECK(get({"*-priority"}) == Pairs{{"replica-priority", "100"}, {"slave-priority", "100"}});
}

TEST_CASE_METHOD(ConfigFixture, "config: hidden parameters are answered by name only") {
    CHECK(value("rdb-key-save-delay") == "0");
    CHECK(get({"rdb-key-save-del*"}).empty());
}

TEST_CASE_METHOD(ConfigFixture, "config: set takes several parameters at once") {
    CHECK(set({{"hz", "50"}, {"MAXMEMORY", "1mb"}, {"slave-priority", "7"}}) == "OK");
    CHECK(config.settings().process.hz == 50);
    CHECK(config.settings().memory.max_bytes == 1 << 20);
    CHECK(value("replica-priority") == "7");
    CHECK(set({}) == "OK");
}

TEST_CASE_METHOD(ConfigFixture, "config: one refused value leaves all others alone") {
    CHECK(set({{"hz", "50"}, {"maxmemory-clients", "101%"}}) ==
          "ERR CONFIG SET failed (possibly related to argument 'maxmemory-clients') - percentage argument must be less "
          "or equal to 100");
    CHECK(config.settings().process.hz == 10);
    CHECK(set({{"hz", "50"}, {"bogus", "1"}}) == "ERR Unknown option or number of arguments for CONFIG SET - 'bogus'");
    CHECK(set({{"hz", "50"}, {"databases", "4"}}) ==
          "ERR CONFIG SET failed (possibly related to argument 'databases') - can't set immutable config");
    CHECK(set({{"hz", "50"}, {"Hz", "60"}}) ==
          "ERR CONFIG SET failed (possibly related to argument 'Hz') - duplicate parameter");
    CHECK(config.settings().process.hz == 10);
    // Under its name and again under its alias: as the peers, the last one counts.
    CHECK(set({{"slave-priority", "50"}, {"replica-priority", "60"}}) == "OK");
    CHECK(value("replica-priority") == "60");
}

TEST_CASE_METHOD(ConfigFixture, "config: guarded parameters need leave") {
    const std::string refusal =
        "ERR CONFIG SET failed (possibly related to argument 'dbfilename') - can't set protected config";
    CHECK(set({{"dbfilename", "x.rdb"}}) == refusal);
    CHECK(set({{"dbfilename", "x.rdb"}}, {.may_set_guarded = true}) == "OK");
    CHECK(value("dbfilename") == "x.rdb");
}

TEST_CASE_METHOD(ConfigFixture, "config: while loading some parameters wait, and that answer comes first") {
    const Config::Caller loading{.may_set_guarded = true, .loading = true};
    CHECK(set({{"hz", "x"}, {"appendonly", "yes"}}, loading) == "LOADING Redis is loading the dataset in memory");
    CHECK(set({{"hz", "20"}}, loading) == "OK");
}

TEST_CASE_METHOD(ConfigFixture, "config: dir is entered, and shown as an absolute path") {
    const Config::Caller trusted{.may_set_guarded = true};
    CHECK(value("dir") == "/srv");
    CHECK(set({{"dir", "./data"}}, trusted) == "OK");
    CHECK(machine.here == "/srv/data");
    CHECK(value("dir") == "/srv/data");
    CHECK(set({{"dir", "/nope"}}, trusted) ==
          "ERR CONFIG SET failed (possibly related to argument 'dir') - No such file or directory");
    CHECK(value("dir") == "/srv/data");
    CHECK(set({{"dir", ""}}, trusted) ==
          "ERR CONFIG SET failed (possibly related to argument 'dir') - dir can't be empty");
}

// Records its calls. It rejects hz 13, and cannot listen on port 1.
struct HandledConfig : ConfigFixture, Config::Handler {
    HandledConfig() { config.set_handler(this); }

    [[nodiscard]] Status validate(const SettingsView& settings) const override {
        return settings.process.hz == 13 ? Status{Error{"hz is unlucky"}} : Status{};
    }
    Status run_hook(Hook hook) override {
        const SettingsView& settings = config.settings();
        if (hook == Hook::oom_score) calls.push_back("oom " + value("oom-score-adj") + " in " + machine.here);
        if (hook == Hook::tls) calls.push_back("tls " + settings.tls.cert_file);
        if (hook == Hook::ports) calls.push_back("ports " + value("port") + " " + value("tls-port"));
        return hook == Hook::ports && settings.network.port == 1 ? Status{Error{"taken"}} : Status{};
    }
    void apply(std::span<const Hook> hooks) override { calls.push_back("apply " + std::to_string(hooks.size())); }
    [[nodiscard]] Status check_restart() const override { return {}; }

    Words take_calls() { return std::exchange(calls, {}); }

    Words calls;
};

TEST_CASE_METHOD(HandledConfig,
                 "config: a hook runs once and in its order if a setting of it changes, and apply() always") {
    CHECK(set({{"port", "7000"}, {"tls-port", "7001"}}) == "OK");
    CHECK(take_calls() == Words{"tls ", "ports 7000 7001", "apply 2"});
    CHECK(set({{"port", "7000"}, {"hz", "20"}}) == "OK");
    CHECK(take_calls() == Words{"apply 0"});
}

TEST_CASE_METHOD(HandledConfig, "config: a certificate named again is read again") {
    CHECK(set({{"tls-cert-file", "a.pem"}}) == "OK");
    CHECK(set({{"tls-cert-file", "a.pem"}}) == "OK");
    CHECK(calls == Words{"tls a.pem", "apply 1", "tls a.pem", "apply 1"});
}

TEST_CASE_METHOD(HandledConfig, "config: invalid settings reach no hook, and the error names their cause") {
    CHECK(set({{"port", "7000"}, {"HZ", "13"}}) ==
          "ERR CONFIG SET failed (possibly related to argument 'HZ') - hz is unlucky");
    CHECK(calls.empty());
    CHECK(value("port") == "6379");
}

TEST_CASE_METHOD(HandledConfig, "config: a hook that refuses undoes everything, in the hooks before it too") {
    CHECK(set({{"oom-score-adj", "absolute"}, {"dir", "data"}, {"port", "1"}, {"hz", "3"}},
              {.may_set_guarded = true}) == "ERR CONFIG SET failed (possibly related to argument 'port') - taken");
    CHECK(calls == Words{"oom absolute in /srv/data", "ports 1 0", "ports 6379 0", "oom no in /srv"});
    CHECK(machine.here == "/srv");
    CHECK(value("dir") == "/srv");
    CHECK(value("hz") == "10");
}

TEST_CASE("config: a definition that omits its secrecy, agreement or application does not compile") {
    STATIC_REQUIRE(std::is_constructible_v<Traits, Secrecy, Agreement, Application>);
    STATIC_REQUIRE_FALSE(std::is_default_constructible_v<Traits>);
    STATIC_REQUIRE_FALSE(std::is_constructible_v<Traits, ParameterFlag>);
    STATIC_REQUIRE_FALSE(std::is_constructible_v<Traits, Agreement, Application>);
    STATIC_REQUIRE_FALSE(std::is_constructible_v<Traits, Secrecy, Application>);
    STATIC_REQUIRE_FALSE(std::is_constructible_v<Traits, Secrecy, Agreement>);
    STATIC_REQUIRE_FALSE(std::is_constructible_v<Traits, Secrecy, Agreement, ParameterFlag>);
}

TEST_CASE_METHOD(ConfigFixture, "config: parts keep a reference to their struct") {
    const Memory& memory = config.settings().memory;
    CHECK(set({{"maxmemory", "5mb"}}) == "OK");
    CHECK(memory.max_bytes == 5 << 20);
    CHECK(set({{"maxmemory", "6mb"}, {"hz", "x"}}) != "OK");
    CHECK(memory.max_bytes == 5 << 20);
}

TEST_CASE_METHOD(ConfigFixture, "config: every parameter can be set to what it shows") {
    const Config::Caller trusted{.may_set_guarded = true};
    for (const auto& [name, shown] : get({"*"})) {
        INFO(name << " = " << shown);
        if (!find_parameter(name)->is_mutable()) continue;
        CHECK(set({{name, shown}}, trusted) == "OK");
        CHECK(value(name) == shown);
    }
}

}  // namespace
}  // namespace keel
