// SPDX-License-Identifier: BSD-3-Clause
//
// A simulated primary feeds a LogWriter through delays, disconnections and crashes. LogFilter then restores every
// millisecond, and the result is compared with the primary's history.
#include "tools/backup/run/log_writer.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <filesystem>

#include "protocol/base/random.h"
#include "protocol/resp/request_writer.h"
#include "tests/support/memory_file.h"
#include "tests/support/seed.h"
#include "tools/backup/restore/log_filter.h"

namespace keel::backup {

namespace {

std::string encoded(std::initializer_list<Bytes> words) {
    std::string command;
    append_request(command, words);
    return command;
}

struct SimulatedBackup {
    static constexpr UnixMs kStart = 1'000'000;
    struct Log {
        Header header;
        std::string payload;
    };
    struct Write {
        UnixMs time;
        std::string bytes;
    };

    UnixMs now = kStart + 1;
    bool records_times = true;
    SlotMap slots;
    std::string stream;
    std::vector<Write> writes;
    std::size_t delivered = 0;
    std::vector<Log> logs;
    std::optional<LogWriter> writer;

    explicit SimulatedBackup(SlotMap initial = {}) : slots(std::move(initial)) {
        connect();
        REQUIRE(writer->finish());
    }

    void connect() {
        Header tail;
        tail.end_ms = kStart;
        tail.slots = slots;
        if (!logs.empty()) tail = logs.back().header;
        const auto emit = [this](std::int64_t number, const Header& header, const TempFile& file) {
            REQUIRE(number == std::ssize(logs) + 1);
            REQUIRE((logs.empty() || header.continues(logs.back().header)));
            std::string payload(file.size(), '\0');
            REQUIRE(file.read(0, payload.data(), payload.size()));
            logs.push_back({Header::parse(header.text()).value(), payload});
        };
        delivered = static_cast<std::size_t>(tail.end_offset);
        writer.emplace(LogWriter::Config{std::filesystem::temp_directory_path(), 400, emit}, std::ssize(logs), tail);
    }

    void write(const std::string& bytes) {
        if (records_times) stream += encoded({"PING", "keel1 time " + std::to_string(now)});
        stream += bytes;
        writes.push_back({now, bytes});
    }

    void deliver(std::size_t size = std::string::npos) {
        const Bytes piece = Bytes{stream}.substr(delivered, size);
        REQUIRE(writer->receive(piece, now));
        delivered += piece.size();
    }

    void sample(bool then_close, bool is_migrating = false) {
        REQUIRE(writer->observe({now, now, std::ssize(stream), slots, is_migrating}, then_close, now));
    }

    void settle(std::int64_t after_ms, bool is_migrating = false) {
        deliver();
        now += after_ms;
        sample(true, is_migrating);
    }

    // Follows the linked list, as a reader does.
    [[nodiscard]] bool is_excluded(UnixMs time) const {
        for (std::size_t number = logs.size(); number > 0;) {
            const Header& log = logs[number - 1].header;
            if (std::ranges::any_of(log.exclusions, [time](const Exclusion& one) { return one.times.contains(time); }))
                return true;
            number = static_cast<std::size_t>(log.previous_exclusion_log);
        }
        return false;
    }

    [[nodiscard]] std::string restored(UnixMs time) const {
        MemoryAppendFile out;
        LogFilter filter{out, {0, 0, 0, time, {}}};
        for (const Log& log : logs) {
            KEEL_CHECK(filter.write(log.payload) && filter.flush());
            if (log.header.end_ms >= time) break;
        }
        return out.bytes;
    }

    [[nodiscard]] std::string expected(UnixMs time) const {
        std::string aof = encoded({"SELECT", "0"});
        for (const Write& one : writes) aof += one.time <= time ? one.bytes : "";
        return aof;
    }

    void random_write(Random& random) {
        const std::string set = encoded({"SET", std::to_string(writes.size()), std::string(random.below(60), '\n')});
        write(random.below(3) == 0 ? encoded({"MULTI"}) + set + set + encoded({"EXEC"}) : set);
        if (random.below(4) == 0) stream += encoded({"PUBLISH", "channel", "*1\r\n$8\r\nFLUSHALL\r\n"});
    }

