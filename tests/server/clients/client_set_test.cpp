// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/client_set.h"

#include <unistd.h>
#include <catch2/catch.hpp>
#include <string>

#include "server/turn_end.h"
#include "tests/support/whole_server.h"

using namespace keel;

TEST_CASE("clients: requests that were read run, though their client breaks the connection in the same turn") {
    WholeServer keel;
    const int client = keel.connect();
    std::string pings = "PING\r\n";  // padded to the size of one read, so that the next iteration reads again
    pings.insert(0, 32 * 1024 - pings.size(), ' ');
    keel.say(client, pings);
    end_turn(*keel.server);
    keel.send(client, "SET last words\r\n");
    ::close(client);  // with replies unread: the server's second read says that the connection is reset
    keel.turn();
    end_turn(*keel.server);
    CHECK(keel.server->clients.count() == 0);

    const int other = keel.connect();
    keel.say(other, "GET last\r\n");
    end_turn(*keel.server);
    CHECK(keel.heard(other) == "$5\r\nwords\r\n");
    ::close(other);
}
