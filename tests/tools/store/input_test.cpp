// SPDX-License-Identifier: BSD-3-Clause
//
// What keel-store reads: its configuration, and the server's jobs.
#include <sys/mman.h>
#include <unistd.h>

#include <catch2/catch.hpp>

#include "tools/store/server_link.h"

namespace keel::connector {
namespace {

Result<Config> store_config_with(const std::string& lines) {
    const std::string text = "server ./socket\nstore s sqlite:s.db\n" + lines;
    const int file = ::memfd_create("keel-store.conf", 0);
    REQUIRE(::write(file, text.data(), text.size()) == std::ssize(text));
    auto config = read_config(fmt::format("/proc/self/fd/{}", file));
    ::close(file);
    return config;
}

// Delivers the reply byte by byte.
Status read_save_rows(Jobs& jobs, const std::string& rows) {
    const std::string reply = "*1\r\n*7\r\n:9\r\n+save\r\n+-\r\n+token\r\n:5\r\n+state\r\n" + rows;
    for (std::size_t at = 0; at < reply.size(); ++at) {
        KEEL_TRY(const bool is_complete, jobs.reply.append(Bytes{reply}.substr(at, 1)));
        REQUIRE(is_complete == (at + 1 == reply.size()));
    }
    return read_jobs(jobs);
}

TEST_CASE("store config: a table line has names and options") {
    const auto config = store_config_with(R"(table s 'My Shop."a.b"' COLUMNS 'x,"y,""z"' key id)");
    REQUIRE(config);
    const TableLine& table = config->stores[0].table;
    CHECK(table.name == std::vector<std::string>{"My Shop", "a.b"});
    CHECK(table.columns == std::vector<std::string>{"x", "y,\"z"});
    CHECK(table.key == std::vector<std::string>{"id"});
    CHECK((config->stores[0].check_mode(true) && config->stores[0].check_mode(false)));
}

TEST_CASE("store config: a mistake in a table line is refused") {
    for (const char* lines : {"table s", "table s a.b.c", "table s t key", "table s t key a key b", "table s t rows a",
                              "table s t columns a, b", "table s '\"t'", "table s t\ntable s u",
                              "table s t\nload s 'SELECT $key'", "store r redis://host\ntable r t"}) {
        INFO(lines);
        CHECK(!store_config_with(lines));
    }
}

TEST_CASE("store protocol: a row has two or four elements") {
    Jobs jobs;
    REQUIRE(read_save_rows(jobs,
                           "*3\r\n*2\r\n+7\r\n$-1\r\n"
                           "*4\r\n+7\r\n*2\r\n+a\r\n$2\r\n\r\n\r\n*2\r\n+a\r\n+b\r\n:1\r\n"
                           "*4\r\n+7\r\n*0\r\n*1\r\n+a\r\n:0\r\n"));
    const std::vector<Change>& changes = std::get<SaveJob>(jobs.writes.at(0).second).changes;
    REQUIRE(changes.size() == 3);
    CHECK(changes[0].is_delete());
    CHECK(changes[1].kind == Change::Kind::create);
    CHECK((changes[1].values[1] == "\r\n" && changes[1].changed[1] == "b"));
    CHECK((changes[2].kind == Change::Kind::update && !changes[2].is_delete()));

    Jobs invalid;
    CHECK(!read_save_rows(invalid, "*1\r\n*3\r\n+7\r\n*0\r\n*0\r\n"));
}

}  // namespace
}  // namespace keel::connector
