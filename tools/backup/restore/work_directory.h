// SPDX-License-Identifier: BSD-3-Clause
//
// A private directory that is removed with its contents, unless those have been moved away.
//
// It holds decrypted data, so it must not outlive a killed process either. A shell waits for the end of this process, and
// then removes it. If that is lost too, as with the whole container, the next WorkDirectory in the same parent does.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "tools/backup/store/posix_file.h"

namespace keel::backup {

class WorkDirectory {
  public:
    [[nodiscard]] static Result<WorkDirectory> create(const std::string& parent);
    // Removes this user's work directories that no process has locked.
    static void remove_abandoned(const std::string& parent);

    WorkDirectory(WorkDirectory&& other) noexcept;
    ~WorkDirectory();

    [[nodiscard]] const std::string& path() const { return path_; }

  private:
    explicit WorkDirectory(std::string path) : path_(std::move(path)) {}

    [[nodiscard]] Status lock();
    void start_cleaner();

    std::string path_;
    std::optional<posix::Descriptor> lock_;
    std::optional<posix::Descriptor> cleaner_input_;  // never written: the cleaner waits until it is closed
    pid_t cleaner_ = 0;
};

}  // namespace keel::backup
