// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_permissions.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace keel::connector {

Status check_journal_directory(const std::filesystem::path& database) {
    const std::string directory = database.parent_path();
    if (::access(directory.c_str(), W_OK) == 0) return {};
    const int cause = errno;
    return Error{fmt::format("SQLite needs write access to {}: {}{}", directory, std::strerror(cause),
                             cause == EROFS ? "; under systemd, add it to ReadWritePaths of keel-store" : "")};
}

Status check_journal_sharing(const std::filesystem::path& database) {
    const std::string directory = database.parent_path();
    struct stat file {};
    struct stat parent {};
    if (::stat(database.c_str(), &file) != 0 || ::stat(directory.c_str(), &parent) != 0) return {};
    // As root, SQLite gives the files to the owner of the database.
    if (::geteuid() == 0 || file.st_uid == 0 || file.st_uid == ::geteuid()) return {};
    if (!check_journal_directory(database)) return {};

    const gid_t journal_group = (parent.st_mode & S_ISGID) != 0 ? parent.st_gid : ::getegid();
    const bool may_have_acl = ::getxattr(directory.c_str(), "system.posix_acl_default", nullptr, 0) > 0;
    const bool is_shared = (file.st_mode & S_IWGRP) != 0 && (journal_group == file.st_gid || may_have_acl);
    if (is_shared || (file.st_mode & S_IWOTH) != 0) return {};
    return Error{
        "it belongs to another user, who could not write the journal files of keel-store; give the file and its "
        "directory a group of both users, then run chmod g+w on the file and chmod g+ws on the directory"};
}

}  // namespace keel::connector
