// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/options.h"

#include <catch2/catch.hpp>
#include <cstdlib>
#include <ctime>
#include <fstream>

#include "protocol/base/words.h"
#include "tools/backup/restore/work_directory.h"
#include "tools/backup/time_text.h"

namespace keel::backup {

namespace {

Result<Options> parse_backup_line(Bytes line) {
    std::vector<std::string> words;
    REQUIRE(split_words(line, words));
    return parse_options(words);
}

std::string backup_usage_error(Bytes line) {
    const auto options = parse_backup_line(line);
    return options ? "accepted" : std::string{options.error().text()};
}

}  // namespace

TEST_CASE("backup options: a time needs a time zone and a valid date") {
    for (const Bytes text : {"2026-03-05T13:32:10.25Z", "2026-03-05 14:32:10.250999+01:00",
                             "2026-03-05t08:02:10,25 -0530", "2026-03-05 13:32:10.250 UTC", "@1772717530.25"})
        CHECK(parse_time(text).value_or(0) == 1'772'717'530'250);
    for (const Bytes text : {"2026-03-05T13:32:10", "2026-02-30T13:32:10Z", "2026-03-05T13:32:10 XYZ", "14:32:10Z",
                             "@1772717530250", "@", "20260305", "2026-03-05T13:32:10Zx", ""})
        CHECK_FALSE(parse_time(text).has_value());
    CHECK(time_text(1'772'717'530'250) == "2026-03-05T13:32:10.250Z");
}

TEST_CASE("backup options: times in the layouts of date, the log and SLOWLOG") {
    const char* const zone = std::getenv("TZ");
    const std::optional<std::string> old_zone = zone == nullptr ? std::nullopt : std::optional<std::string>{zone};
    ::setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    const std::pair<Bytes, Bytes> cases[] = {
        {"2026-03-05 14:32Z", "2026-03-05T14:32:00.000Z"},
        {"2026-03-05T14:32+01:00", "2026-03-05T13:32:00.000Z"},
        {"Thu, 05 Mar 2026 13:32:10 GMT", "2026-03-05T13:32:10.000Z"},
        {"Thu Mar  5 13:32:10 UTC 2026", "2026-03-05T13:32:10.000Z"},
        {"Thu Mar  5 04:32:10 PM +03 2026", "2026-03-05T13:32:10.000Z"},
        {"Thu 05 Mar 2026 12:32:10 AM CET", "2026-03-04T23:32:10.000Z"},
        {"05 Mar 2026 13:32:10.250 UTC", "2026-03-05T13:32:10.250Z"},
        {"05 Mar 2026 14:32:10.250", "2026-03-05T13:32:10.250Z"},
        {"05 Jul 2026 14:32:10.250", "2026-07-05T12:32:10.250Z"},
        {"25 Oct 2026 02:30:00 CEST", "2026-10-25T00:30:00.000Z"},
        {"25 Oct 2026 02:30:00 CET", "2026-10-25T01:30:00.000Z"},
        {"1772717530", "2026-03-05T13:32:10.000Z"},
        {"1772717530250", "2026-03-05T13:32:10.250Z"},
        {"25 Oct 2026 02:30:00", "refused"},  // it occurs twice
        {"29 Mar 2026 02:30:00", "refused"},  // it does not occur
        {"30 Feb 2026 12:00:00", "refused"},
        {"05 Jul 2026 14:32:10 CET", "refused"},
        {"Thu Mar  5 13:32:10 2026", "refused"},
        {"Thu Mar  5 13:32:10 PM UTC 2026", "refused"},
    };
    for (const auto& [text, expected] : cases) {
        CAPTURE(text);
        const std::optional<UnixMs> time = parse_time(text);
        CHECK((time ? time_text(*time) : "refused") == std::string{expected});
    }
    old_zone ? ::setenv("TZ", old_zone->c_str(), 1) : ::unsetenv("TZ");
    ::tzset();
}

TEST_CASE("backup options: a URL has credentials and TLS, and no error repeats them") {
    const auto options = parse_backup_line("run a --server=rediss://ann:p%40:x@[::1] --server b:7");
    REQUIRE(options);
    CHECK(options->servers == std::vector<client::Address>{{"::1", 6379}, {"b", 7}});
    CHECK(options->connection.tls);
    CHECK(options->connection.user == "ann");
    CHECK(options->connection.password == "p@:x");
    CHECK_THAT(backup_usage_error("run a --server redis://:secret@host/3"),
               Catch::Contains("expected") && !Catch::Contains("secret"));
}

TEST_CASE("backup options: no option is silently without effect") {
    const std::pair<Bytes, const char*> cases[] = {
        {"run a", "exactly one of"},
        {"run a --server s --cluster c", "exactly one of"},
        {"run a --server s --name n", "need each other"},
        {"run a --server s --keep 7", "not a duration"},
        {"run a --server s --keep 6M", "not a duration"},
        {"run a --server s --keep 6m", "write 186d for 6 months"},
        {"run a --server s --keep 6m --base-interval 1m", "accepted"},
        {"run a --server s --keep 12h", "accepted"},
        {"run a --server s --keep-daily -1", "from 0 to 750"},
        {"prune a --keep-monthly 6", "needs --keep"},
        {"restore a --dir d -h host", "unknown option"},
        {"list a --keep 7d", "not an option of 'list'"},
        {"list a b", "given twice"},
        {"restore a --dir d --match x", "need --into"},
        {"restore a --dir d --offset 1 --before-flush", "exclude each other"},
        {"restore a --into s --match x --match y", "given twice"},
        {"restore a --into s --replace=no", "takes no value"},
        {"restore a --rdb f --dir d", "exactly one of"},
        {"restore a --rdb f --replace", "needs --into"},
        {"restore a --into s --to-db 1", "needs --db"},
        {"restore a --into s --memory 64", "neither 0 nor"},
        {"list a --db 0", "not an option of 'list'"},
        {"list a --rename-command DEL", "expected a list"},
        {"history a", "needs an archive and a key"},
        {"history a k --last 0", "1 or more"},
        {"history a --quoted-key k", "double quotes"},
        {"restore a --into", "needs a value"},
    };
    for (const auto& [line, error] : cases) CHECK_THAT(backup_usage_error(line), Catch::Contains(error));
}

TEST_CASE("backup options: one configuration file serves all commands, and the command line overrides it") {
    const auto directory = WorkDirectory::create(std::filesystem::temp_directory_path());
    REQUIRE(directory);
    const std::string path = directory->path() + "/backup.conf";
    std::ofstream{path}
        << "\xEF\xBB\xBF# it's a comment\r\nArchive \"my archive\"\r\n\tserver a:1 # it's ours\r\nkeep 2d\r\ntls no";
    const auto run = parse_backup_line("run --cluster b:2 --config " + path);
    REQUIRE(run);
    CHECK(run->store.location == "my archive");
    CHECK(run->servers.empty());
    CHECK(run->retention.keep_ms == 172'800'000);
    CHECK_FALSE(run->connection.tls);
    CHECK(backup_usage_error("status --config " + path) == "accepted");
    std::ofstream{path} << "archive a\n\nkep 1d\n";
    CHECK_THAT(backup_usage_error("list --config " + path), Catch::Contains("line 3: unknown option"));
}

}  // namespace keel::backup
