// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/work_directory.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "persistence/posix_file_system.h"

namespace keel::backup {

namespace {

constexpr Bytes kWorkPrefix = "keel-restore-";
// A directory without this file is a user's, or in use by an earlier release.
constexpr Bytes kWorkLockName = ".keel-backup-lock";

void remove_if_abandoned(const std::string& path) {
    struct stat facts = {};
    if (::lstat(path.c_str(), &facts) != 0 || !S_ISDIR(facts.st_mode) || facts.st_uid != ::geteuid()) return;
    const posix::Descriptor lock{::open(join_path(path, kWorkLockName).c_str(), O_RDWR | O_NOFOLLOW | O_CLOEXEC)};
    std::error_code ignored;
    if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0) std::filesystem::remove_all(path, ignored);
}

}  // namespace

Result<WorkDirectory> WorkDirectory::create(const std::string& parent) {
    remove_abandoned(parent);
    std::string path = join_path(parent, kWorkPrefix) + "XXXXXX";
    if (::mkdtemp(path.data()) == nullptr) return io_error("cannot create a directory in", parent, errno);
    WorkDirectory directory{std::move(path)};
    KEEL_TRY(directory.lock());
    directory.start_cleaner();
    return directory;
}

void WorkDirectory::remove_abandoned(const std::string& parent) {
    for (const std::string& name : system_files().list(parent).value_or(std::vector<std::string>{})) {
        if (name.starts_with(kWorkPrefix)) remove_if_abandoned(join_path(parent, name));
    }
}

WorkDirectory::WorkDirectory(WorkDirectory&& other) noexcept
    : path_(std::exchange(other.path_, {})),
      lock_(std::move(other.lock_)),
      cleaner_input_(std::move(other.cleaner_input_)),
      cleaner_(std::exchange(other.cleaner_, 0)) {}

WorkDirectory::~WorkDirectory() {
    lock_.reset();  // NFS cannot remove an open file
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
    if (cleaner_ > 0 && ::kill(cleaner_, SIGKILL) == 0) ::waitpid(cleaner_, nullptr, 0);
}

// The file gets its name only once it is locked. On a file system without locks, it never does.
Status WorkDirectory::lock() {
    const std::string path = join_path(path_, kWorkLockName);
    const std::string unlocked = path + ".new";
    const posix::Descriptor& file = lock_.emplace(::open(unlocked.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!file) return posix::last_error("create", unlocked);
    return ::flock(file.get(), LOCK_EX) == 0 ? system_files().rename(unlocked, path) : Status{};
}

// A restore must also work without a shell. Its own process group spares the cleaner a signal to the whole job.
void WorkDirectory::start_cleaner() {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return;
    const posix::Descriptor input{ends[0]};
    cleaner_input_.emplace(ends[1]);
    std::string name = "sh";
    std::string option = "-c";
    // The temporary server ends a moment later, and may create another file until then.
    std::string script = R"(read -r line; for attempt in 1 2 3; do command -p rm -rf -- "$0" && break; done)";
    const std::array<char*, 5> arguments{name.data(), option.data(), script.data(), path_.data(), nullptr};
    const std::array<char*, 1> environment{nullptr};
    posix_spawn_file_actions_t files;
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawn_file_actions_adddup2(&files, input.get(), STDIN_FILENO);
    posix_spawnattr_t attributes;
    ::posix_spawnattr_init(&attributes);
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    if (::posix_spawn(&cleaner_, "/bin/sh", &files, &attributes, arguments.data(), environment.data()) != 0)
        cleaner_ = 0;
    ::posix_spawnattr_destroy(&attributes);
    ::posix_spawn_file_actions_destroy(&files);
}

}  // namespace keel::backup
