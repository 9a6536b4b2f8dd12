// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/forkless/forkless_source.h"

#include <fmt/core.h>

#include <catch2/catch.hpp>
#include <future>
#include <map>

#include "tests/support/command_runner.h"
#include "tests/support/keys_with_slots.h"
#include "tests/support/quiet_log.h"

namespace keel {
namespace {

using Payloads = std::map<std::pair<int, std::string>, std::string>;

Status read_payloads(rdb::SnapshotStream& stream, Payloads& payloads) {
    return stream.each_key([&](const rdb::SavedKey& key, rdb::SnapshotStream::SaveValue save_value) -> Status {
        rdb::Writer value{{.squeeze = false, .checksum = false}};
        save_value(value);
        const bool is_new = payloads.try_emplace({key.header.db, std::string{key.name}}, value.bytes()).second;
        return is_new ? Status{} : Status{Error{"a key came twice"}};
    });
}

SnapshotTask task_with(std::function<Status(int, rdb::SnapshotStream&)> sink) {
    return {.failure_text = {}, .sink = std::move(sink), .in_child = {}, .in_thread = [] {}};
}

struct ForklessFixture {
    // Calls `meanwhile` between the slices.
    SnapshotSource::End run_to_end(int id, absl::FunctionRef<void()> meanwhile) {
        for (;;) {
            source.work();
            if (const auto end = source.poll(id)) return *end;
            meanwhile();
        }
    }

    QuietLog quiet;
    test::CommandRunner keel;
    SystemClock clock;
    ForklessSource source{keel.keyspace, keel.settings, clock};
};

TEST_CASE("forkless source: the same keys as a direct read, with and without a slot filter") {
    const test::KeysWithSlots mode;
    ForklessFixture fixture;
    test::CommandRunner& keel = fixture.keel;
    keel.snapshot.buffer_limit_bytes = GENERATE(1, 1 << 20);
    const std::string filler(60, 'x');
    const auto write = [&](int i) {
        keel.caller.db_index = i % 2;
        keel(fmt::format("APPEND {{{}}}{} {}", i % 50, i % 3000, filler));
        keel(fmt::format("HSET {{{}}}hash {} {}", i % 3, i, filler));
        if (i % 100 == 0) keel(fmt::format("SETRANGE {{{}}}string {} x", i % 3, i * 50));
    };
    int writes = 0;
    while (writes < 15000) write(writes++);
    rdb::SnapshotContent content{keel.keyspace, keel.settings};
    if (GENERATE(false, true)) content.slots.emplace().set(slot_of("0")).set(slot_of("7"));

    Payloads expected;
    rdb::KeyspaceStream direct{content};
    REQUIRE(read_payloads(direct, expected));
    CHECK(expected.size() == (content.slots ? 123 : 3009));
    Payloads saved;
    const auto id = fixture.source.start(
        content, task_with([&saved](int, rdb::SnapshotStream& stream) { return read_payloads(stream, saved); }));
    REQUIRE(id);
    const auto end = fixture.run_to_end(*id, [&] { write(writes++ % 20000); });
    CHECK(end.outcome == SnapshotSource::Outcome::good);
    CHECK((saved == expected));
    CHECK(keel.keyspace.views.databases == 0);
    CHECK(keel.keyspace.views.extra_bytes() == 0);
}

TEST_CASE_METHOD(ForklessFixture, "forkless source: a sink that was cancelled cannot commit") {
    std::promise<void> has_read;
    std::promise<void> may_commit;
    bool has_published = false;
    const auto id =
        source.start({keel.keyspace, keel.settings}, task_with([&](int, rdb::SnapshotStream& stream) -> Status {
                         Payloads none;
                         KEEL_TRY(read_payloads(stream, none));
                         has_read.set_value();
                         may_commit.get_future().wait();
                         return stream.commit([&] { return has_published = true, Status{}; });
                     }));
    REQUIRE(id);
    source.work();
    has_read.get_future().wait();
    source.stop(*id);
    may_commit.set_value();
    CHECK(run_to_end(*id, [] {}).outcome == SnapshotSource::Outcome::stopped);
    CHECK_FALSE(has_published);
}

TEST_CASE_METHOD(ForklessFixture, "forkless source: a sink that fails releases the keyspace") {
    keel.snapshot.buffer_limit_bytes = 1000;
    for (int i = 0; i < 1000; ++i) keel(fmt::format("SET {} value", i));
    const auto id = source.start({keel.keyspace, keel.settings},
                                 task_with([](int, rdb::SnapshotStream&) { return Error{"disk full"}; }));
    REQUIRE(id);
    CHECK(run_to_end(*id, [] {}).outcome == SnapshotSource::Outcome::failed);
    CHECK(keel.keyspace.views.databases == 0);
    CHECK_FALSE(keel.keyspace.views.is_buffer_full);
}

}  // namespace
}  // namespace keel
