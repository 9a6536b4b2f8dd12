// SPDX-License-Identifier: BSD-3-Clause
#include "server/sentinel/event_scripts.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <set>
#include <utility>

#include "sentinel/common.h"

namespace keel {

namespace {

constexpr std::size_t kMaxJobs = 256;
constexpr std::size_t kMaxRunning = 16;
constexpr int kMaxTries = 10;

// In a group of its own, so that all that it starts can be ended with it.
pid_t spawn(const std::vector<std::string>& words) {
    std::vector<char*> arguments;
    arguments.reserve(words.size() + 1);
    for (const std::string& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
    arguments.push_back(nullptr);
    posix_spawnattr_t how;
    posix_spawn_file_actions_t files;
    posix_spawnattr_init(&how);
    posix_spawn_file_actions_init(&files);
    sigset_t none;
    sigset_t all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawnattr_setsigdefault(&how, &all);
    posix_spawnattr_setpgroup(&how, 0);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    pid_t child = 0;
    const int failed = posix_spawn(&child, arguments[0], &files, &how, arguments.data(), environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    return failed == 0 ? child : 0;
}

}  // namespace

void EventScripts::add(std::string lane, std::vector<std::string> words) {
    if (jobs_.size() >= kMaxJobs) {
        const auto waits = [](const Job& job) { return job.child == 0; };
        const auto oldest = std::find_if(jobs_.begin(), jobs_.end(), waits);
        if (oldest != jobs_.end()) jobs_.erase(oldest);
    }
    jobs_.push_back({std::move(lane), std::move(words)});
}

std::size_t EventScripts::running() const {
    return static_cast<std::size_t>(
        std::count_if(jobs_.begin(), jobs_.end(), [](const Job& job) { return job.child != 0; }));
}

void EventScripts::work(std::int64_t now_us) {
    collect(now_us);
    std::size_t running_now = running();
    std::set<std::string> busy;
    for (const Job& job : jobs_) {
        if (job.child != 0) busy.insert(job.lane);
    }
    std::vector<std::string> missing;
    std::erase_if(jobs_, [&](Job& job) {
        const bool waits = job.child == 0 && job.since_us <= now_us && !busy.contains(job.lane);
        if (!waits || running_now >= kMaxRunning) return false;
        if (!begin(job, now_us)) {
            missing.push_back(job.words[0]);
            return true;
        }
        busy.insert(job.lane);
        ++running_now;
        return false;
    });
    for (const std::string& program : missing) tell_("-script-error", fmt::format("{} 0 2", program));
}

bool EventScripts::begin(Job& job, std::int64_t now_us) {
    job.child = spawn(job.words);
    job.since_us = now_us;
    job.is_ended = false;
    ++job.tries;
    return job.child != 0;
}

void EventScripts::collect(std::int64_t now_us) {
    std::vector<std::pair<std::string, std::string>> events;
    std::erase_if(jobs_, [&](Job& job) {
        if (job.child == 0) return false;
        int status = 0;
        if (::waitpid(job.child, &status, WNOHANG) == 0) {
            const std::int64_t most_us = times_.script_max_runtime_ms * sentinel::kMsUs;
            if (now_us - job.since_us <= most_us || std::exchange(job.is_ended, true)) return false;
            events.emplace_back("-script-timeout", fmt::format("{} {}", job.words[0], job.child));
            ::kill(-job.child, SIGKILL);
            return false;
        }
        const int signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
        const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 0;
        job.child = 0;
        if ((signal != 0 || code == 1) && job.tries < kMaxTries) {
            job.since_us =
                now_us + times_.script_retry_delay_ms * sentinel::kMsUs * (std::int64_t{1} << (job.tries - 1));
            return false;
        }
        if (signal != 0 || code != 0)
            events.emplace_back("-script-error", fmt::format("{} {} {}", job.words[0], signal, code));
        return true;
    });
    for (const auto& [event, text] : events) tell_(event, text);
}

}  // namespace keel
