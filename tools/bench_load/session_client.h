// SPDX-License-Identifier: BSD-3-Clause
//
// One process of a web application, which multiplexes the session commands of its concurrent requests on one
// connection. A request takes two round trips:
//
//     GET  ->  75 % EXPIRE (unchanged), 20 % SET EX (changed), 5 % DEL and SET EX of a new key (a new login)
//
// Invariant: a session belongs to one client and has at most one open request, so every reply is known in advance.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "tools/bench_load/application_client.h"

namespace keel::bench {

struct SessionPlan {
    bool creates_sessions;  // request N only creates session N; a later run with the same seed uses these sessions
    std::size_t sessions;
    std::size_t concurrency;  // at most `sessions`
    std::size_t requests;
};

class SessionClient final : public ApplicationClient {
  public:
    SessionClient(const SessionPlan& plan, std::uint64_t seed, Results& results)
        : ApplicationClient(seed, results), plan_(plan), sessions_(plan.sessions) {
        for (Session& session : sessions_) session.id = session.content = random_id();
    }

  private:
    static constexpr std::string_view kTtlSeconds = "1800";
    enum class Command : std::uint8_t { get, expire, del, set };

    struct Session {
        std::uint64_t id = 0;
        std::uint64_t content = 0;
        bool is_busy = false;
        SteadyClock::time_point started = SteadyClock::now();
    };

    struct SentCommand {
        Command command;
        Session* session;
    };

    static std::string key_of(const Session& session) {
        std::string key = "sess:";
        for (std::uint64_t bits : {session.id, scramble(session.id)}) {
            for (int digit = 0; digit < 16; ++digit, bits >>= 4) key += "0123456789abcdef"[bits & 15];
        }
        return key;
    }

    static std::string_view value_of(const Session& session) {
        return sample_text(session.content, 200 + session.content % 801);
    }

    std::uint64_t random_id() { return random_below(UINT64_MAX); }
    bool has_open_request() const override { return open_requests_ > 0; }

    void start_requests(std::string& out) override {
        for (; open_requests_ < plan_.concurrency && started_ < plan_.requests; ++open_requests_, ++started_) {
            if (plan_.creates_sessions) {
                send_set(sessions_[started_], out);
                continue;
            }
            Session* session = &sessions_[random_below(sessions_.size())];
            while (session->is_busy) session = &sessions_[random_below(sessions_.size())];
            session->is_busy = true;
            session->started = SteadyClock::now();
            append_command(out, {"GET", key_of(*session)});
            sent_.push_back({Command::get, session});
        }
    }

    void handle_reply(std::string_view reply, std::string& out) override {
        const auto [command, session] = sent_.front();
        sent_.pop_front();
        switch (command) {
            case Command::get:
                if (!expect(has_value(reply, value_of(*session)), "GET", reply)) return;
                ++results().hits;
                return send_update(*session, out);
            case Command::del: expect(reply == ":1\r\n", "DEL", reply); return;
            case Command::expire:
                if (expect(reply == ":1\r\n", "EXPIRE", reply)) finish_request(*session);
                return;
            case Command::set:
                if (expect(reply == "+OK\r\n", "SET", reply)) finish_request(*session);
                return;
        }
    }

    // The kind of update follows from the request's ordinal, so that every run has exactly the same mix.
    void send_update(Session& session, std::string& out) {
        const std::size_t kind = updates_++ * 7 % 20;
        if (kind < 15) {
            append_command(out, {"EXPIRE", key_of(session), kTtlSeconds});
            sent_.push_back({Command::expire, &session});
            return;
        }
        if (kind == 19) {
            append_command(out, {"DEL", key_of(session)});
            sent_.push_back({Command::del, &session});
            session.id = random_id();
        }
        session.content = random_id();
        send_set(session, out);
    }

    void send_set(Session& session, std::string& out) {
        append_command(out, {"SET", key_of(session), value_of(session), "EX", kTtlSeconds});
        sent_.push_back({Command::set, &session});
    }

    void finish_request(Session& session) {
        results().record_success(session.started);
        session.is_busy = false;
        --open_requests_;
    }

    SessionPlan plan_;
    std::vector<Session> sessions_;
    std::deque<SentCommand> sent_;
    std::size_t started_ = 0;
    std::size_t updates_ = 0;
    std::size_t open_requests_ = 0;
};

}  // namespace keel::bench
