// SPDX-License-Identifier: BSD-3-Clause
//
// Loading an encrypted AOF that is torn or corrupt. Disk faults are in log_faults_test.cpp and rewrite_test.cpp.
#include <catch2/catch.hpp>

#include "tests/support/encrypted_disk.h"
#include "tests/support/log_fixture.h"
#include "tests/support/quiet_log.h"

namespace keel {
namespace {

struct EncryptedLog : EncryptedDisk {
    EncryptedLog() { REQUIRE(life.open()); }

    // Returns the bytes on disk.
    std::string write(const std::string& value) {
        life.set("key", value);
        life.log.annotate("#note\r\n");
        life.settle();
        return disk.bytes_of(path);
    }

    // Loading fails with this text, and changes nothing.
    void require_refusal(Bytes text, bool load_truncated = true) {
        const std::uint64_t changes = disk.changing_calls();
        const std::string error = load_log(files, load_truncated).error;
        CAPTURE(error);
        REQUIRE(error.find(text) != std::string::npos);
        REQUIRE(error.find("a.aof.1.incr.aof") != std::string::npos);
        REQUIRE(disk.changing_calls() == changes);
    }

    const std::string path = "/srv/logs/a.aof.1.incr.aof";
    QuietLog quiet;
    LogLife life{files, Aof::Fsync::everysec};
};

TEST_CASE_METHOD(EncryptedLog, "encrypted AOF: a torn tail is repaired on a full disk, if aof-load-truncated allows") {
    const std::size_t first_end = write("first").size();
    const std::string stored = write(std::string(66'000, 'v'));
    const std::size_t zeros = GENERATE(0U, 5000U);
    for (std::size_t size = 1; size < stored.size(); size = size == first_end + 50 ? first_end + 65'560 : size + 1) {
        CAPTURE(size, zeros);
        disk.put(path, stored.substr(0, size) + std::string(zeros, '\0'));
        // The other sizes include the ends of writes.
        if (size <= 64 || size > first_end || zeros > 0) require_refusal("Unexpected end of file", false);
        disk.room = 0;
        LogLife next{files, Aof::Fsync::always};
        REQUIRE(next.open());
        disk.heal();
        next.set("key", "next");
        next.settle();
        std::vector<std::string> expected{"SET key first", "SET key next"};
        if (size < first_end) expected.erase(expected.begin());
        REQUIRE(load_log(files, false).commands == expected);
    }
}

TEST_CASE_METHOD(EncryptedLog, "encrypted AOF: every changed byte stops loading") {
    write("first");
    const std::string stored = write("second");
    for (std::size_t at = 0; at < stored.size(); ++at) {
        for (const char byte : {'*', '#'}) {
            if (stored[at] == byte) continue;
            CAPTURE(at, byte);
            disk.put(path, std::string{stored}.replace(at, 1, 1, byte));
            require_refusal(kCorruptionReason);
        }
    }
}

TEST_CASE_METHOD(EncryptedLog, "encrypted AOF: a long command that lost its middle is not a torn tail") {
    write(std::string(900'000, 'v'));
    disk.put(path, write("last").erase(400'000, 300'000));
    require_refusal(kCorruptionReason);
}

TEST_CASE_METHOD(EncryptedLog, "encrypted AOF: only the last file that was written may be torn") {
    write("first");
    REQUIRE(life.log.begin_segment(life.now_ms, [](const Status&) {}));
    life.settle();
    const std::string stored = write("second");
    const std::string next = "/srv/logs/a.aof.2.incr.aof";
    disk.put(path, stored.substr(0, stored.size() - 1));
    disk.put(next, disk.bytes_of(next).substr(0, 80));
    require_refusal("the truncated file is not the last file");
    disk.put(next, "");
    CHECK(load_log(files).truncated);
}

TEST_CASE_METHOD(EncryptedLog, "encrypted AOF: it is refused without its key, and by a reader of plain files") {
    const std::string stored = write("planted");
    CHECK(stored.find("planted") == std::string::npos);
    CHECK(manifest_lines(disk) == "file a.aof.1.incr.aof seq 1 type i\n");
    disk.put(path, stored.substr(0, stored.size() - 1));
    files.set_keys(GENERATE(encryption::KeyRing{}, numbered_keys({2})));
    require_refusal(kMissingKeyReason);
    CHECK(load_log(disk).error.starts_with("Bad file format"));
}

}  // namespace
}  // namespace keel
