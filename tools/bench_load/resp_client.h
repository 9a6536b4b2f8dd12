// SPDX-License-Identifier: BSD-3-Clause
//
// A closed-loop RESP client. It sends a pipeline of requests, and the next one when all replies have arrived.
//
// A request succeeds only with the expected reply: OK for SET, a value for GET, and at least 1 for WAIT. A SET and its
// WAIT are one request.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "tools/bench_load/closed_loop_client.h"
#include "tools/bench_load/resp_framing.h"

namespace keel::bench {

enum class RespRequest {
    get,
    set,
    set_then_wait,  // WAIT is sent after the reply to SET; needs a pipeline of 1
    set_with_wait,  // SET and WAIT are sent together
};

class RespClient final : public ClosedLoopClient {
  public:
    // `level` is the argument of CONSISTENCY. If it is empty, that command is not sent.
    RespClient(RespRequest request, std::size_t pipeline, std::string level, Workload& workload, Results& results)
        : request_(request), pipeline_(pipeline), level_(std::move(level)), workload_(workload), results_(results) {}

    void send_handshake(std::string& out) override {
        append_command(out, {"PING"});
        if (!level_.empty()) append_command(out, {"CONSISTENCY", level_});
        handshake_replies_ = level_.empty() ? 1 : 2;
    }

    void send_requests(std::string& out) override {
        if (awaits_reply()) return;
        for (; outstanding_ < pipeline_ && workload_.take_request(); ++outstanding_) {
            if (request_ == RespRequest::get) {
                append_command(out, {"GET", workload_.next_key()});
            } else {
                append_command(out, {"SET", workload_.next_key(), workload_.value()});
            }
            if (request_ == RespRequest::set_with_wait) append_wait(out);
        }
        sent_ = SteadyClock::now();
    }

    std::size_t receive(std::string_view in, std::string& out) override {
        std::size_t used = 0;
        while (const std::size_t length = reply_length(in.substr(used))) {
            handle_reply(first_line(in.substr(used)), out);
            used += length;
        }
        return used;
    }

    bool awaits_reply() const override { return handshake_replies_ + outstanding_ > 0; }

  private:
    static void append_wait(std::string& out) { append_command(out, {"WAIT", "1", "0"}); }

    bool is_expected(std::string_view line) const {
        if (expects_wait_reply_) return line.starts_with(':') && line != ":0";
        return request_ == RespRequest::get ? is_value(line) : line == "+OK";
    }

    void handle_reply(std::string_view line, std::string& out) {
        if (handshake_replies_ > 0) {
            --handshake_replies_;
            if (!line.starts_with('+')) results_.record_error(line);
            return;
        }
        if (!failed_ && !is_expected(line)) {
            failed_ = true;
            results_.record_error(line);
        }
        const bool uses_wait = request_ == RespRequest::set_then_wait || request_ == RespRequest::set_with_wait;
        expects_wait_reply_ = uses_wait && !expects_wait_reply_;
        if (expects_wait_reply_) {
            if (request_ == RespRequest::set_then_wait) append_wait(out);
            return;
        }
        if (!std::exchange(failed_, false)) results_.record_success(sent_);
        --outstanding_;
    }

    RespRequest request_;
    std::size_t pipeline_;
    std::string level_;
    Workload& workload_;
    Results& results_;
    std::size_t handshake_replies_ = 0;
    std::size_t outstanding_ = 0;
    bool expects_wait_reply_ = false;
    bool failed_ = false;  // of the oldest outstanding request
    SteadyClock::time_point sent_;
};

}  // namespace keel::bench
