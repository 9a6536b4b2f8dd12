// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/memory_cgroup.h"

#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>

namespace keel {
namespace {

TEST_CASE("memory cgroup: the lowest limit of the cgroup and its ancestors counts") {
    const std::string root = std::filesystem::temp_directory_path() / ("keel-cgroup-" + std::to_string(::getpid()));
    std::filesystem::create_directories(root + "/fs/a/b");
    const auto write = [&root](const std::string& name, const std::string& text) {
        std::ofstream{root + name} << text;
    };
    std::string file;
    SECTION("version 1, mounted below the root as in a container") {
        write("/cgroup", "5:cpu:/other\n4:memory:/pod/a/b\n0::/\n");
        write("/mountinfo", "36 25 0:31 /pod " + root + "/fs rw shared:9 - cgroup cgroup rw,memory\n");
        file = "/memory.limit_in_bytes";
        write("/fs" + file, "9223372036854771712\n");
    }
    SECTION("version 2") {
        write("/cgroup", "0::/a/b\n");
        write("/mountinfo",
              "1 0 8:1 / / rw - ext4 /dev/sda rw\n30 23 0:26 / " + root + "/fs rw - cgroup2 cgroup2 rw\n");
        file = "/memory.max";
        write("/fs" + file, "max\n");
    }
    CHECK_FALSE(cgroup_memory_limit(root));
    write("/fs/a/b" + file, "2000\n");
    CHECK(cgroup_memory_limit(root) == 2000U);
    write("/fs/a" + file, "1000\n");
    CHECK(cgroup_memory_limit(root) == 1000U);
    std::filesystem::remove_all(root);
}

TEST_CASE("memory cgroup: socket buffers count only in a cgroup of version 2 that has a limit") {
    const std::string root = std::filesystem::temp_directory_path() / ("keel-cgroup-" + std::to_string(::getpid()));
    std::filesystem::create_directories(root + "/fs/a");
    std::ofstream{root + "/cgroup"} << "0::/a\n";
    std::ofstream{root + "/mountinfo"} << "30 23 0:26 / " << root << "/fs rw - cgroup2 cgroup2 rw\n";
    std::ofstream{root + "/fs/a/memory.stat"} << "anon 100\nsock 4096\nshmem 7\n";
    std::ofstream{root + "/fs/a/memory.max"} << "max\n";
    CHECK(cgroup_socket_bytes(root) == 0U);
    std::ofstream{root + "/fs/a/memory.max"} << "1000000\n";
    CHECK(cgroup_socket_bytes(root) == 4096U);
    std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace keel
