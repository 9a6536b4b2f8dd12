// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/setup.h"

#include <catch2/catch.hpp>

#include "protocol/base/words.h"

namespace keel::sentinel {

namespace {

const std::string kOneId(40, 'a');

// The first error; empty: none.
std::string read_all(Setup& setup, const std::vector<std::string>& lines) {
    for (const std::string& line : lines) {
        std::vector<std::string> words;
        REQUIRE(split_words(line, words));
        const Status read = setup.read(words, "sentinel " + line, "the file");
        if (!read) return std::string{read.error().text()};
    }
    const Status whole = setup.finish("keel");
    return whole ? std::string{} : std::string{whole.error().text()};
}

std::string error_of(const std::string& line) {
    Setup setup;
    return read_all(setup, {"monitor g 10.0.0.1 6379 2", line});
}

}  // namespace

TEST_CASE("sentinel.conf: lines in any order, and all of them come back") {
    const std::vector<std::string> lines{"down-after-milliseconds g 30000",
                                         "known-replica g 10.0.0.2 6379",
                                         "monitor g 10.0.0.1 6379 2",
                                         "auth-pass g \"two words\"",
                                         "rename-command g CONFIG guarded",
                                         "primary-reboot-down-after-period g 5",
                                         "known-sentinel g 10.0.0.3 26379 " + kOneId,
                                         "leader-epoch g 7",
                                         "config-epoch g 6",
                                         "replica-order g priority",
                                         "current-epoch 9",
                                         "myid " + kOneId,
                                         "resolve-hostnames yes",
                                         "announce-ip db.example"};
    Setup setup;
    REQUIRE(read_all(setup, lines).empty());
    const GroupSetup& group = *setup.find("g");
    CHECK(group.primary == repl::Address{"10.0.0.1", 6379});
    CHECK(group.password == "two words");
    CHECK(group.settings.priority_first);
    CHECK(group.settings.reboot_down_after_ms == 5);
    CHECK(group.leader_epoch == 7);
    CHECK(setup.epoch == 9);
    std::vector<std::string> written = setup.lines();
    for (const std::string& line : lines)
        CHECK(std::find(written.begin(), written.end(), "sentinel " + line) != written.end());
    CHECK(written.size() == lines.size());  // what equals the default, but was said, is not lost
}

TEST_CASE("sentinel.conf: a wrong line says why") {
    CHECK(error_of("monitor g 10.0.0.1 6379 2") == "Duplicate master name.");
    CHECK(error_of("monitor h 10.0.0.1 6379 0") == "Quorum must be 1 or greater.");
    CHECK(error_of("monitor h 10.0.0.1 70000 1") == "Invalid port number.");
    CHECK(error_of("monitor \"a\\nb\" 10.0.0.1 1 1").starts_with("A master's name"));
    CHECK(error_of("down-after-milliseconds g 0") == "negative or zero time parameter.");
    CHECK(error_of("down-after-milliseconds g 99999999999999") == "negative or zero time parameter.");
    CHECK(error_of("notification-script g /nowhere").starts_with("Notification script seems non existing"));
    CHECK(error_of("myid short") == "Malformed Sentinel id in myid option.");
    CHECK(error_of("resolve-hostnames perhaps").starts_with("Please specify yes or no"));
    CHECK(error_of("something g 1") == "Unrecognized sentinel configuration statement.");
    CHECK(error_of("parallel-syncs other 1").find("the file\n>>> 'sentinel parallel-syncs other 1'\nNo such master") !=
          std::string::npos);
    CHECK(error_of("monitor h db.example 6379 1").find("Can't resolve instance hostname.") != std::string::npos);
}

TEST_CASE("sentinel.conf: histories are comments at the end, and replaced there") {
    Setup setup;
    REQUIRE(read_all(setup, {"monitor g 10.0.0.1 6379 2"}).empty());
    const std::string other(40, 'b');
    setup.read_histories("port 1\n# keel history g " + kOneId + " nonsense " + other + "\r\n# keel history h " +
                         kOneId + "\n");
    CHECK(setup.find("g")->histories == std::deque<std::string>{kOneId, other});
    const std::string text = setup.with_histories("port 1\n# keel history g old\n# mine\n");
    CHECK(text == "port 1\n# mine\n# keel history g " + kOneId + " " + other + "\n");
    CHECK(setup.with_histories(text) == text);
    const std::string released = text + "# keel followers g 10.0.0.2 6380 ::1 7000\n";  // no longer used
    setup.read_histories(released.substr(text.size()));
    CHECK(setup.with_histories(released) == text);
}

}  // namespace keel::sentinel
