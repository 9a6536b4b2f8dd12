// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/command_output.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>

#include "tools/backup/store/posix_file.h"
#include "tools/backup/time_text.h"

namespace keel::backup {
namespace {

Result<pid_t> spawn_with_output(std::vector<std::string>& command, const posix::Descriptor& output) {
    std::vector<char*> pointers(command.size() + 1);
    std::ranges::transform(command, pointers.begin(), [](std::string& word) { return word.data(); });
    posix_spawn_file_actions_t files;
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawn_file_actions_adddup2(&files, output.get(), STDOUT_FILENO);
    ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
#if __GLIBC_PREREQ(2, 34)
    ::posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);  // libcurl's sockets lack FD_CLOEXEC
#endif
    sigset_t ignored;  // by keel-backup
    ::sigemptyset(&ignored);
    ::sigaddset(&ignored, SIGPIPE);
    ::sigaddset(&ignored, SIGXFSZ);
    posix_spawnattr_t attributes;
    ::posix_spawnattr_init(&attributes);
    ::posix_spawnattr_setsigdefault(&attributes, &ignored);
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    pid_t child = 0;
    const int failure = ::posix_spawnp(&child, pointers[0], &files, &attributes, pointers.data(), environ);
    ::posix_spawnattr_destroy(&attributes);
    ::posix_spawn_file_actions_destroy(&files);
    if (failure == 0) return child;
    errno = failure;
    return posix::last_error("run", command[0]);
}

// Returns the wait status. It does not wait for the end of the pipe, which a daemon of the program may keep open.
Result<int> collect_output(pid_t child, const posix::Descriptor& pipe, const CommandLimits& limits,
                           std::string& output) {
    const std::int64_t end_ms = steady_ms() + limits.duration_ms;
    std::array<char, 4096> buffer{};
    for (pollfd readable{pipe.get(), POLLIN, 0};; ::poll(&readable, 1, 10)) {
        int status = 0;
        const bool has_exited = ::waitpid(child, &status, WNOHANG) == child;
        while (output.size() <= limits.output_bytes) {
            const ssize_t count = ::read(pipe.get(), buffer.data(), buffer.size());
            if (count == 0) readable.fd = -1;
            if (count <= 0) break;
            output.append(buffer.data(), static_cast<std::size_t>(count));
        }
        std::string problem;
        if (output.size() > limits.output_bytes) {
            problem = fmt::format("it has printed more than {} bytes", limits.output_bytes);
        } else if (has_exited) {
            return status;
        } else if (steady_ms() > end_ms) {
            problem = fmt::format("it has not ended within {} s", limits.duration_ms / 1000);
        } else if (limits.cancelled != nullptr && *limits.cancelled) {
            problem = "it was cancelled";
        } else {
            continue;
        }
        if (!has_exited && ::kill(child, SIGKILL) == 0) ::waitpid(child, nullptr, 0);
        return Error{std::move(problem)};
    }
}

}  // namespace

Result<std::string> command_output(std::vector<std::string> command, const CommandLimits& limits) {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return posix::last_error("create a pipe for", command[0]);
    const posix::Descriptor pipe{ends[0]};
    ::fcntl(pipe.get(), F_SETFL, O_NONBLOCK);
    KEEL_TRY(const pid_t child, spawn_with_output(command, posix::Descriptor{ends[1]}));
    std::string output;
    KEEL_TRY(const int status, collect_output(child, pipe, limits, output));
    if (WIFSIGNALED(status)) return Error{fmt::format("it was ended by signal {}", WTERMSIG(status))};
    if (WEXITSTATUS(status) != 0) return Error{fmt::format("it has exited with status {}", WEXITSTATUS(status))};
    return output;
}

}  // namespace keel::backup
