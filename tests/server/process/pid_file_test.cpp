// SPDX-License-Identifier: BSD-3-Clause
#include "server/process/pid_file.h"

#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <sstream>

using namespace keel;

namespace {

struct Scratch {
    Scratch() : path(std::filesystem::temp_directory_path() / ("keel-pid-" + std::to_string(::getpid()))) { remove(); }
    Scratch(const Scratch&) = delete;
    Scratch& operator=(const Scratch&) = delete;
    ~Scratch() { remove(); }
    void remove() const { std::filesystem::remove(path); }
    void put(const std::string& text) const { std::ofstream{path} << text; }
    [[nodiscard]] std::string text() const {
        std::ostringstream out;
        out << std::ifstream{path}.rdbuf();
        return out.str();
    }
    const std::filesystem::path path;
};

}  // namespace

TEST_CASE("pid file: is written over another process id only, and removed only if it is ours") {
    const Scratch file;
    const std::string ours = std::to_string(::getpid()) + "\n";
    REQUIRE(write_pid_file(file.path));
    CHECK(file.text() == ours);
    remove_pid_file(file.path);
    CHECK_FALSE(std::filesystem::exists(file.path));

    file.put("1234567890\n");
    remove_pid_file(file.path);
    CHECK(file.text() == "1234567890\n");
    REQUIRE(write_pid_file(file.path));
    CHECK(file.text() == ours);

    file.put("some notes\n");
    CHECK(write_pid_file(file.path).error().text() == "the file exists and does not contain a process ID");
    remove_pid_file(file.path);
    CHECK(file.text() == "some notes\n");
}
