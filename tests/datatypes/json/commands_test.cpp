// SPDX-License-Identifier: BSD-3-Clause
//
// The replies and effects of the JSON commands.
#include "conf/settings/memory.h"
#include "tests/datatypes/json/replicated_runner.h"

namespace keel::test {
namespace {

struct JsonCase {
    const char* before;   // the document at k, or nil
    const char* command;  // without "JSON."
    const char* reply;
    const char* after = nullptr;  // null: the command must not report a change
};

void run_json_cases(std::span<const JsonCase> cases, bool from_valkey = false) {
    ReplicatedRunner keel;
    keel.primary.caller.is_obeyed = keel.primary.caller.replays_peer = keel.primary.caller.replays_valkey = from_valkey;
    keel("SET text 1");
    for (const JsonCase& each : cases) {
        CAPTURE(each.before, each.command);
        keel("DEL k");
        if (Bytes{each.before} != "nil") keel(std::string{"JSON.SET k $ "} + each.before);
        keel("EXPIRE k 100");
        CHECK(keel(std::string{"JSON."} + each.command) == each.reply);
        CHECK(keel.primary.touched() == (each.after != nullptr ? Strings{"k"} : Strings{}));
        CHECK(keel.document("k") == (each.after != nullptr ? each.after : each.before));
        CHECK(keel("EXISTS other") == ":0");
    }
}

TEST_CASE("json: text is normalized as in Redis, and invalid text is refused") {
    constexpr JsonCase kCases[] = {
        {"nil", "SET k $ [1e2,1.10,-0,-0.0,1e-999,1e15,1e16,1e-5,1e-6]", "+OK",
         "[100.0,1.1,-0.0,-0.0,0.0,1000000000000000.0,1e16,0.00001,1e-6]"},
        {"nil", "SET k $ 12345678901234567890123", "+OK", "1.2345678901234568e22"},
        {"nil", "SET k $ [18446744073709551615,-9223372036854775808]", "+OK",
         "[18446744073709551615,-9223372036854775808]"},
        {"nil", R"(SET k $ "\u00e9\/\u0001\n\ud83d\ude00")", "+OK", R"("é/\u0001\n😀")"},
        {"nil", R"(SET k $ {"a":1,"b":2,"a":3})", "+OK", R"({"a":3,"b":2})"},
        {"1", "SET k $ x", "-expected value at line 1 column 1"},
        {"1", "SET k $ [1", "-EOF while parsing a value at line 1 column 2"},
        {"1", "SET k $ []]", "-trailing characters at line 1 column 3"},
        {"1", "SET k $ 1e999", "-number out of range at line 1 column 5"},
    };
    run_json_cases(kCases);
}

TEST_CASE("json: reads follow the conventions of legacy paths and JSONPath") {
    constexpr JsonCase kCases[] = {
        {R"({"a":1,"b":{"a":2}})", "GET k ..a", "1"},
        {R"({"a":1,"b":{"a":2}})", "GET k a $..a a", R"({"a":[1],"$..a":[1,2]})"},
        {R"({"a":1,"b":2})", "GET k NOESCAPE .b a", R"({".b":2,"a":1})"},
        {R"({"a":[1,{}]})", "GET k INDENT > NEWLINE / SPACE _", R"({/>"a":_[/>>1,/>>{}/>]/})"},
        {R"({"a":1})", "GET k $.a*2", "[2]"},
        {"{}", "GET k .x", "-ERR Path does not exist"},
        {"{}", "GET k $.x", "[]"},
        {"{}", "GET text", "-Existing key has wrong Redis type"},
        {"[1]", "MGET k text other $[0]", "*3 [1] nil nil"},
        {"[1,1.5,null]", "TYPE k $.*", "*3 integer number null"},
        {R"(["é",1])", "STRLEN k $.*", "*2 :2 nil"},
        {"[]", "STRLEN k", "-WRONGTYPE wrong type of path value - expected string"},
        {R"([[1],{"a":1}])", "ARRLEN k $.*", "*2 :1 nil"},
        {R"([[1],{"a":1}])", "OBJKEYS k $.*", "*2 nil *1 a"},
        {"{}", "OBJLEN k .x", "nil"},
        {"nil", "OBJLEN k $", "-ERR Path does not exist or not an object"},
        {R"({"a":[true,1.5]})", "RESP k", "*3 +{ a *3 +[ +true 1.5"},
        {"[3.0,3,3]", "ARRINDEX k . 3", ":1"},
        {"[1,2,3]", "ARRINDEX k . 3 0 -1", ":-1"},
        {R"([0,{"a":1,"b":2}])", R"(ARRINDEX k $ {"b":2,"a":1})", "*1 :1"},
        {R"(["abc"])", "DEBUG MEMORY k $[0]", "*1 :4"},
    };
    run_json_cases(kCases);
}

TEST_CASE("json: SET replaces matches or creates one member") {
    constexpr JsonCase kCases[] = {
        {"nil", "SET k $.a 1", "-ERR new objects must be created at the root"},
        {"nil", "SET k $ 1 XX", "nil"},
        {"{}", "SET k $ 1 NX", "nil"},
        {"{}", "SET k $ 1 NX XX", "-ERR syntax error"},
        {"{}", "SET k $.a 1 NX", "+OK", R"({"a":1})"},
        {"{}", "SET k $.a.b 1", "nil"},
        {"[{}]", "SET k $.*.a 1", "-ERR wrong static path"},
        {R"([{},{"a":0}])", "SET k $.*.a 1", "+OK", R"([{},{"a":1}])"},
        {"[]", "SET k $[0] 1", "-ERR array index out of range"},
        {R"({"a":{"a":1},"b":{"a":2}})", "SET k $..a []", "+OK", R"({"a":[],"b":{"a":[]}})"},
        {"1", "SET k $ [[2049,0.1,1e-9],[2049],0.1] FPHA FP16", "+OK", "[[2048.0,0.0999755859375,0.0],[2049],0.1]"},
        {"1", "SET k $ [259.0] FPHA bf16", "+OK", "[260.0]"},
        {"1", "SET k $ [65520.0] FPHA FP16", "-value out of range for FP16"},
    };
    run_json_cases(kCases);
}

TEST_CASE("json: MSET applies all triplets in order, or none") {
    constexpr JsonCase kCases[] = {
        {"nil", "MSET k $ {} k $.a {} k $.a.b 1", "+OK", R"({"a":{"b":1}})"},
        {R"({"a":1})", "MSET k $.a 2 k $.b 3", "+OK", R"({"a":2,"b":3})"},
        {R"({"a":1})", "MSET k $.a {} k $.a.b 3 other $ 1 k $.x.y 1", "-ERR Path does not exist"},
        {R"({"a":1})", "MSET k $.b 2 k $ 1 text $ 1", "-Existing key has wrong Redis type"},
        {"1", "MSET k $ 2 k", "-ERR wrong number of arguments for 'json.mset' command"},
    };
    run_json_cases(kCases);
}

TEST_CASE("json: MERGE follows RFC 7396") {
    constexpr JsonCase kCases[] = {
        {R"({"a":"b"})", R"(MERGE k $ {"a":"c"})", "+OK", R"({"a":"c"})"},
        {R"({"a":"b"})", R"(MERGE k $ {"b":"c"})", "+OK", R"({"a":"b","b":"c"})"},
        {R"({"a":"b"})", R"(MERGE k $ {"a":null})", "+OK", "{}"},
        {R"({"a":1,"b":2,"c":3})", R"(MERGE k $ {"a":null,"c":[null]})", "+OK", R"({"b":2,"c":[null]})"},
        {R"({"a":{"b":"c"}})", R"(MERGE k $ {"a":{"b":"d","c":null}})", "+OK", R"({"a":{"b":"d"}})"},
        {R"({"a":[{"b":"c"}]})", R"(MERGE k $ {"a":[1]})", "+OK", R"({"a":[1]})"},
        {R"({"a":"b"})", R"(MERGE k $ ["c"])", "+OK", R"(["c"])"},
        {R"({"a":"foo"})", "MERGE k $ null", "+OK", "null"},
        {R"({"e":null})", R"(MERGE k $ {"a":1})", "+OK", R"({"e":null,"a":1})"},
        {"[1,2]", R"(MERGE k $ {"a":"b","c":null})", "+OK", R"({"a":"b"})"},
        {"{}", R"(MERGE k $ {"a":{"bb":{"ccc":null}}})", "+OK", R"({"a":{"bb":{}}})"},
        {"{}", R"(MERGE k $ {"a":null})", "+OK"},
        {"{}", "MERGE k $.b 8", "+OK", R"({"b":8})"},
        {R"({"a":{"x":1,"a":{"x":2}}})", R"(MERGE k $..a {"x":null})", "+OK", R"({"a":{"a":{}}})"},
    };
    run_json_cases(kCases);
}

TEST_CASE("json: updates handle repeated and nested matches, and fail as a whole") {
    constexpr JsonCase kCases[] = {
        {R"({"a":1,"b":2,"c":3})", "DEL k a", ":1", R"({"b":2,"c":3})"},
        {"[0,1,2,3,4]", "DEL k $[3,0,3,2]", ":3", "[1,4]"},
        {"[[0,1],[0,1]]", "FORGET k $..[0]", ":2", "[[1]]"},
        {R"({"a":{"b":1}})", "DEL k $..*", ":1", "nil"},
        {"{}", "DEL k $.a", ":0"},
        {R"([[1],2.5,"a",true,{}])", "CLEAR k $..*", ":2", R"([[],0,"a",true,{}])"},
        {"[[[]]]", "ARRINSERT k $..* 0 7", "*2 :2 :1", "[[7,[7]]]"},
        {"[[],[1]]", "ARRINSERT k $.* -1 7", "-ERR index out of bounds"},
        {"[[],1]", "ARRAPPEND k $[0,1,0] 7", "*3 :1 nil :2", "[[7,7],1]"},
        {"1", "ARRAPPEND k . 7", "-ERR Path does not exist or not an array"},
        {"[[1]]", "ARRPOP k $[0,0]", "*2 1 nil", "[[]]"},
        {"[1,2]", "ARRPOP k . -9223372036854775808", "1", "[2]"},
        {"[]", "ARRPOP k", "nil"},
        {"[1,2,3]", "ARRTRIM k . -2 -1", ":2", "[2,3]"},
        {"[1,2,3]", "ARRTRIM k . -1 0", ":0", "[]"},
        {"[1,2,3]", "ARRTRIM k . 0 9223372036854775807", ":3"},
        {"[[1,2],[3]]", "ARRTRIM k $.* -1 -1", "*2 :1 :1", "[[2],[3]]"},
        {R"([1,"a",1.5])", "NUMINCRBY k $[0,1,2,0] 100", "[101,null,101.5,201]", R"([201,"a",101.5])"},
        {"[9223372036854775807,1]", "NUMINCRBY k $.* 1", "-ERR numeric overflow"},
        {"1e308", "NUMMULTBY k . 10", "-ERR result is not a number"},
        {"[-2]", "NUMPOWBY k $[0] 63", "[-9223372036854775808]", "[-9223372036854775808]"},
        {"2", "NUMPOWBY k . 63", "-ERR numeric overflow"},
        {"4", "NUMPOWBY k . 0.5", "2.0", "2.0"},
        {R"("a")", R"(STRAPPEND k "b")", ":2", R"("ab")"},
        {"[true,1,false]", "TOGGLE k $.*", "*3 :0 nil :1", "[false,1,true]"},
        {"true", "TOGGLE k .", "false", "false"},
    };
    run_json_cases(kCases);
}

TEST_CASE("json: commands from Valkey follow Valkey's rules") {
    constexpr JsonCase kCases[] = {
        {R"({"a":1})", "DEL k a", ":1", "{}"},
        {R"(["a",true])", "CLEAR k $.*", ":2", R"(["",false])"},
        {"[1,2,3]", "ARRTRIM k . -1 1", ":2", "[1,2]"},
        {"[1,2,3]", "ARRTRIM k . 0 -1", ":0", "[]"},
        {"[]", "ARRINSERT k . -1 7", ":1", "[7]"},
        {"[1]", "NUMINCRBY k [0,0] 1", "2", "[2]"},
        {"9223372036854775807", "NUMINCRBY k . 1", "9.223372036854776e18", "9.223372036854776e18"},
        {R"([{},{"a":0}])", "SET k $.*.a 1", "+OK", R"([{"a":1},{"a":1}])"},
        {"[{}]", "MSET k $.*.a 1 k $.x.y 1", "+OK", R"([{"a":1}])"},
    };
    run_json_cases(kCases, true);
}

TEST_CASE("json: filters from Valkey select what Valkey selects") {
    constexpr JsonCase kCases[] = {
        {R"([{"a":1},{"a":2},{"a":"x"},{}])", "DEL k $[?(@.a!=1)]", ":1", R"([{"a":1},{"a":"x"},{}])"},
        {R"([{"a":1}])", "DEL k $[?(@.a!=null)]", ":0"},
        {"[true,false,1]", "DEL k $[?(@>false)]", ":1", "[false,1]"},
        {"[1,2,3]", "NUMINCRBY k $.*[?(@>1)] 1", "[3,4]", "[1,3,4]"},
        {"[1,[2],3]", "DEL k $[*][?(@>1)]", ":1", "[1,[2]]"},
        {R"({"a":1,"b":{"a":1}})", "SET k $[?(@.a==1)].a 2", "+OK", R"({"a":2,"b":{"a":1}})"},
        {R"({"a":1})", "SET k $[?(@.a==1)].b 2", "+OK", R"({"a":1,"b":2})"},
        {R"({"a":1})", "DEL k $[?(@.a==1)]", ":0"},
        {R"({"o":{"a":[1]}})", "DEL k $.o[?(@.a[0]==1)]", ":0"},
        {R"([{"a":[1]},{"a":1}])", "DEL k $[?(@.a[?(@==1)])]", ":1", R"([{"a":1}])"},
        {"[1,null]", "MSET k $[?(@!=1)] 5 k $[0] 2", "+OK", "[2,null]"},
    };
    run_json_cases(kCases, true);
}

TEST_CASE("json: writes with filters have the same effect on all replicas") {
    constexpr JsonCase kCases[] = {
        {R"([{"a":1},{"a":2},{}])", "DEL k $[?(@.a!=1)]", ":2", R"([{"a":1}])"},
        {"[null,null]", "DEL k $[?(@!=1)]", ":2", "nil"},
        {R"({"":1,"\"":1,"c":2})", "DEL k $[?(@==1)]", ":2", R"({"c":2})"},
        {"[[1,2],[3,4]]", "ARRTRIM k $[?(@!=1)] -1 -1", "*2 :1 :1", "[[2],[4]]"},
        {"[1,{}]", R"(MERGE k $[?(@!=1)] {"a":1})", "+OK", R"([1,{"a":1}])"},
        {R"({"a":1,"b":1})", "MSET k $[?(@==1)] {} k $.a.c 2", "+OK", R"({"a":{"c":2},"b":{}})"},
        {R"({"":1})", "MSET k $[?(@==1)] {} k $[''].c 2", "+OK", R"({"":{"c":2}})"},
    };
    run_json_cases(kCases);
}

TEST_CASE("json: an ambiguous path is replicated as the paths of its targets") {
    ReplicatedRunner keel;
    const std::pair<const char*, Strings> cases[] = {
        {"JSON.CLEAR k $[0].*", {"JSON.SET", "k", R"($[0]["n"])", "0"}},
        {"JSON.SET k $.*.n 2 XX", {"JSON.SET", "k", R"($[0]["n"])", "2"}},
        {"JSON.DEL k $[?(@.n!=1)]", {"JSON.DEL", "k", "$[1]"}},
    };
    for (const auto& [command, replicated] : cases) {
        keel(R"(JSON.SET k $ [{"n":1,"s":"x"},{}])");
        keel(command);
        REQUIRE(keel.primary.effects.rewrites().size() == 1);
        CHECK(keel.primary.effects.rewrites()[0].words == replicated);
    }
}

TEST_CASE("json: the paths of GET share a limit, and MGET reports an exceeded one") {
    ReplicatedRunner keel;
    keel("JSON.SET k $ " + nested_arrays(20));
    const std::string name(60'000, 'a');
    std::string paths;
    for (int i = 0; i < 5; ++i) paths += " $..*.." + name + std::to_string(i);
    CHECK(keel("JSON.GET k $..*.." + name) == "[]");
    CHECK(keel("JSON.GET k" + paths).starts_with("-ERR JSONPath needs too many"));
    CHECK(keel("JSON.MGET k $..*..*.." + name).starts_with("-ERR JSONPath needs too many"));
    CHECK(keel("JSON.MGET k .missing") == "*1 nil");
}

TEST_CASE("json: the triplets of MSET share a limit, except those from a primary") {
    ReplicatedRunner keel;
    std::string command = "JSON.MSET";
    for (int i = 0; i < 10; ++i) {
        const std::string key = " k" + std::to_string(i);
        keel("JSON.SET" + key + " $ " + nested_arrays(20));
        command += key + " $..*..[\"" + std::string(60'000, 'a') + "\",0] 1";
    }
    CHECK(keel(command).starts_with("-ERR JSONPath needs too many"));
    keel.primary.caller.is_obeyed = true;
    CHECK(keel(command) == "+OK");
}

TEST_CASE("json: a new root keeps the TTL, unless it comes from Valkey") {
    ReplicatedRunner keel;
    for (const bool from_valkey : {false, true}) {
        keel.primary.caller.replays_valkey = from_valkey;
        keel("JSON.SET k $ 1");
        keel("EXPIRE k 100");
        keel("JSON.SET k $ 2");
        CHECK(keel.primary.events() == Strings{"json.set k"});
        CHECK(keel("TTL k") == (from_valkey ? ":-1" : ":100"));
        CHECK(keel.document("k") == "2");
    }
}

TEST_CASE("json: RESP3 has numbers for arithmetic and a nested array for types") {
    CommandRunner keel{3};
    keel("JSON.SET k $ [1,0.5,null]");
    CHECK(keel("JSON.NUMINCRBY k $.* 1") == "*3\r\n:2\r\n,1.5\r\n_\r\n");
    CHECK(keel("JSON.TYPE k $") == "*1\r\n*1\r\n$5\r\narray\r\n");
    CHECK(keel("JSON.TYPE missing") == "*1\r\n_\r\n");
}

TEST_CASE("json: a write that would nest too deeply changes nothing") {
    ReplicatedRunner keel;
    CHECK(keel("JSON.SET k $ " + nested_arrays(128)).starts_with("-recursion limit exceeded"));
    keel("JSON.SET k $ [[{}],[]]");
    for (const char* command : {"SET k $[0][0] ", "SET k $[0][0].a ", "MERGE k $..* ", "ARRAPPEND k $.* "}) {
        CHECK(keel("JSON." + (command + nested_arrays(126))) == "-ERR recursion limit exceeded");
    }
    CHECK(keel.document("k") == "[[{}],[]]");
    CHECK(keel("JSON.ARRAPPEND k . " + nested_arrays(126)) == ":3");
    keel.primary.caller.is_obeyed = true;
    CHECK(keel("JSON.ARRAPPEND k . " + nested_arrays(511)) == ":4");
    CHECK(keel.primary.restore("copy", keel.primary.dump("k")) == "+OK\r\n");
}

TEST_CASE("json: many matches cannot multiply a value beyond the limits") {
    ReplicatedRunner keel;
    std::string document = "[0";
    for (int i = 0; i < 600; ++i) document += R"(,"",[])";
    keel("JSON.SET k $ " + (document += ']'));
    const std::string large = '"' + std::string(1 << 20, 'x') + '"';
    for (const Bytes command : {"JSON.SET", "JSON.MERGE", "JSON.ARRAPPEND", "JSON.STRAPPEND"}) {
        CHECK(keel.primary.run({command, "k", "$.*", large}) == "-ERR JSON document would exceed the maximum size\r\n");
    }
    CHECK(keel.primary.run({"JSON.GET", "k", "INDENT", large}).starts_with("-ERR"));
    keel.primary.memory.max_bytes = 10 << 20;
    CHECK(keel.primary.run({"JSON.SET", "k", "$[:20]", large}).starts_with("-OOM"));
    CHECK(keel.primary.run({"JSON.MSET", "k", "$[:6]", large, "k", "$[6:12]", large}).starts_with("-OOM"));
    CHECK(keel.document("k") == document);
}

}  // namespace
}  // namespace keel::test
