// SPDX-License-Identifier: BSD-3-Clause
//
// A temporary keel-server that has loaded an extracted directory. It listens only on a Unix socket in that directory,
// and ends with this object or with this process.
#pragma once

#include <sys/types.h>

#include <map>

#include "tools/client/connection.h"

namespace keel::backup {

// `configured` is --server-program, or empty.
[[nodiscard]] Result<std::string> find_server_program(const std::string& configured);

class ScratchServer {
  public:
    ScratchServer(std::string program, std::string directory)
        : program_(std::move(program)), directory_(std::move(directory)) {}
    ScratchServer(const ScratchServer&) = delete;
    ScratchServer& operator=(const ScratchServer&) = delete;
    ~ScratchServer();

    // Starts the server, and waits until it has loaded everything.
    [[nodiscard]] Status load();
    [[nodiscard]] client::Connection& connection() { return *connection_; }
    // By database.
    [[nodiscard]] Result<std::map<std::int64_t, std::int64_t>> count_keys();

  private:
    [[nodiscard]] Status spawn(int databases);
    [[nodiscard]] Status await_loading();
    void try_connect();
    [[nodiscard]] Error describe_exit(int status) const;

    std::string program_;
    std::string directory_;
    pid_t pid_ = 0;
    std::unique_ptr<client::Connection> connection_;
};

}  // namespace keel::backup
