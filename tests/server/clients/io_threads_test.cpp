// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/io_threads.h"

#include <sys/socket.h>
#include <unistd.h>

#include <catch2/catch.hpp>

#include <array>
#include <cerrno>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/random.h"

using namespace keel;

namespace {

struct Ends {
    Ends() { REQUIRE(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, both) == 0); }
    ~Ends() {
        for (const int end : both) close(end);
    }
    Ends(const Ends&) = delete;
    Ends& operator=(const Ends&) = delete;
    void say(const std::string& bytes) const {
        REQUIRE(::send(both[1], bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()));
    }
    [[nodiscard]] std::string heard() const {
        std::string bytes(1 << 16, 0);
        const ssize_t got = ::recv(both[1], bytes.data(), bytes.size(), 0);
        bytes.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
        return bytes;
    }

    int both[2];
};

// The number of words stands for what the command would be.
void note_words(Call& call) { call.first_key_hash = call.words.size(); }

IoReceive receive(const Ends& from, bool parses = true) {
    return {.connection = nullptr, .fd = from.both[0], .tells = false, .parses = parses, .tls = nullptr};
}

IoSend send(const Ends& to, const std::string& bytes) {
    IoSend one{nullptr, to.both[0], nullptr};
    one.piece_count = 2;
    one.pieces[0] = {const_cast<char*>(bytes.data()), bytes.size() / 2};
    one.pieces[1] = {const_cast<char*>(bytes.data()) + bytes.size() / 2, bytes.size() - bytes.size() / 2};
    one.bytes = bytes.size();
    return one;
}

IoJob* next_finished(IoThreads& threads) {
    threads.wake();
    threads.finish_all();
    return threads.take_finished();
}

}  // namespace

TEST_CASE("io threads: a receive comes back with its whole requests, resolved") {
    IoThreads threads{2, note_words};
    REQUIRE(threads.count() == 2);
    const std::string get = "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n";
    const std::string ping = "*1\r\n$4\r\nPING\r\n";
    const Ends whole;
    const Ends half;
    const Ends in_line;
    const Ends silent;
    const Ends unknown;
    const Ends ended;
    whole.say(get + ping);
    half.say(ping + get.substr(0, 9));
    in_line.say(ping + "PING\r\n" + ping);
    unknown.say(ping);
    shutdown(ended.both[1], SHUT_WR);
    for (const bool io_uring : {true, false}) {
        IoJob* job = threads.new_job();
        job->io_uring = io_uring;
        job->max_bulk_bytes = 1000;
        if (io_uring) {
            job->receives = {receive(whole), receive(half), receive(in_line), receive(silent), receive(unknown, false)};
        } else {
            job->receives = {receive(silent), receive(ended)};
        }
        threads.submit(job);
        REQUIRE(next_finished(threads) == job);
        CHECK(threads.submitted() == 0);
        if (!io_uring) {
            CHECK(job->receives[0].result == -EAGAIN);
            CHECK(job->receives[1].result == 0);
            continue;
        }
        CHECK(job->receives[0].call_count == 2);
        CHECK(job->receives[1].call_count == 1);
        CHECK(job->receives[2].call_count == 1);  // what stands behind it is the loop's to look at
        CHECK(job->receives[3].result == -EAGAIN);
        CHECK(job->receives[4].call_count == 0);
        CHECK(job->receives[4].result == static_cast<int>(ping.size()));
        REQUIRE(job->calls.size() == 4);
        const Call& first = job->calls[0];
        CHECK(first.first_key_hash == 2);
        CHECK(first.words[1] == "k");
        CHECK(first.raw == get);
        CHECK(first.raw.data() == job->receives[0].bytes);
        CHECK(job->receives[1].bytes == job->receives[0].bytes + job->receives[0].result);
        CHECK(Bytes{job->receives[4].bytes, ping.size()} == ping);
        CHECK(job->calls[1].words[0] == "PING");
        threads.free_job(job);
    }
}

