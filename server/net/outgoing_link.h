// SPDX-License-Identifier: BSD-3-Clause
//
// A connection to another server: bytes out, bytes in, over Asio. Its owner is told that there is news and then looks; nothing
// happens to anybody's data in between. Either this server opens it, or it was accepted (the bus of a cluster).
//
//     connect() -> resolving -> connecting -> open -> ended
//                     `-------------`--------------> ended: error() says why
//     accepted ------------------------------> open
//
// Always true:
//   1. `news` is called on the loop's thread, at any point where the loop polls Asio, a script that runs for long
//      included: it may note that there is news, no more.
//   2. What was received is kept until it was consumed; above `most_received` no more is read.
//   3. After its end, or its owner's, nothing is called any more.
//   4. Only a name is looked up in the background; an address is not.
//   5. Bytes are received only while the loop polls Asio, and `news` is called for all of them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

class Poller;
class TlsChannel;

class OutgoingLink {
  public:
    enum class State : std::uint8_t { resolving, connecting, open, ended };
    static constexpr std::size_t kMostReceived = 64 * 1024;

    // Only the Dialer constructs a link, and then calls one of connect(), adopt() and fail(). `tls` is null for plain text.
    OutgoingLink(Poller& poller, std::function<void()> news, std::size_t most_received, std::unique_ptr<TlsChannel> tls,
                 int keepalive_s);
    ~OutgoingLink();
    OutgoingLink(const OutgoingLink&) = delete;
    OutgoingLink& operator=(const OutgoingLink&) = delete;

    // `port` may be anything. `source` is the value of bind-source-addr.
    void connect(const std::string& host, const std::string& port, std::string source);
    // Takes ownership of an accepted socket.
    void adopt(int accepted);
    void fail(std::string why);

    [[nodiscard]] State state() const;
    [[nodiscard]] bool uses_tls() const;
    // Whether it ever was open: else it ended while it connected.
    [[nodiscard]] bool was_open() const;
    // Whether it ended before there was an address to connect to.
    [[nodiscard]] bool unresolved() const;
    // The address that it last tried; empty: none yet.
    [[nodiscard]] std::string address() const;
    // This side's address, once it is open; empty: not yet.
    [[nodiscard]] std::string local_address() const;
    // The socket, while the link is open.
    [[nodiscard]] int descriptor() const;
    // Why it ended.
    [[nodiscard]] const std::string& error() const;

    // To be said at once: the link ends when the other machine confirms nothing that was sent for so long. (A process that stands
    // still on a machine that is alive is another matter.)
    void end_unconfirmed_after(int ms);

    // Sends, when it is open.
    void send(std::string bytes);
    [[nodiscard]] std::size_t unsent() const;
    [[nodiscard]] Bytes received() const;
    void consume(std::size_t bytes);
    // What was received does not do: more is read beyond `most_received`, until something is consumed.
    void want_more();
    // Bytes received so far.
    [[nodiscard]] std::uint64_t received_bytes() const;
    // Grows whenever something moved.
    [[nodiscard]] std::uint64_t progress() const;

  private:
    struct Socket;
    std::shared_ptr<Socket> socket_;
};

}  // namespace keel