    void random_outage(Random& random) {
        if (random.below(2) == 0)
            REQUIRE(writer->finish());
        else if (logs.size() > 1 && random.below(2) == 0)
            logs.pop_back();  // killed before the upload
        for (std::uint64_t missed = random.below(3); missed > 0; --missed, ++now) random_write(random);
        connect();
        sample(false);
    }
};

}  // namespace

TEST_CASE("backup log: every time restores exactly or is excluded, across delays, outages and clock steps") {
    const bool records_times = GENERATE(true, false);
    const bool steps_clock = GENERATE(false, true) && records_times;
    std::int64_t exact = 0;
    std::int64_t excluded = 0;
    for (std::uint64_t seed = test_seed() * 100ULL; seed < test_seed() * 100ULL + 15; ++seed) {
        CAPTURE(seed, records_times, steps_clock);
        Random random{seed};
        SimulatedBackup backup;
        backup.records_times = records_times;
        for (int step = 0; step < 120; ++step) {
            if (random.below(2) == 0) backup.random_write(random);
            backup.deliver(records_times ? random.below(200) : std::string::npos);
            if (random.below(4) == 0) backup.sample(random.below(2) == 0);
            if (random.below(25) == 0) backup.random_outage(random);
            if (!records_times) backup.deliver();
            backup.now += steps_clock && random.below(30) == 0 ? -4 : static_cast<std::int64_t>(random.below(3));
        }
        backup.settle(20);
        REQUIRE(backup.logs.back().header.end_ms == backup.now - 1);
        for (UnixMs time = SimulatedBackup::kStart + 1; time < backup.now; ++time) {
            ++(backup.is_excluded(time) ? excluded : exact);
            CAPTURE(time);
            if (!backup.is_excluded(time)) REQUIRE(backup.restored(time) == backup.expected(time));
        }
    }
    CHECK(exact > excluded);
    CHECK((excluded == 0) == (records_times && !steps_clock));
}

TEST_CASE("backup log: untimed writes that arrive late exclude their times") {
    SimulatedBackup backup;
    backup.write(encoded({"DEL", "a"}));
    backup.settle(10);
    backup.stream += encoded({"PING", GENERATE("keel1 time off", "keel1 epoch 2 0 id")});
    backup.records_times = false;
    backup.write(encoded({"DEL", "b"}));
    backup.now += 5000;
    backup.settle(1);
    backup.settle(5000);
    CHECK_FALSE(backup.is_excluded(SimulatedBackup::kStart + 5));
    CHECK(backup.is_excluded(SimulatedBackup::kStart + 2500));
    CHECK_FALSE(backup.is_excluded(backup.now - 2500));
}

TEST_CASE("backup log: a long slot migration is one exclusion, from the sample before it to the one after it") {
    SimulatedBackup backup{SlotMap{"0-9", 20}};
    backup.settle(10);
    const UnixMs began = backup.now;
    for (int i = 0; i < 5; ++i) backup.settle(10, true);
    backup.settle(10);
    const Header last = backup.logs.back().header;
    CHECK(last.exclusions == std::vector<Exclusion>{{Exclusion::Reason::migration, {began, backup.now}}});
    CHECK(last.previous_exclusion_log == 0);

    backup.now += 10;
    backup.sample(false);
    backup.slots.owned = "0-8";  // between two samples
    backup.settle(10);
    CHECK(backup.logs.end()[-2].header.slots.owned == "0-9");
    CHECK_FALSE(backup.is_excluded(backup.now - 15));
    CHECK(backup.is_excluded(backup.now - 5));
}

TEST_CASE("backup log: a flush in a transaction is recorded at its MULTI, and not before its EXEC has arrived") {
    SimulatedBackup backup;
    const std::string transaction =
        encoded({"MULTI"}) + encoded({"SELECT", "3"}) + encoded({"flushdb"}) + encoded({"EXEC"});
    backup.write(transaction);
    const Flush flush{std::ssize(backup.stream) - std::ssize(transaction), backup.now, 3};
    backup.deliver(backup.stream.size() - 1);
    REQUIRE(backup.writer->finish());
    CHECK(backup.logs.back().header.flushes.empty());
    CHECK(backup.logs.back().header.end_offset == flush.offset);
    backup.connect();
    backup.settle(1);
    CHECK(backup.logs.back().header.flushes == std::vector{flush});

    MemoryAppendFile out;
    const Status inside = LogFilter{out, {0, 0, 0, 0, flush.offset + 15}}.write(backup.stream);
    REQUIRE_FALSE(inside);
    CHECK(inside.error().text().find("nearest offsets: " + std::to_string(flush.offset)) != Bytes::npos);
}

}  // namespace keel::backup