TEST_CASE("io threads: a large job does not wait for all short ones") {
    std::atomic<bool> all_submitted{false};
    IoThreads threads{1, [&](Call&) { all_submitted.wait(false); }};
    const Ends first;
    first.say("*1\r\n$4\r\nPING\r\n");
    for (int i = 0; i < 20; ++i) {
        IoJob* const job = threads.new_job();
        job->max_bulk_bytes = 1000;
        if (i == 0) job->receives = {receive(first)};
        job->large = i == 19;
        threads.submit(job);
    }
    all_submitted = true;
    all_submitted.notify_all();
    int before = 0;
    while (!next_finished(threads)->large) ++before;
    CHECK(before == 3);
}

TEST_CASE("io threads: whatever is given to them comes back once") {
    constexpr int kRounds = 400;
    IoThreads threads{3, note_words};
    std::vector<std::unique_ptr<Ends>> ends(24);
    for (auto& one : ends) one = std::make_unique<Ends>();
    Random random{7};
    const std::string text = "to the other end";
    const int epoll = epoll_create1(0);
    const Ends ready;  // edge-triggered: it is told of once
    epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.u64 = 1}};
    REQUIRE(epoll_ctl(epoll, EPOLL_CTL_ADD, ready.both[0], &event) == 0);
    ready.say(text);
    for (int round = 0; round < kRounds; ++round) {
        std::size_t jobs = 0;
        for (std::size_t at = 0; at < ends.size();) {
            IoJob* job = threads.new_job();
            REQUIRE(job != nullptr);
            job->large = random.below(4) == 0;
            for (std::size_t left = 1 + random.below(5); left > 0 && at < ends.size(); --left, ++at)
                job->sends.push_back(send(*ends[at], text));
            threads.submit(job);
            ++jobs;
            if (random.below(3) == 0) threads.wake();
        }
        threads.wake();
        if (random.below(2) == 0) {
            std::array<epoll_event, 4> events{};
            threads.set_yields(round % 2 == 0);
            CHECK(threads.nap(epoll, events) <= 1);
        }
        if (random.below(2) == 0) threads.finish_all();
        std::size_t back = 0;
        while (threads.submitted() > 0) {
            IoJob* job = threads.take_finished();
            if (job == nullptr) continue;
            for (const IoSend& one : job->sends) CHECK(one.result == static_cast<int>(text.size()));
            threads.free_job(job);
            ++back;
        }
        CHECK(back == jobs);
        for (const auto& end : ends) CHECK(end->heard() == text);
    }
    close(epoll);
}

TEST_CASE("io threads: the loop does not sleep on what is finished, and the bell rings for what comes then") {
    IoThreads threads{1, note_words};
    const Ends ends;
    const std::string text = "text";
    CHECK(threads.begin_sleep(false));  // nothing is there to wait for
    threads.end_sleep();
    IoJob* job = threads.new_job();
    job->sends = {send(ends, text)};
    threads.submit(job);
    threads.wake();
    threads.finish_all();
    CHECK_FALSE(threads.begin_sleep(false));
    CHECK(threads.take_finished() == job);
    threads.free_job(job);

    job = threads.new_job();
    job->sends = {send(ends, text)};
    threads.submit(job);
    const bool sleeps = threads.begin_sleep(true);
    threads.wake();
    if (sleeps) {
        std::uint64_t rings = 0;
        while (::read(threads.bell(), &rings, sizeof(rings)) < 0 && errno == EAGAIN) usleep(100);
        CHECK(rings == 1);
    }
    threads.finish_all();
    CHECK(threads.take_finished() == job);
}

TEST_CASE("io threads: a long job is reported from its submission until it is taken") {
    IoThreads threads{1, note_words};
    for (const int kind : {0, 1, 2, 0}) {
        IoJob* const job = threads.new_job();
        if (kind == 1) job->handshakes = true;
        if (kind == 2) job->large = true;
        threads.submit(job);
        CHECK(threads.has_long_jobs() == (kind != 0));
        REQUIRE(next_finished(threads) == job);
        CHECK_FALSE(threads.has_long_jobs());
        threads.free_job(job);
    }
}

TEST_CASE("io threads: what was submitted is done before they end") {
    const Ends ends;
    const std::string text = "text";
    {
        IoThreads threads{2, note_words};
        IoJob* job = threads.new_job();
        job->sends = {send(ends, text)};
        threads.submit(job);
    }
    CHECK(ends.heard() == text);
}
