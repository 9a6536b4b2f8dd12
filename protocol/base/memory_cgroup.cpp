// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/memory_cgroup.h"

#include <sys/sysinfo.h>

#include <algorithm>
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

void lower_to_limits(const CgroupMount& mount, std::string cgroup, std::optional<std::uint64_t>& lowest) {
    constexpr std::uint64_t kUnlimitedInVersion1 = std::uint64_t{1} << 62;
    if (mount.root != "/") {
        if (!(cgroup + "/").starts_with(mount.root + "/")) return;
        cgroup.erase(0, mount.root.size());
    }
    for (;; cgroup.erase(cgroup.rfind('/'))) {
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

std::uint64_t available_memory_limit() {
    struct sysinfo info {};
    const std::uint64_t machine = sysinfo(&info) == 0 ? (std::uint64_t{info.totalram} + info.totalswap) * info.mem_unit : 0;
    const std::uint64_t of_cgroup = cgroup_memory_limit().value_or(machine);
    return machine == 0 ? of_cgroup : std::min(of_cgroup, machine);
}

}  // namespace keel
