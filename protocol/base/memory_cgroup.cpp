// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/memory_cgroup.h"

#include <sys/sysinfo.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <sstream>

namespace keel {

namespace {

bool lists_memory_controller(const std::string& list) {
    return ("," + list + ",").find(",memory,") != std::string::npos;
}

// From lines of the form "4:memory:/path" for version 1, and "0::/path" for version 2.
std::optional<std::string> own_cgroup(const std::string& process_directory, bool is_version_2) {
    std::ifstream lines{process_directory + "/cgroup"};
    for (std::string id, controllers, path;
         getline(lines, id, ':') && getline(lines, controllers, ':') && getline(lines, path);) {
        if (is_version_2 ? id == "0" : lists_memory_controller(controllers)) return path;
    }
    return std::nullopt;
}

struct CgroupMount {
    std::string root;  // the cgroup that is mounted
    std::string point;
    bool is_version_2 = false;
};

// "36 25 0:31 /root /mount/point options [optional fields] - type source options"
std::optional<CgroupMount> parse_memory_mount(const std::string& line) {
    std::istringstream fields{line};
    CgroupMount mount;
    std::string skipped;
    fields >> skipped >> skipped >> skipped >> mount.root >> mount.point;
    while (fields >> skipped && skipped != "-") {
    }
    std::string type;
    std::string options;
    fields >> type >> skipped >> options;
    mount.is_version_2 = type == "cgroup2";
    if (!mount.is_version_2 && (type != "cgroup" || !lists_memory_controller(options))) return std::nullopt;
    return mount;
}

std::optional<std::string> path_below(const CgroupMount& mount, const std::string& cgroup) {
    if (mount.root == "/") return cgroup;
    if (!(cgroup + "/").starts_with(mount.root + "/")) return std::nullopt;
    return cgroup.substr(mount.root.size());
}

void lower_to_limits(const CgroupMount& mount, const std::string& own, std::optional<std::uint64_t>& lowest) {
    constexpr std::uint64_t kUnlimitedInVersion1 = std::uint64_t{1} << 62;
    const std::optional<std::string> path = path_below(mount, own);
    if (!path) return;
    for (std::string cgroup = *path;; cgroup.erase(cgroup.rfind('/'))) {
        std::ifstream file{mount.point + cgroup + (mount.is_version_2 ? "/memory.max" : "/memory.limit_in_bytes")};
        std::uint64_t limit = 0;
        if (file >> limit && limit < kUnlimitedInVersion1) lowest = std::min(limit, lowest.value_or(limit));
        if (cgroup.find('/') == std::string::npos) return;
    }
}

}  // namespace

std::optional<std::uint64_t> cgroup_memory_limit(const std::string& process_directory) {
    std::optional<std::uint64_t> lowest;
    std::ifstream mounts{process_directory + "/mountinfo"};
    for (std::string line; getline(mounts, line);) {
        const std::optional<CgroupMount> mount = parse_memory_mount(line);
        if (!mount) continue;
        if (const auto cgroup = own_cgroup(process_directory, mount->is_version_2))
            lower_to_limits(*mount, *cgroup, lowest);
    }
    return lowest;
}

std::optional<std::uint64_t> available_memory_limit() {
    struct sysinfo info {};
    if (sysinfo(&info) != 0) return cgroup_memory_limit();
    {
        // cgroup_memory_limit() has two files open at once, and cannot tell a failure from the absence of a limit.
        const std::ifstream first{"/dev/null"};
        const std::ifstream second{"/dev/null"};
        if (!second && (errno == EMFILE || errno == ENFILE)) return std::nullopt;
    }
    const std::uint64_t machine = (std::uint64_t{info.totalram} + info.totalswap) * info.mem_unit;
    return std::min(cgroup_memory_limit().value_or(machine), machine);
}

std::uint64_t cgroup_socket_bytes(const std::string& process_directory) {
    const std::optional<std::string> cgroup = own_cgroup(process_directory, true);
    std::ifstream mounts{process_directory + "/mountinfo"};
    for (std::string line; cgroup && getline(mounts, line);) {
        const std::optional<CgroupMount> mount = parse_memory_mount(line);
        const auto path = mount && mount->is_version_2 ? path_below(*mount, *cgroup) : std::nullopt;
        if (!path) continue;
        std::uint64_t bytes = 0;
        if (!(std::ifstream{mount->point + *path + "/memory.max"} >> bytes)) continue;  // "max" is no number
        std::ifstream figures{mount->point + *path + "/memory.stat"};
        for (std::string name; figures >> name >> bytes;) {
            if (name == "sock") return bytes;
        }
    }
    return 0;
}

}  // namespace keel
