// SPDX-License-Identifier: BSD-3-Clause
//
// A closed-loop client for etcd's KV.Put: gRPC over HTTP/2 without TLS (RFC 9113), with a fixed number of concurrent
// calls on one connection. Each call is a stream.
//
//     frame:    | length u24 | type u8 | flags u8 | stream u32 | payload |
//     request:  HEADERS, DATA (END_STREAM) with | 0 | length u32 | PutRequest |
//     success:  HEADERS, DATA, HEADERS (END_STREAM)
//     error:    HEADERS (END_STREAM) without DATA, or RST_STREAM
//
// Reply headers are not decoded, so an error has no text. consistency_speed.py also checks the number of successes
// against etcd's revision. The send window is not tracked: the outstanding requests must stay well below 48 KB.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

#include "tools/bench_load/closed_loop_client.h"

namespace keel::bench {

class EtcdClient final : public ClosedLoopClient {
  public:
    EtcdClient(std::size_t concurrent_calls, Workload& workload, Results& results)
        : concurrent_calls_(concurrent_calls), workload_(workload), results_(results) {}

    void send_handshake(std::string& out) override {
        out += "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
        append_frame(out, kSettings, 0, 0, "");
    }

    void send_requests(std::string& out) override {
        for (; calls_.size() < concurrent_calls_; next_stream_ += 2) {
            append_frame(out, kHeaders, kEndHeaders, next_stream_, next_stream_ == 1 ? kFirstHeaders : kIndexedHeaders);
            append_frame(out, kData, kEndStream, next_stream_, put_request());
            calls_[next_stream_].sent = SteadyClock::now();
        }
    }

    std::size_t receive(std::string_view in, std::string& out) override {
        std::size_t used = 0;
        while (in.size() - used >= kFrameHeaderBytes) {
            const std::string_view frame = in.substr(used);
            const std::size_t length = read_integer(frame.substr(0, 3));
            if (frame.size() < kFrameHeaderBytes + length) break;
            handle_frame(frame[3], frame[4], read_integer(frame.substr(5, 4)), frame.substr(kFrameHeaderBytes, length),
                         out);
            used += kFrameHeaderBytes + length;
        }
        return used;
    }

    bool awaits_reply() const override { return !has_settings_ || !calls_.empty(); }

  private:
    struct Call {
        SteadyClock::time_point sent;
        bool has_response = false;
    };

    static constexpr char kData = 0, kHeaders = 1, kResetStream = 3, kSettings = 4, kPing = 6, kGoAway = 7,
                          kWindowUpdate = 8;
    static constexpr char kEndStream = 1, kAck = 1, kEndHeaders = 4;
    static constexpr std::size_t kFrameHeaderBytes = 9;
    static constexpr std::size_t kWindowUpdateBytes = 16384;  // a quarter of the initial window, as in grpc-go

    // HPACK (RFC 7541). The first request adds four headers to the dynamic table, and later ones refer to them.
    static constexpr std::string_view kFirstHeaders =
        "\x83\x86"                      // :method POST, :scheme http
        "\x44\x14/etcdserverpb.KV/Put"  // :path
        "\x41\x09"
        "127.0.0.1"  // :authority
        "\x5f\x10"
        "application/grpc"  // content-type
        "\x40\x02te\x08trailers";
    static constexpr std::string_view kIndexedHeaders = "\x83\x86\xc1\xc0\xbf\xbe";

    static void append_integer(std::string& out, std::size_t value, int bytes) {
        while (bytes-- > 0) out += static_cast<char>(value >> (8 * bytes));
    }

    static std::size_t read_integer(std::string_view bytes) {
        std::size_t value = 0;
        for (const char byte : bytes) value = value << 8 | static_cast<unsigned char>(byte);
        return value;
    }

    static void append_frame(std::string& out, char type, char flags, std::size_t stream, std::string_view payload) {
        append_integer(out, payload.size(), 3);
        out += {type, flags};
        append_integer(out, stream, 4);
        out += payload;
    }

    // A length-delimited protobuf field.
    static void append_field(std::string& out, int number, std::string_view bytes) {
        out += static_cast<char>(number << 3 | 2);
        std::size_t length = bytes.size();
        for (; length >= 0x80; length >>= 7) out += static_cast<char>(length | 0x80);
        out += static_cast<char>(length);
        out += bytes;
    }

    std::string put_request() {
        std::string fields;
        append_field(fields, 1, workload_.next_key());
        append_field(fields, 2, workload_.value());
        std::string message(1, '\0');  // not compressed
        append_integer(message, fields.size(), 4);
        return message + fields;
    }

    void handle_frame(char type, char flags, std::size_t stream, std::string_view payload, std::string& out) {
        if (type == kSettings && (flags & kAck) == 0) {
            has_settings_ = true;
            append_frame(out, kSettings, kAck, 0, "");
        }
        if (type == kPing && (flags & kAck) == 0) append_frame(out, kPing, kAck, 0, payload);
        if (type == kGoAway) results_.record_error("etcd sent GOAWAY");
        if (type == kData) update_window(payload.size(), out);

        const auto call = calls_.find(stream);
        if (call == calls_.end()) return;
        if (type == kData) call->second.has_response = true;
        if (type != kResetStream && (type != kHeaders || (flags & kEndStream) == 0)) return;
        if (type == kHeaders && call->second.has_response) {
            results_.record_success(call->second.sent);
        } else {
            results_.record_error("Put ended without a response");
        }
        calls_.erase(call);
    }

    void update_window(std::size_t received_bytes, std::string& out) {
        window_used_bytes_ += received_bytes;
        if (window_used_bytes_ < kWindowUpdateBytes) return;
        std::string increment;
        append_integer(increment, window_used_bytes_, 4);
        append_frame(out, kWindowUpdate, 0, 0, increment);
        window_used_bytes_ = 0;
    }

    std::size_t concurrent_calls_;
    Workload& workload_;
    Results& results_;
    std::unordered_map<std::size_t, Call> calls_;  // by stream
    std::size_t next_stream_ = 1;
    std::size_t window_used_bytes_ = 0;
    bool has_settings_ = false;
};

}  // namespace keel::bench
