// SPDX-License-Identifier: BSD-3-Clause
#include <fmt/core.h>
#include <openssl/ssl.h>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include <array>

#include "server/otlp/http_client.h"
#include "server/process/version.h"

namespace keel::otlp {

namespace {

namespace http = boost::beast::http;
using ResponseParser = http::response_parser<http::string_body>;

// Reads the responses to one request: any interim ones, and the final one.
class ResponseReader {
  public:
    explicit ResponseReader(CollectorSocket& socket) : socket_(socket) {}

    Status read(ResponseParser& parser) {
        parser.header_limit(kMaxBytes);
        parser.body_limit(kMaxBytes);
        while (!parser.is_done()) {
            boost::system::error_code error = http::error::need_more;
            if (!input_.empty()) {
                error = {};
                input_.erase(0, parser.put(boost::asio::buffer(input_), error));
            }
            if (!error) continue;
            if (error != http::error::need_more)
                return Error{fmt::format("invalid HTTP response ({}); is this the port for gRPC?", error.message())};
            KEEL_TRY(receive_more());
        }
        return {};
    }

    [[nodiscard]] bool has_unread_input() const { return !input_.empty(); }

  private:
    static constexpr std::uint32_t kMaxBytes = 65'536;

    Status receive_more() {
        std::array<char, SSL3_RT_MAX_PLAIN_LENGTH> buffer;
        KEEL_TRY(const std::size_t size, socket_.read(buffer));
        if (size == 0) return Error{"the collector closed the connection"};
        received_bytes_ += size;
        if (received_bytes_ > kMaxBytes) return Error{"the response exceeds 64 KiB"};
        input_.append(buffer.data(), size);
        return {};
    }

    CollectorSocket& socket_;
    std::string input_;
    std::size_t received_bytes_ = 0;
};

}  // namespace

HttpClient::HttpClient(const Destination& destination, std::function<bool()> is_cancelled)
    : destination_(destination), socket_(std::move(is_cancelled)) {
    if (destination.uses_system_cas) SSL_CTX_set_default_verify_paths(destination.tls.get());
}

Result<Response> HttpClient::post(Bytes json) {
    socket_.set_deadline(SteadyClock::now() + std::chrono::seconds{10});
    if (!socket_.is_idle()) {
        KEEL_TRY(socket_.connect(destination_));
    }
    Status sent = socket_.write(fmt::format(
        "POST {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: keel/{}\r\nContent-Type: application/json\r\n"
        "Content-Length: {}\r\n{}\r\n",
        destination_.url.target, destination_.url.authority, kKeelVersion, json.size(), destination_.headers));
    if (sent) sent = socket_.write(json);
    // Also after a failed write: a collector may refuse a request without reading it.
    Result<Response> response = receive();
    if (!sent) socket_.close();
    return response;
}

Result<Response> HttpClient::receive() {
    ResponseReader reader{socket_};
    while (true) {
        ResponseParser parser;
        Status read = reader.read(parser);
        auto& message = parser.get();
        const bool is_interim = message.result_int() < 200;
        if (read && is_interim) continue;
        if (!read || !parser.keep_alive() || reader.has_unread_input()) socket_.close();
        // The status decides, even if the body ends with the connection, or is too large.
        const bool has_status = parser.is_header_done() || message.count(http::field::content_length) != 0;
        if (!read && (is_interim || !has_status)) return std::move(read).error();
        return Response{.status = message.result_int(),
                        .retry_after = std::string{message[http::field::retry_after]},
                        .content_type = std::string{message[http::field::content_type]},
                        .body = std::move(message.body())};
    }
}

}  // namespace keel::otlp
