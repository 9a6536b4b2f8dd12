// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/encrypted_file_system.h"

#include <xxhash.h>

#include <catch2/catch.hpp>
#include <random>
#include <set>

#include "persistence/encryption/file_format.h"
#include "persistence/encryption/read_ahead_file.h"
#include "persistence/kept_files.h"
#include "persistence/posix_file_system.h"
#include "persistence/rdb/snapshot_file.h"
#include "tests/support/encrypted_disk.h"
#include "tests/support/quiet_log.h"
#include "tests/support/seed.h"
#include "tests/support/source_path.h"

namespace keel::encryption {
namespace {

struct EncryptedFiles : EncryptedDisk {
    std::unique_ptr<AppendFile> open(const std::string& path = "f") {
        auto file = files.open_append(path);
        REQUIRE(file);
        return std::move(*file);
    }

    // Returns the bytes on disk.
    std::string write(std::initializer_list<Bytes> appends, const std::string& path = "f") {
        const auto file = open(path);
        for (const Bytes bytes : appends) REQUIRE(append_all(*file, bytes));
        return disk.bytes_of(path);
    }

    Decrypted read_stored(Bytes stored) {
        disk.put("f", stored);
        return decrypt_file(files, "f");
    }

    bool contains(Bytes plaintext, const std::string& path = "f") {
        const Decrypted read = decrypt_file(files, path);
        return read.status && read.torn_bytes == 0 && read.bytes == plaintext;
    }

    std::string random_bytes(std::size_t size) {
        std::string bytes(size + sizeof(std::uint64_t), '\0');
        for (std::size_t at = 0; at < size; at += sizeof(std::uint64_t)) store_le(&bytes[at], random());
        bytes.resize(size);
        return bytes;
    }

    // Small, large, or next to a multiple of the record size.
    std::size_t random_size() {
        if (random() % 3 != 0) return random() % 300 + 1;
        return random() % 2 == 0 ? random() % 150'000 + 1 : (random() % 5 + 1) * kMaxPlaintextBytes + random() % 3 - 1;
    }

