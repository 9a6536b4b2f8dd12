// SPDX-License-Identifier: BSD-3-Clause
#include "server/net/outgoing_link.h"

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <string>

#include "server/net/poller.h"
#include "server/net/tls_channel.h"

using namespace keel;

namespace {

// A link whose peer is the other end of a socket pair.
class LinkedPair {
  public:
    static constexpr std::size_t kMaxReceived = 1024;

    LinkedPair() {
        REQUIRE(socketpair(AF_UNIX, SOCK_STREAM, 0, ends_.data()) == 0);
        link_.adopt(ends_[0]);
        run_until_sleep();
    }
    ~LinkedPair() { ::close(ends_[1]); }
    LinkedPair(const LinkedPair&) = delete;
    LinkedPair& operator=(const LinkedPair&) = delete;

    OutgoingLink& link() { return link_; }
    // What the event loop does if no descriptor has a new event.
    void run_until_sleep() {
        while (poller_.may_have_more()) poller_.poll();
    }
    void send_from_peer(const std::string& bytes) {
        REQUIRE(::send(ends_[1], bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()));
        poller_.poll();
    }

  private:
    std::array<int, 2> ends_{};
    Poller poller_;
    OutgoingLink link_{poller_, [] {}, kMaxReceived, nullptr, 0};
};

}  // namespace

TEST_CASE("outgoing link: the event loop does not sleep while the socket would take queued bytes") {
    LinkedPair pair;
    pair.link().send("first");
    pair.link().send("second");
    pair.run_until_sleep();
    CHECK(pair.link().unsent() == 0);
}

TEST_CASE("outgoing link: the event loop does not sleep while the socket has bytes that the link has room for again") {
    LinkedPair pair;
    pair.send_from_peer(std::string(2 * LinkedPair::kMaxReceived, 'x'));
    pair.run_until_sleep();
    REQUIRE(pair.link().received().size() == LinkedPair::kMaxReceived);
    pair.link().consume(LinkedPair::kMaxReceived);
    pair.run_until_sleep();
    CHECK(pair.link().received().size() == LinkedPair::kMaxReceived);
}
