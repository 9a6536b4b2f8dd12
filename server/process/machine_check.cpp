// SPDX-License-Identifier: BSD-3-Clause
#include "server/process/machine_check.h"

#include <fmt/core.h>
#include <sys/mman.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <span>

#include "conf/settings/memory.h"
#include "conf/settings/network.h"
#include "conf/settings/process.h"
#include "protocol/base/log.h"
#include "protocol/base/memory_cgroup.h"
#include "protocol/base/number.h"

namespace keel {

namespace {

// The first word of a file of /proc or /sys; empty if there is none.
std::string first_word(const char* path) {
    char word[64] = "";
    if (std::FILE* file = std::fopen(path, "re")) {
        if (std::fscanf(file, "%63s", word) != 1) word[0] = '\0';
        std::fclose(file);
    }
    return word;
}

// Each returns what is wrong, and the way out; empty if all is well.

std::string overcommit_problem() {
    if (first_word("/proc/sys/vm/overcommit_memory") != "0") return {};
    return "overcommit_memory is set to 0! The fork for a background save or a full resynchronization can fail when "
           "memory is low. Add 'vm.overcommit_memory = 1' to /etc/sysctl.conf and run 'sysctl vm.overcommit_memory=1'.";
}

std::string huge_pages_problem() {
    if (first_word("/sys/kernel/mm/transparent_hugepage/enabled") != "[always]") return {};
    return "Transparent Huge Pages are always on, which costs latency and memory. Leave disable-thp at yes, or run "
           "'echo madvise > /sys/kernel/mm/transparent_hugepage/enabled'.";
}

std::string backlog_problem(int backlog) {
    const auto most = parse_integer(first_word("/proc/sys/net/core/somaxconn"));
    if (!most || *most <= 0 || *most >= backlog) return {};
    return fmt::format(
        "The TCP backlog setting of {} cannot be enforced because /proc/sys/net/core/somaxconn is set to the lower "
        "value of {}.",
        backlog, *most);
}

std::string clock_problem() {
    const std::string source = first_word("/sys/devices/system/clocksource/clocksource0/current_clocksource");
    if (source != "xen" && source != "hpet" && source != "acpi_pm" && source != "jiffies") return {};
    return fmt::format(
        "The clock source '{}' is slow: each read of the time needs a system call. If "
        "/sys/devices/system/clocksource/clocksource0/available_clocksource lists tsc, write tsc to "
        "current_clocksource in the same directory.",
        source);
}

bool report(const char* name, const std::string& problem) {
    fmt::print("[{}]...{}\n", name, problem.empty() ? "OK" : "WARNING:\n" + problem);
    return problem.empty();
}

// A sequence that repeats after 2^64 - 1 words (xorshift64): no two words of the memory hold the same.
std::uint64_t next_pattern(std::uint64_t word) {
    word ^= word << 13;
    word ^= word >> 7;
    return word ^ word << 17;
}

// Writes the sequence, or its complement, and reads it back. The number of words that differ.
std::size_t changed_words(std::span<volatile std::uint64_t> memory, std::uint64_t seed, std::uint64_t flip) {
    std::uint64_t pattern = seed;
    for (volatile std::uint64_t& word : memory) word = (pattern = next_pattern(pattern)) ^ flip;
    pattern = seed;
    std::size_t changed = 0;
    for (const volatile std::uint64_t& word : memory) changed += word != ((pattern = next_pattern(pattern)) ^ flip);
    return changed;
}

}  // namespace

void warn_of_machine(const SettingsView& settings) {
    const auto warn = [](const std::string& problem) {
        if (!problem.empty()) log_warning("WARNING: {}", problem);
    };
    warn(backlog_problem(settings.network.tcp_backlog));
    warn(overcommit_problem());
    if (!settings.process.disable_thp) warn(huge_pages_problem());
    warn_of_cgroup_limit(settings.memory.wanted_max.bytes);
}

void warn_of_cgroup_limit(std::uint64_t max_memory_bytes) {
    const std::optional<std::uint64_t> limit = max_memory_bytes == 0 ? std::nullopt : cgroup_memory_limit();
    if (!limit || max_memory_bytes <= *limit) return;
    log_warning(
        "WARNING: maxmemory ({}) is above the memory limit of the server's cgroup ({}), so it cannot be reached. Set "
        "maxmemory to auto, or raise the limit of the container or service.",
        max_memory_bytes, *limit);
}

bool check_system() {
    bool good = report("clocksource", clock_problem());
    good &= report("overcommit", overcommit_problem());
    good &= report("THP", huge_pages_problem());
    good &= report("somaxconn", backlog_problem(Network{}.tcp_backlog));
    return good;
}

bool test_memory(Bytes megabytes) {
    constexpr int kRounds = 10;
    constexpr std::int64_t kMost = 1 << 30;  // a petabyte
    const auto wanted = parse_integer(megabytes);
    if (!wanted || *wanted <= 0 || *wanted > kMost) {
        fmt::print(stderr,
                   "Specify the amount of memory to test in megabytes, for example: keel-server --test-memory 4096\n");
        return false;
    }
    const std::size_t bytes = static_cast<std::size_t>(*wanted) << 20;
    void* const mapped = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapped == MAP_FAILED) {
        fmt::print(stderr, "Can't allocate {} megabytes to test: {}\n", *wanted, std::strerror(errno));
        return false;
    }
    const std::span memory{static_cast<volatile std::uint64_t*>(mapped), bytes / sizeof(std::uint64_t)};
    std::size_t changed = 0;
    for (int round = 1; round <= kRounds; ++round) {
        fmt::print("Testing {} megabytes, round {} of {}\n", *wanted, round, kRounds);
        std::fflush(stdout);
        const std::uint64_t seed = static_cast<std::uint64_t>(round) << 32 | 1;
        changed += changed_words(memory, seed, 0) + changed_words(memory, seed, ~std::uint64_t{0});
    }
    ::munmap(mapped, bytes);
    if (changed == 0)
        fmt::print("This memory passed the test. To test all physical memory, boot a tool such as memtest86+.\n");
    else
        fmt::print("Memory errors in {} words: this machine's memory is faulty.\n", changed);
    return changed == 0;
}

}  // namespace keel
