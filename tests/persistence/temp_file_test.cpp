// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/temp_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <optional>

#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel {
namespace {

struct TestSpool {
    explicit TestSpool(bool is_encrypted) : descriptor(::open("/dev/null", O_RDONLY)) {
        ::close(descriptor);  // the file gets the lowest free number
        ScratchPolicy::set_encrypted(is_encrypted);
        Result<TempFile> created = TempFile::create_spool(std::filesystem::temp_directory_path());
        ScratchPolicy::set_encrypted(false);
        REQUIRE(created);
        file = *std::move(created);
    }
    [[nodiscard]] std::string read(std::uint64_t position, std::size_t size) const {
        std::string bytes(size, '\0');
        const Result<std::size_t> count = file->read(position, bytes.data(), size);
        return count ? bytes.substr(0, *count) : std::string{count.error().text()};
    }
    [[nodiscard]] std::string start_on_disk() const {
        std::string bytes(100, '\0');
        REQUIRE(::pread(descriptor, bytes.data(), bytes.size(), 0) == 100);
        return bytes;
    }

    int descriptor;
    std::optional<TempFile> file;
};

TEST_CASE("temp file: a spool behaves like a string") {
    TestSpool spool{GENERATE(false, true)};
    Random random{test_seed()};
    const auto size_up_to = [&random](std::size_t limit) {
        const std::size_t size = random.below(limit + 1);
        return random.below(2) == 0 ? size : size / 16384 * 16384;
    };
    std::string model;
    for (int step = 0; step < 200; ++step) {
        if (random.below(3) == 0) {
            model.resize(size_up_to(model.size()));
            REQUIRE(spool.file->truncate(model.size()));
        } else {
            std::string added(size_up_to(40'000), '\0');
            for (char& byte : added) byte = static_cast<char>(random.below(256));
            REQUIRE(spool.file->append(added));
            model += added;
        }
        const std::size_t position = size_up_to(model.size());
        const std::size_t size = size_up_to(60'000);
        REQUIRE(spool.file->size() == model.size());
        REQUIRE((spool.read(position, size) == model.substr(position, size)));
    }
}

TEST_CASE("temp file: an encrypted spool repeats no ciphertext after a truncation, and detects changes") {
    TestSpool spool{true};
    const std::string text(40'000, 'x');
    REQUIRE(spool.file->append(text));
    const std::string first = spool.start_on_disk();
    REQUIRE(spool.file->truncate(200));
    REQUIRE(spool.file->append(text));
    CHECK(spool.start_on_disk() != first);
    CHECK(spool.read(0, 3) == "xxx");
    REQUIRE(::pwrite(spool.descriptor, first.data(), first.size(), 0) == 100);
    CHECK(spool.read(0, 3).ends_with("it is corrupt"));
}

TEST_CASE("temp file: a plain spool is counted until it is closed") {
    const std::int64_t before = ScratchPolicy::plain_files();
    TestSpool plain{false};
    TestSpool encrypted{true};
    CHECK(ScratchPolicy::plain_files() == before + 1);
    plain.file = std::move(encrypted.file);
    CHECK(ScratchPolicy::plain_files() == before);
}

}  // namespace
}  // namespace keel
