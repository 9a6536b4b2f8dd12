// SPDX-License-Identifier: BSD-3-Clause
#include "tools/client/view.h"

#include <catch2/catch.hpp>

namespace keel::client {

TEST_CASE("cluster view: addresses, roles, failures and open slots") {
    const auto view = parse_view(
        "a ::1:7001@17001,one.test master,fail - 0 0 1 disconnected 0-5 9\n"
        "h 10.0.0.9:7009@17009 handshake - 0 0 0 connected\n"
        "b :7002@17002 myself,master - 0 0 2 connected 6 [6->-a] [9-<-a]\n"
        "c :0@0 slave,fail?,noaddr a 0 0 1 disconnected\n");
    REQUIRE(view);
    REQUIRE(view->nodes.size() == 3);
    const NodeLine& a = view->nodes[0];
    CHECK(a.address.text() == "[::1]:7001");
    CHECK((a.bus_port == 17001 && a.hostname == "one.test" && a.is_failed && !a.is_connected));
    CHECK(view->self().id == "b");
    CHECK(ranges_text(view->self().open_slots) == "6,9");
    CHECK(ranges_text(view->assigned_slots()) == "0-6,9");
    const NodeLine& c = view->nodes[2];
    CHECK((c.is_replica && c.primary == "a" && c.is_suspected && !c.is_failed && c.address.host.empty()));
}

TEST_CASE("cluster view: invalid text is an error") {
    for (const char* const text :
         {"", "a :1@2 myself", "a :1@2 master - 0 0 1 connected", "a nowhere myself - 0 0 1 connected",
          "a :1@2 myself - 0 0 1 connected 16384", "a :1@2 myself - 0 0 1 connected [x->-b]"})
        CHECK_FALSE(parse_view(text));
}

}  // namespace keel::client
