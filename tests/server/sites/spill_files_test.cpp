// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/spill_files.h"

#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <thread>

#include "persistence/temp_file.h"
#include "replication/sites/compression.h"

namespace keel::sites {
namespace {

std::string read_records(const SpilledChunk& chunk) {
    return decompress(chunk.read_compressed().value_or("")).value_or("");
}

struct SpillFixture {
    static std::string records(std::size_t number) { return "records " + std::to_string(10'000 + number); }

    void add(std::size_t count) {
        for (; count > 0; --count) {
            auto chunk = files->write(std::filesystem::temp_directory_path(), records(written++));
            REQUIRE(chunk.has_value());
            chunks.push_back(*chunk);
        }
    }

    std::size_t written = 0;
    std::size_t closed = 0;
    std::unique_ptr<SpillFiles> files = std::make_unique<SpillFiles>([this](const auto& /*file*/) { ++closed; }, 1);
    std::deque<std::shared_ptr<const SpilledChunk>> chunks;
};

TEST_CASE_METHOD(SpillFixture, "spill files: the number of segments is logarithmic") {
    add(1024);
    for (std::size_t i = 0; i < chunks.size(); ++i) REQUIRE(read_records(*chunks[i]) == records(i));
    CHECK(chunks[7]->read_compressed().value_or("") == compress(records(7)));
    chunks.clear();
    CHECK(closed == 11);  // invariants 2 and 3
    CHECK(files->disk_bytes() == 0);
}

TEST_CASE_METHOD(SpillFixture, "spill files: a journal of constant length takes bounded space") {
    add(64);
    const std::uint64_t live_bytes = files->disk_bytes();
    for (int i = 0; i < 500; ++i) {
        chunks.pop_front();
        add(1);
        REQUIRE(files->disk_bytes() <= live_bytes * 3 / 2);
    }
}

TEST_CASE_METHOD(SpillFixture, "spill files: a thread reads a chunk after the end of its owner") {
    add(1);
    files.reset();
    std::string read;
    std::thread{[&read, chunk = std::move(chunks[0])] { read = read_records(*chunk); }}.join();
    CHECK(read == records(0));
    CHECK(closed == 0);
}

TEST_CASE_METHOD(SpillFixture, "spill files: a child reads a chunk that its parent has dropped") {
    add(1);
    int dropped[2];
    REQUIRE(::pipe(dropped) == 0);
    const pid_t child = ::fork();
    if (child == 0) {
        char none = 0;
        ::close(dropped[1]);
        ::_exit(::read(dropped[0], &none, 1) == 0 && read_records(*chunks[0]) == records(0) ? 0 : 1);
    }
    chunks.clear();
    add(1);
    for (const int end : dropped) ::close(end);
    int status = -1;
    ::waitpid(child, &status, 0);
    CHECK(status == 0);  // invariant 1
}

}  // namespace
}  // namespace keel::sites
