// SPDX-License-Identifier: BSD-3-Clause
//
// What a Sentinel reads of others: INFO and hello messages.
#include <catch2/catch.hpp>

#include "sentinel/hello.h"
#include "sentinel/server_report.h"

namespace keel::sentinel {

TEST_CASE("sentinel: INFO of a primary and of a replica") {
    const ServerReport primary = ServerReport::read(
        "# Server\r\nrun_id:0123\r\n# "
        "Replication\r\nrole:master\r\nslave0:ip=10.0.0.2,port=6380,state=online,offset=5,lag=0\r\n"
        "slave1:ip=,port=6381\r\nslave_read_only:1\r\nmaster_replid:aa\r\nmaster_repl_offset:77\r\ndb0:keys=1,expires="
        "0\r\n");
    CHECK(primary.is_primary);
    CHECK(primary.run_id == "0123");
    CHECK(primary.replicas == std::vector<repl::Address>{{"10.0.0.2", 6380}});
    CHECK(primary.replid == "aa");
    CHECK(primary.offset == 77);
    CHECK(primary.has_keys);
    const ServerReport replica = ServerReport::read(
        "role:slave\nmaster_host:10.0.0.1\nmaster_port:6379\nmaster_link_status:up\nslave_repl_offset:9\nslave_"
        "priority:0\n");
    CHECK(!replica.is_primary);
    CHECK(replica.primary == repl::Address{"10.0.0.1", 6379});
    CHECK(replica.link_up);
    CHECK(replica.offset == 9);
    CHECK(replica.priority == 0);
    CHECK(ServerReport::read("slave0:port=99999999999\r\n:\r\n\r\nslave_priority:-5\r\n").replicas.empty());
}

TEST_CASE("sentinel: the pause that Valkey reports during FAILOVER is not that of a client") {
    CHECK(ServerReport::read("paused_timeout_milliseconds:6995\r\n").pause_left_ms == 6995);
    CHECK(ServerReport::read("paused_timeout_milliseconds:9223370237766901398\r\n").pause_left_ms == 0);
}

TEST_CASE("sentinel: a server began empty only if INFO proves it") {
    const auto began_empty = [](const std::string& lines) { return ServerReport::read(lines).began_empty; };
    const std::string with_keys = "role:master\ndb0:keys=10,expires=0\n";
    CHECK(began_empty("role:master\naof_enabled:1\n"));
    CHECK(began_empty(with_keys + "aof_enabled:0\nrdb_last_load_keys_loaded:0\n"));
    CHECK(began_empty(with_keys + "aof_enabled:1\nmaster_history_began_empty:1\n"));
    CHECK(!began_empty(with_keys));
    CHECK(!began_empty(with_keys + "aof_enabled:0\nrdb_last_load_keys_loaded:1\n"));
    CHECK(!began_empty(with_keys + "aof_enabled:1\nrdb_last_load_keys_loaded:0\n"));
}

TEST_CASE("sentinel: a hello is read as it was written, and nothing else is one") {
    const std::string id(40, 'a');
    const Hello hello{{"10.0.0.1", 26379}, id, 7, "group", {"10.0.0.2", 6379}, 5};
    const auto read = Hello::parse(hello.text());
    REQUIRE(read);
    CHECK(read->text() == hello.text());
    CHECK(hello.text() == "10.0.0.1,26379," + id + ",7,group,10.0.0.2,6379,5");
    const std::vector<std::string> others{"",
                                          std::string(7, ','),
                                          std::string(5000, 'x'),
                                          hello.text() + ",",
                                          "h,1," + id + ",1,g,h,1",
                                          "h,0," + id + ",1,g,h,1,1",
                                          "h,1,x,1,g,h,1,1",
                                          "h,1," + id + ",-1,g,h,1,1",
                                          "h,1," + id + ",1,g\n,h,1,1",
                                          "h,1," + id + ",9999999999999999999,g,h,1,1"};
    for (const std::string& other : others) {
        CHECK(!Hello::parse(other));
    }
}

}  // namespace keel::sentinel
