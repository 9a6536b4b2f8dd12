// SPDX-License-Identifier: BSD-3-Clause
//
// A private directory that is removed with its contents, unless those have been moved away.
#pragma once

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "persistence/file_system.h"

namespace keel::backup {

class WorkDirectory {
  public:
    [[nodiscard]] static Result<WorkDirectory> create(const std::string& parent) {
        std::string path = join_path(parent, "keel-restore-XXXXXX");
        if (::mkdtemp(path.data()) == nullptr) return io_error("cannot create a directory in", parent, errno);
        return WorkDirectory{std::move(path)};
    }
    WorkDirectory(WorkDirectory&& other) noexcept : path_(std::exchange(other.path_, {})) {}
    ~WorkDirectory() {
        std::error_code ignored;
        if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
    }

    [[nodiscard]] const std::string& path() const { return path_; }

  private:
    explicit WorkDirectory(std::string path) : path_(std::move(path)) {}

    std::string path_;
};

}  // namespace keel::backup
