// SPDX-License-Identifier: BSD-3-Clause
//
// What the clients that imitate an application share: reproducible keys and values, and the handling of replies.
// The workloads are described in tools/benchmarks/realistic_speed.py.
#pragma once

#include <cstdint>
#include <random>
#include <string>
#include <string_view>

#include "tools/bench_load/closed_loop_client.h"
#include "tools/bench_load/resp_framing.h"

namespace keel::bench {

// The finalizer of SplitMix64. It derives the properties of a key from its number, so that they need no table.
constexpr std::uint64_t scramble(std::uint64_t number) {
    number += 0x9e3779b97f4a7c15;
    number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9;
    number = (number ^ (number >> 27)) * 0x94d049bb133111eb;
    return number ^ (number >> 31);
}

// Returns at most 64 KiB of text that compresses like JSON. Equal arguments give equal text, so a client can check a
// value without storing it.
inline std::string_view sample_text(std::uint64_t id, std::size_t bytes) {
    constexpr std::size_t kOffsets = 1 << 18;
    static const std::string text = [] {
        std::string records;
        for (std::uint64_t i = 0; records.size() < kOffsets + 65536; ++i) {
            records.append(R"({"id":)").append(std::to_string(i)).append(R"(,"token":")");
            records.append(std::to_string(scramble(i))).append(R"(","active":true},)");
        }
        return records;
    }();
    return std::string_view(text).substr(scramble(id) % kOffsets, bytes);
}

class ApplicationClient : public ClosedLoopClient {
  public:
    void send_handshake(std::string& out) final {
        append_command(out, {"PING"});
        awaits_pong_ = true;
    }

    void send_requests(std::string& out) final {
        if (!has_failed_) start_requests(out);
    }

    std::size_t receive(std::string_view in, std::string& out) final {
        std::size_t used = 0;
        while (const std::size_t length = reply_length(in.substr(used))) {
            const std::string_view reply = in.substr(used, length);
            used += length;
            if (awaits_pong_) {
                expect(reply == "+PONG\r\n", "PING", reply);
                awaits_pong_ = false;
            } else if (expect(has_open_request(), "no command", reply)) {
                handle_reply(reply, out);
            }
        }
        return used;
    }

    // A client stops at its first wrong reply, because it can no longer match replies with commands.
    bool awaits_reply() const final { return !has_failed_ && (awaits_pong_ || has_open_request()); }

  protected:
    ApplicationClient(std::uint64_t seed, Results& results) : results_(results), random_(seed) {}

    virtual void start_requests(std::string& out) = 0;
    virtual void handle_reply(std::string_view reply, std::string& out) = 0;
    virtual bool has_open_request() const = 0;

    // Returns whether all replies so far were correct.
    bool expect(bool is_correct, std::string_view command, std::string_view reply) {
        if (!is_correct && !has_failed_) {
            has_failed_ = true;
            results_.record_error(
                std::string("wrong reply to ").append(command).append(": ").append(first_line(reply)));
        }
        return !has_failed_;
    }

    std::uint64_t random_below(std::uint64_t limit) { return random_() % limit; }
    Results& results() { return results_; }

  private:
    Results& results_;
    std::mt19937_64 random_;
    bool awaits_pong_ = false;
    bool has_failed_ = false;
};

}  // namespace keel::bench
