// SPDX-License-Identifier: BSD-3-Clause
//
// DEBUG TIER-FAULT bypasses io_uring. Here a read hangs in the kernel, because the file is replaced with an empty pipe.
#include "persistence/tier/storage.h"

#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <filesystem>
#include <thread>

#include "persistence/tier/read_ring.h"

namespace keel::tier {
namespace {

TEST_CASE("tier storage: a read that hangs in io_uring is abandoned at the time limit") {
    std::string directory = std::filesystem::temp_directory_path() / "keel-tier-XXXXXX";
    REQUIRE(::mkdtemp(directory.data()) != nullptr);
    const auto storage = std::make_shared<Storage>();
    REQUIRE(storage->file.open(directory));
    std::filesystem::remove_all(directory);
    if (!ReadRing{storage->file}.is_usable()) {
        WARN("io_uring is not available");
        return;
    }
    std::array<int, 2> ends{};
    REQUIRE(::pipe(ends.data()) == 0);
    REQUIRE(::dup2(ends[0], storage->file.descriptor()) != -1);
    ::close(ends[0]);
    cold::usage.add_segment(0);
    const cold::Ref record = cold::Ref::on_disk({0, 64}, 0);
    const std::array<cold::View, 1> values{record};
    const auto read_error = [&] {
        const Status status = storage->read(values, [](std::size_t, const Result<cold::BulkReader::Saved>& saved) {
            return saved ? Status{} : Status{saved.error()};
        });
        return status ? std::string{} : std::string{status.error().text()};
    };
    const std::string timeout{Error{kDiskTimeout}.text()};

    storage->file.timeout_ms = 20;
    CHECK(read_error() == timeout);
    CHECK(read_error() == timeout);
    CHECK(storage->file.abandoned_reads == 1);  // the second read did not start

    storage->file.timeout_ms = 600'000;
    ::close(ends[1]);
    while (storage->file.abandoned_reads != 0) std::this_thread::sleep_for(std::chrono::milliseconds{1});
    CHECK(read_error() == "Illegal seek");
}

}  // namespace
}  // namespace keel::tier
