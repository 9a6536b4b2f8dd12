// SPDX-License-Identifier: BSD-3-Clause
#include <fcntl.h>
#include <sys/file.h>

#include <map>
#include <thread>

#include "tests/tools/backup/store/scratch.h"
#include "tools/backup/store/object_store.h"
#include "tools/backup/store/posix_file.h"

namespace keel::backup::testing {
namespace {

namespace fs = std::filesystem;
using Catch::Matchers::EndsWith;
using Catch::Matchers::StartsWith;
using Sizes = std::map<std::string, std::uint64_t>;

struct StoreFixture : Scratch {
    [[nodiscard]] StoreOptions options(bool for_writing) const {
        StoreOptions options;
        options.location = path("new/archive/");
        options.for_writing = for_writing;
        options.cancelled = &cancelled;
        return options;
    }

    [[nodiscard]] Sizes listing() const {
        Sizes sizes;
        REQUIRE(objects->list([&](const ObjectStore::Entry& entry) { sizes[entry.name] = entry.size; }));
        return sizes;
    }

    std::atomic<bool> cancelled = false;
    std::unique_ptr<ObjectStore> objects = value_of(open_store(options(true)));
};

}  // namespace

TEST_CASE_METHOD(Scratch, "backup temp file: has no name, and appends after a truncation") {
    TempFile file = temp_file("old");
    file = temp_file("abcdef");
    REQUIRE(file.truncate(3));
    REQUIRE(file.append("x"));
    CHECK(contents(file) == "abcx");
    CHECK(error_of(file.read_from(2, [](Bytes bytes) { return Error{std::string{bytes}}; })) == "cx");
    CHECK(fs::is_empty(path("")));
    CHECK_THAT(error_of(TempFile::create(path("missing"))), EndsWith("missing: No such file or directory"));
}

TEST_CASE_METHOD(StoreFixture,
                 "backup directory: objects are private, are never overwritten, and leave nothing behind") {
    const std::string large = std::string(2 * posix::kCopyBytes, 'x') + "end";
    CHECK(value_of(objects->create("shard/1/log-1", temp_file(large))));
    CHECK(value_of(objects->create("shard/1/log-2", temp_file())));
    CHECK_FALSE(value_of(objects->create("shard/1/log-1", temp_file("other"))));
    CHECK(listing() == Sizes{{"shard/1/log-1", large.size()}, {"shard/1/log-2", 0}});
    for (const auto& entry : fs::recursive_directory_iterator{path("")}) {
        CHECK(static_cast<int>(entry.status().permissions()) == (entry.is_directory() ? 0700 : 0600));
    }

    TempFile file = temp_file("previous");
    CHECK(value_of(objects->download("shard/1/log-1", file)));
    CHECK((contents(file) == large));
    CHECK_FALSE(value_of(objects->download("shard/2/log-1", file)));
    CHECK(value_of(objects->read_start("shard/1/log-1", 3)) == "xxx");
    CHECK(value_of(objects->read_start("shard/1/log-2", 3)) == std::string{});
    CHECK_FALSE(value_of(objects->read_start("shard/1/log-3", 3)));

    for (const char* name : {"shard/1/log-1", "shard/1/log-2", "shard/1/log-2"}) CHECK(objects->remove(name));
    CHECK(fs::is_empty(path("new/archive")));
}

TEST_CASE_METHOD(StoreFixture, "backup directory: a writer removes partial files unless they are locked") {
    const std::string leftover = write("new/archive/.partial-killed", "x");
    const std::string active = write("new/archive/.partial-active", "x");
    const std::string foreign = write("new/archive/lost+found/1", "x");
    const posix::Descriptor lock{::open(active.c_str(), O_RDWR)};
    REQUIRE(::flock(lock.get(), LOCK_EX) == 0);
    CHECK(listing().empty());
    REQUIRE(open_store(options(false)));
    CHECK(fs::exists(leftover));
    REQUIRE(open_store(options(true)));
    CHECK_FALSE(fs::exists(leftover));
    CHECK(fs::exists(active));
    CHECK(fs::exists(foreign));
}

TEST_CASE_METHOD(StoreFixture, "backup directory: a missing archive is an error, not a missing object") {
    fs::remove(path("new/archive"));
    TempFile file = temp_file();
    CHECK_FALSE(objects->list([](const ObjectStore::Entry&) {}));
    CHECK_FALSE(objects->create("1/log-1", file));
    CHECK_FALSE(objects->download("1/log-1", file));
    CHECK_FALSE(objects->read_start("1/log-1", 1));
    CHECK_FALSE(objects->remove("1/log-1"));
    CHECK_THAT(error_of(open_store(options(false))), StartsWith("cannot open the archive"));
}

TEST_CASE_METHOD(StoreFixture, "backup directory: a cancelled write leaves no file") {
    cancelled = true;
    CHECK(error_of(objects->create("1/log-1", temp_file("x"))) == "the transfer was cancelled");
    CHECK(fs::is_empty(path("new/archive")));
}

TEST_CASE_METHOD(StoreFixture, "backup directory: exactly one of several writers creates a name") {
    const TempFile content = temp_file("x");
    std::atomic<int> created = 0;
    std::atomic<int> refused = 0;
    std::vector<std::thread> writers(4);
    for (std::thread& writer : writers) {
        writer = std::thread{[&] {
            if (const auto result = objects->create("1/log-1", content)) ++(*result ? created : refused);
        }};
    }
    for (std::thread& writer : writers) writer.join();
    CHECK(created == 1);
    CHECK(refused == 3);
}

TEST_CASE_METHOD(StoreFixture, "backup directory: S3 options and other URL schemes are refused") {
    for (const auto field :
         {&StoreOptions::endpoint, &StoreOptions::region, &StoreOptions::credentials_file, &StoreOptions::ca_file}) {
        StoreOptions wrong = options(false);
        wrong.*field = "x";
        CHECK_THAT(error_of(open_store(wrong)), EndsWith("need an s3://BUCKET/PREFIX archive"));
    }
    for (const char* location : {"", "gs://bucket", "s3:/bucket", "S3://bucket"}) {
        StoreOptions wrong = options(false);
        wrong.location = location;
        CHECK_THAT(error_of(open_store(wrong)), StartsWith("the archive must be a directory or"));
    }
}

}  // namespace keel::backup::testing