    std::mt19937_64 random{test_seed()};
};

std::vector<std::string> stored_records(const std::string& stored) {
    std::vector<std::string> records;
    for (const Record& record : Record::find_all(stored, 0)) {
        records.push_back(stored.substr(record.position, record.end_position() - record.position));
    }
    return records;
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: random operations match a string") {
    CAPTURE(test_seed());
    std::string model;
    auto file = open();
    for (int step = 0; step < 600; ++step) {
        CAPTURE(step);
        const std::uint64_t action = random() % 10;
        if (action < 5) {
            const std::string first = random_bytes(random_size());
            const std::string second = random_bytes(random_size());
            std::array<Bytes, 2> pieces{first, second};
            REQUIRE(append_all_pieces(*file, pieces));
            model += first + second;
        } else if (action == 5) {
            const std::string refused = random_bytes(random_size());
            disk.room = random() % (refused.size() + kRecordOverheadBytes);
            REQUIRE_FALSE(append_all(*file, refused));
            disk.heal();
        } else if (action == 6) {
            file = random() % 2 == 0 ? open() : *file->reopen();
        } else {
            const std::vector<Record> records = Record::find_all(disk.bytes_of("f"), 0);
            const bool at_record = action == 7 && !records.empty();
            const std::uint64_t size = at_record ? records[random() % records.size()].offset : random() % 600'000;
            model.resize(std::min(size, model.size()));
            REQUIRE(file->truncate(model.size()));
            REQUIRE(file->sync());
            REQUIRE(disk.sync_folder("."));
            REQUIRE(contains(model));
        }
        REQUIRE(*files.size("f") == model.size());
        const std::size_t offset = random() % (model.size() + 1);
        const Decrypted read = decrypt_file(files, "f", offset, random_size() + 50);
        REQUIRE((read.status && read.bytes == model.substr(offset)));
    }
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: a reader seeks in any order, also after a failed read") {
    CAPTURE(test_seed());
    std::string model;
    for (int i = 0; i < 30; ++i) {
        const std::string bytes = random_bytes(random_size());
        write({bytes});
        model += bytes;
    }
    const auto file = *files.open_read("f");
    for (std::size_t step = 0, offset = 0; step < 500; ++step) {
        if (offset == model.size() || random() % 3 == 0) REQUIRE(file->seek(offset = random() % model.size()));
        const bool may_fail = random() % 4 == 0;
        if (may_fail) disk.fail(DiskCall::read, random() % 3 + 1);
        std::string piece(random_size(), '\0');
        const auto count = file->read(piece);
        disk.heal();
        REQUIRE((count ? *count > 0 : may_fail && !is_corruption(count.error())));
        piece.resize(count.value_or(0));
        REQUIRE(Bytes{model}.substr(offset).starts_with(piece));
        offset += piece.size();
    }
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: every changed bit is corruption, not a torn tail or a wrong key") {
    const std::string stored = write({"first", "other", "third"});
    for (std::size_t bit = 0; bit < 8 * stored.size(); ++bit) {
        CAPTURE(bit);
        const std::size_t at = bit / 8;
        std::string changed = stored;
        changed[at] = static_cast<char>(changed[at] ^ (1 << bit % 8));
        const Decrypted read = read_stored(changed);
        REQUIRE(read.is_corrupt());
        const std::size_t intact = (at - std::min(at, kFileHeaderBytes)) / (5 + kRecordOverheadBytes);
        REQUIRE(read.bytes == Bytes{"firstotherthird"}.substr(0, 5 * intact));
    }
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: a torn or zeroed tail loses only the incomplete append") {
    const std::string large = random_bytes(kMaxPlaintextBytes + 20);
    const std::size_t first_end = write({"first"}).size();
    const std::string stored = write({large});
    const std::size_t zeros = GENERATE(0U, 1U, 70'000U);
    for (std::size_t size = 1; size <= stored.size(); size = size == 200 ? stored.size() - 120 : size + 1) {
        CAPTURE(size, zeros);
        const std::size_t committed = size == stored.size() ? size : size >= first_end ? first_end : 0;
        const std::string expected = committed == 0 ? "" : committed == first_end ? "first" : "first" + large;
        const Decrypted read = read_stored(stored.substr(0, size) + std::string(zeros, '\0'));
        REQUIRE((read.status && read.bytes == expected));
        REQUIRE(read.torn_bytes == size + zeros - committed);
        REQUIRE(write({"next"}).starts_with(stored.substr(0, committed)));
        REQUIRE(contains(expected + "next"));
    }
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: records cannot be reordered, dropped, repeated or transplanted") {
    const std::string start = write({"aaaa"});
    disk.put("copy", start);
    const auto own = stored_records(write({"bbbb", "cccc", "dddd"}));
    const auto of_copy = stored_records(write({"BBBB", "CCCC"}, "copy"));
    const auto of_other = stored_records(write({"aaaa", "bbbb"}, "other"));
    const std::string whole = start + own[1] + own[2] + own[3];
    REQUIRE(read_stored(whole).bytes == "aaaabbbbccccdddd");

    CHECK(read_stored(start + own[2] + own[1] + own[3]).is_corrupt());
    CHECK(read_stored(start + own[2] + own[3]).is_corrupt());
    CHECK(read_stored(whole + own[0] + own[1]).is_corrupt());
    CHECK(read_stored(start + of_other[1]).is_corrupt());
    CHECK(read_stored(start + of_copy[1] + own[2] + own[3]).is_corrupt());
    CHECK(read_stored(start + own[1] + of_copy[2]).is_corrupt());
    CHECK(read_stored(start + std::string(own[1].size(), '\0') + own[2] + own[3]).is_corrupt());
    CHECK(read_stored(whole + "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$5\r\nvalue\r\n").is_corrupt());
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: a record that reaches over later ones is not a torn tail") {
    std::string stored = write({"first", random_bytes(5000), "last"});
    SECTION("it lost bytes") { stored.erase(1000, 2000); }
    SECTION("its length was changed, with a valid checksum") {
        Record record = Record::find_all(stored, 0)[1];
        record.length = 9000;
        record.store_header(&stored[record.position]);
    }
    CHECK(read_stored(stored).is_corrupt());
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: a corrupt tail is kept whole, and blocks appends until truncated") {
    std::string stored = write({"first", "second"});
    stored[stored.size() - 20] ^= 1;
    disk.put("f", stored);
    const auto file = open();
    CHECK_FALSE(append_all(*file, "next"));
    REQUIRE(copy_end(files, "f", 3, "cut"));
    CHECK(disk.bytes_of("f.cut") == stored);
    CHECK_FALSE(file->truncate(6));
    REQUIRE(file->truncate(3));
    REQUIRE(append_all(*file, "next"));
    CHECK(contains("firnext"));
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: no nonce repeats after a failed write, a truncation or a copy") {
    std::set<std::string> records;  // all that were ever on disk
    const auto collect = [&](const std::string& path) {
        for (const std::string& record : stored_records(disk.bytes_of(path))) records.insert(record);
    };
    const std::string start = write({"start"});
    for (int round = 0; round < 20; ++round) {
        const std::string path = "copy" + std::to_string(round);
        disk.put(path, start);
        const auto file = open(path);
        const auto second_handle = *file->reopen();
        disk.room = kRecordHeaderBytes + 10;
        REQUIRE_FALSE(append_all(*file, random_bytes(20)));
        collect(path);
        disk.heal();
        for (const std::uint64_t size : {5U, 15U}) {
            REQUIRE(append_all(*file, random_bytes(20)));
            REQUIRE(append_all(*second_handle, random_bytes(20)));
            collect(path);
            REQUIRE(file->truncate(size));
        }
        collect(path);
    }
    std::set<Nonce> nonces;
    for (const std::string& record : records) nonces.insert(Record::parse(record, 0)->nonce);
    CHECK(records.size() == 1 + 20 * 6);
    CHECK(nonces.size() == records.size());
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: truncating within an append is atomic, whichever call fails") {
    const std::string stored = write({"first", "second"});
    bool is_done = false;
    for (std::uint64_t nth = 1; !is_done; ++nth) {
        REQUIRE(nth < 20);
        for (int round = 0; round < 10; ++round) {
            CAPTURE(nth, round);
            disk.put("f", stored);
            const auto file = open();
            disk.fail(std::nullopt, nth, ENOSPC, 1000);
            is_done = file->truncate(8).has_value();
            disk.heal();
            disk.power_loss();
            REQUIRE((contains("firstsec") || (!is_done && contains("firstsecond"))));
        }
    }
    CHECK(disk.names() == std::vector<std::string>{"f"});
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: the keys at the first append decide") {
    write({"old"}, "old");
    const auto empty = open();
    CHECK(files.key_of("f")->kind == FileKey::Kind::empty);

    files.set_keys(numbered_keys({1}), EncryptedFileSystem::NewFiles::plain);
    CHECK(write({"plain"}, "plain") == "plain");
    CHECK(write({" secret"}, "old").find("secret") == std::string::npos);

    files.set_keys(numbered_keys({2, 1}));
    REQUIRE(append_all(*empty, "new"));
    CHECK(write({" text"}, "plain") == "plain text");
    CHECK(files.key_of("f")->id == files.keys().ids()[0]);
    CHECK(files.key_of("old")->id == files.keys().ids()[1]);
    CHECK(files.key_of("plain")->kind == FileKey::Kind::plain);
    CHECK(contains("old secret", "old"));
    CHECK(contains("plain text", "plain"));
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: without its key, it is neither opened nor removed") {
    const QuietLog quiet;
    const std::string path = "/srv/temp-4194304.rdb";  // no process has that id
    const std::string stored = write({"REDIS0011 incomplete"}, path);
    files.set_keys(GENERATE(KeyRing{}, numbered_keys({2})));
    const auto file = files.open_read(path);
    REQUIRE((!file && is_missing_key(file.error())));
    CHECK(file.error().text().starts_with("Can't open " + path + ", which is encrypted with the key 0bb1d1a5233c9405"));
    CHECK_FALSE(files.open_append(path));
    rdb::remove_left_over_snapshots(files, "/srv/dump.rdb");
    CHECK(disk.bytes_of(path) == stored);

    files.set_keys(numbered_keys({1}));
    rdb::remove_left_over_snapshots(files, "/srv/dump.rdb");
    CHECK(disk.names().empty());
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted file: a block takes one system call, and size() reads only the end") {
    constexpr std::uint64_t kBlocks = 64;
    const std::string block(256 * 1024, 'x');
    const auto file = open();
    for (std::uint64_t i = 0; i < kBlocks; ++i) REQUIRE(append_all(*file, block));
    CHECK(disk.calls(DiskCall::append) == kBlocks);
    CHECK(*files.size("f") == kBlocks * block.size());
    const std::uint64_t to_open = disk.calls(DiskCall::read);
    CHECK(to_open < 16);
    CHECK(decrypt_file(files, "f", 0, block.size()).status);
    CHECK(disk.calls(DiskCall::read) <= 2 * to_open + kBlocks + 1);
}

TEST_CASE_METHOD(EncryptedFiles, "encrypted files: reading ahead changes neither bytes, seeks nor errors") {
    const std::string plaintext = random_bytes(2 * ReadAheadFile::kStartBytes);
    std::string stored = write({plaintext});
    CHECK(contains(plaintext));
    {
        const auto file = files.open_read("f");
        REQUIRE(file);
        std::string piece(ReadAheadFile::kStartBytes, '\0');
        REQUIRE((*file)->read(piece).value_or(0) == piece.size());
        piece.resize(100);
        REQUIRE((*file)->read(piece).value_or(0) == piece.size());
        REQUIRE((*file)->seek(7));
        REQUIRE((*file)->read(piece).value_or(0) == piece.size());
        CHECK(piece == plaintext.substr(7, piece.size()));
    }
    constexpr std::size_t kIntactRecords = 101;
    stored[kFileHeaderBytes + kIntactRecords * (kMaxPlaintextBytes + kRecordOverheadBytes) + 1000] ^= 1;
    const Decrypted read = read_stored(stored);
    CHECK(read.is_corrupt());
    CHECK(read.bytes.size() == kIntactRecords * kMaxPlaintextBytes);
    CHECK(plaintext.starts_with(read.bytes));
}

// An independent program wrote the sample, following file-formats.md.
TEST_CASE_METHOD(EncryptedFiles, "encrypted file: version 1 stays readable, and a later version is refused") {
    auto stored = read_file(system_files(), test::source_dir() + "/tests/persistence/encryption/version_1.bin", 1000);
    REQUIRE(stored);
    disk.put("f", *stored);
    CHECK(contains("*1\r\n$4\r\nPING\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n"));

    (*stored)[8] = 2;
    store_le<std::uint64_t>(&(*stored)[56], XXH3_64bits(&(*stored)[8], 48));
    const Decrypted later = read_stored(*stored);
    REQUIRE_FALSE(later.status);
    CHECK(later.status.error().text().ends_with("version 2 of the encryption format needs a newer keel"));
}

}  // namespace
}  // namespace keel::encryption
