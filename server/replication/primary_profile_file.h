// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps the essential settings of a replica's primary across a restart, in <dir>/<dbfilename>.primary.
//
//     keel-primary 1
//     HOST:PORT
//     PROFILE
//
// Invariant: the file and its thread are created only if the primary has a setting that could prevent a promotion.
#pragma once

#include <string>

#include "server/core/state_file.h"

namespace keel {

struct ReplicationDependencies;

class PrimaryProfileFile {
  public:
    struct Content {
        std::string address;
        std::string profile;
    };

    explicit PrimaryProfileFile(const ReplicationDependencies& deps);

    // Once, at startup. The content is empty if there is no file.
    [[nodiscard]] Result<Content> load();
    // Writes or removes the file in the background, if it is outdated.
    void update(Bytes address, Bytes profile_text);
    void retry_if_due() { file_.retry_if_due(); }
    void drain() { file_.drain(); }

  private:
    void log_failure(const Error& error) const;

    const ReplicationDependencies& deps_;
    std::string path_;
    std::string text_;  // empty: no file
    StateFile file_;
};

}  // namespace keel
