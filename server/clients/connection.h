// SPDX-License-Identifier: BSD-3-Clause
//
// The socket of a session: input that is not a whole request yet, and output on its way.
//
//     socket -> [turn's shared buffer] -> parser -> requests          (nothing held back)
//            -> input + parser's progress          (a request is incomplete, or the session parked or had its share)
//            -> the parser's large block                              (a large argument)
//
// With TLS, what receive() gives was decrypted on the way, and what send() takes is encrypted (tls_channel.h).
//
// Always true:
//   1. An idle connection holds no input buffer: input is freed when it runs empty.
//   2. input begins where the current request begins.
//   3. A connection is freed only at the end of a turn (ClientSet::bury).
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include <map>
#include <memory>
#include <span>

#include "datatypes/encodings/prefetch.h"
#include "protocol/resp/request_parser.h"
#include "server/clients/batch_wait.h"
#include "server/clients/pending_input.h"
#include "server/session/session.h"

namespace keel {

class TlsChannel;

// Of TLS. `awaited`: nothing has been read yet.
enum class Handshake : std::uint8_t { none, awaited, begun };

// A client's session is always one of these (a script or a replica's link has a plain Session).
struct Connection final : Session {
    // `channel` is null where there is no TLS.
    Connection(std::uint64_t session_id, int socket, std::unique_ptr<TlsChannel> channel, const RequestLimits& limits,
               std::size_t share_bytes);
    ~Connection();

    // As recv and sendmsg, the latter of at most `most` bytes of the pieces.
    ssize_t receive(std::span<char> room);
    ssize_t send(std::span<iovec> pieces, std::size_t most);
    // There is something to be sent, or the socket has not taken yet what was.
    [[nodiscard]] bool has_output() const;
    // The server has postponed requests that it has read. They run even if the connection breaks, as they would have at once.
    [[nodiscard]] bool has_postponed_requests() const;

    // What the next send() returns, -errno for a failure, because a batch has sent already.
    static constexpr int kNotAhead = -0x7fffffff;
    int sent_ahead = kNotAhead;

    std::unique_ptr<TlsChannel> tls;
    PendingInput input;  // bytes of requests that did not run yet

    std::uint32_t events = 0;    // what epoll is asked for
    std::size_t output_mark;     // with so much output its next request waits: its share of a turn, or all it may hold
    bool ending = false;         // the peer closed its sending side: EPOLLRDHUP says nothing new
    bool output_queued = false;  // in the list of those to be written this turn, or as soon as there is a share left
    bool resumed = false;        // in the list of those to be served without news: it holds input that may run
    bool rereads = false;        // in the same list: its socket was not read empty
    bool unread = false;         // the same, but it is not in the list: it is read when it goes on
    bool hung_up = false;        // EPOLLRDHUP was seen: behind what is read stands the end
    bool has_waited = false;     // its current requests may have waited while it was parked
    bool more_behind =
        false;  // that end, or what a read can't reach: it stops at an urgent byte or a passed descriptor
    bool large_unknown = false;  // in the list of those who have not authenticated and hold a large request
    bool held = false;           // in the list of those whose output waits for the disk
    bool buried = false;         // in the list of those to be freed
    // With I/O threads (io_offload.h):
    bool reading = false;    // a thread receives for it, or what it received was not looked at yet
    bool sending = false;    // a thread sends its output
    bool news = false;       // meanwhile there was more to read,
    bool more_said = false;  //   or to write

    Handshake handshake = Handshake::none;
    std::uint8_t large_copies = 1;  // how many times the command holds `large_bytes` in memory

    RequestParser parser;
    BatchWait::Arrivals arrivals;
    Bytes refusal;  // it is told this, and closed, as soon as its TLS stands
    std::size_t accounted = 0;   // memory of this one in the sum of all
    std::int64_t began_ms = 0;   // see ClientLimits::is_overdue(); 0: it holds nothing unfinished
    std::size_t large_bytes = 0;  // of large arguments that are not complete, or whose command waits
    std::size_t oversized_bytes = 0;  // see oversized_requests.h
};

// By client id.
using ConnectionMap = std::map<std::uint64_t, std::unique_ptr<Connection>>;

[[nodiscard]] inline Connection& connection_of(Session& session) { return static_cast<Connection&>(session); }

// Whether its next read can go to a shared buffer: it is not parked, and has no pending input or large argument.
[[nodiscard]] inline bool reads_shared(Connection& connection) {
    return connection.input.empty() && connection.parked == Parked::no && !connection.resumed &&
           connection.parser.wanted().empty();
}

// Nothing to run and nothing to send.
[[nodiscard]] inline bool has_nothing_left(const Connection& connection) {
    return !connection.buried && !connection.resumed && connection.parked == Parked::no && connection.input.empty() &&
           !connection.has_output();
}

// What each request touches has left the nearest caches since the connection's last turn. It stands at the beginning of the
// session, and from `sent_ahead` to the parser's stage.
inline void prefetch_hot(const Connection& connection) {
    prefetch_between(&connection, &connection.input_bytes);
    prefetch_between(&connection.sent_ahead, &connection.parser);
    prefetch(&connection.parser, sizeof(RequestLimits));
}

}  // namespace keel
