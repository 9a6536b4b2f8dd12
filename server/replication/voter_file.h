// SPDX-License-Identifier: BSD-3-Clause
//
// The file in which a voter keeps its promises: <dir>/<dbfilename>.voter. A server without it is a new voter.
//
//     save() ─> background thread: temporary file ─> synced ─> renamed ─> done
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "persistence/file_system.h"
#include "replication/voters.h"

namespace keel {

class Background;

class VoterFile {
  public:
    VoterFile(Background& background, FileSystem& files) : background_(background), files_(files) {}

    // Where it lies from now on, wherever the process goes.
    void set_place(const std::string& folder, const std::string& name);
    // None: there is no file. An error: it can't be read, so that nobody knows what was promised.
    [[nodiscard]] Result<std::optional<repl::VoterRecord>> load() const;
    void save(std::string text, std::function<void(Status)> done);
    // The same, but waits for the disk, after any save() in progress.
    [[nodiscard]] Status save_now(const std::string& text) const;
    void remove();

  private:
    Background& background_;
    FileSystem& files_;
    std::string path_;
};

}  // namespace keel
