// SPDX-License-Identifier: BSD-3-Clause
//
// A blocking RESP2 client for command-line tools, over TCP, TLS or a Unix socket.
//
//     KEEL_TRY(const Connector connector, Connector::create(options));
//     KEEL_TRY(const auto connection, connector.connect(address));      // authenticated
//     KEEL_TRY(const ReplyValue reply, connection->send({"PING"}));
//
// Invariants:
//   1. Connecting, and each read and write, ends after ConnectionOptions::timeout_s.
//   2. An error reply is a value. After an Error, the connection must be discarded.
//   3. No Error contains the password.
//
// The program must ignore SIGPIPE, which OpenSSL's writes can raise.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "protocol/resp/reply_reader.h"
#include "tools/client/address.h"
#include "tools/client/connection_options.h"

struct ssl_st;
struct ssl_ctx_st;

namespace keel::client {

using Command = std::vector<std::string>;

class Connection {
  public:
    // Takes ownership of a connected socket.
    Connection(int socket, std::string ip) : socket_(socket), ip_(std::move(ip)) {}
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;
    ~Connection();

    // If `verified_name` is not empty, the server's certificate must be issued for that name or IP address.
    [[nodiscard]] Status start_tls(ssl_ctx_st& context, const std::string& server_name,
                                   const std::string& verified_name);
    [[nodiscard]] Result<ReplyValue> send(const Command& command);
    // The server's IP address.
    [[nodiscard]] const std::string& ip() const { return ip_; }
    // From now on, a read or a write fails if a signal interrupts it and the server stays silent for another second.
    void yield_to_signals() { yields_to_signals_ = true; }

    // ---- For pipelines, and for data that must not be held in memory as a whole

    [[nodiscard]] Status write(Bytes bytes);
    [[nodiscard]] Result<ReplyValue> receive();
    // What has been received and not consumed. Valid until the next read.
    [[nodiscard]] Bytes input() const { return Bytes{input_}.substr(consumed_); }
    void consume(std::size_t bytes) { consumed_ += bytes; }
    [[nodiscard]] Status read_more();
    // Whether read_more() has something to read or to report within this time.
    [[nodiscard]] bool wait_readable(int timeout_ms) const;

  private:
    template <typename Operation>
    Result<std::size_t> retry_on_signal(Operation operation);
    [[nodiscard]] Error io_error(int error_number) const;

    int socket_;
    std::string ip_;
    ssl_st* tls_ = nullptr;
    ReplyReader reader_;
    std::string input_;
    std::size_t consumed_ = 0;  // of input_
    bool yields_to_signals_ = false;
};

class Connector {
  public:
    // Loads the certificates.
    [[nodiscard]] static Result<Connector> create(ConnectionOptions options);

    // The certificate must match the server name of the options. Without one, it must match the host only with the
    // system's CAs: as in redis-cli, any certificate of a named CA is accepted. Cluster nodes are reached by address.
    [[nodiscard]] Result<std::unique_ptr<Connection>> connect(const Address& address) const;
    // Without TLS.
    [[nodiscard]] Result<std::unique_ptr<Connection>> connect_unix(const std::string& path) const;

  private:
    Status authenticate(Connection& connection) const;

    ConnectionOptions options_;
    std::shared_ptr<ssl_ctx_st> tls_;
};

}  // namespace keel::client
