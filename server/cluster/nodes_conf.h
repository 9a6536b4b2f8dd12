// SPDX-License-Identifier: BSD-3-Clause
//
// nodes.conf on disk: locked by this process, and replaced atomically through a StateFile.
//
// If a write fails, the old file remains and the node continues with its state in memory.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "cluster/host.h"
#include "persistence/file_lock.h"
#include "protocol/base/clock.h"
#include "protocol/base/result.h"
#include "server/core/state_file.h"

namespace keel {

class Machine;

class NodesConf {
  public:
    // `text` returns the current contents.
    NodesConf(Machine& machine, Poller& poller, const Clock& clock, std::function<std::string()> text);

    // Locks the file and reads it; none if it does not exist. An error names the file and the reason.
    [[nodiscard]] Result<std::optional<std::string>> open(const std::string& path, const std::string& cpu_list);

    std::uint64_t save() { return file_.save(); }
    // CLUSTER SAVECONFIG, CLUSTER RESET and shutdown: waits for the disk.
    [[nodiscard]] Status save_now() { return file_.save_now(text_()); }
    [[nodiscard]] cluster::Saved saved(std::uint64_t save) const;
    [[nodiscard]] std::uint64_t done() const { return file_.done(); }
    // The last value that save() returned.
    [[nodiscard]] std::uint64_t wanted() const { return file_.requested(); }
    [[nodiscard]] const Status& last() const { return file_.last(); }
    // Retries a failed write.
    void tick() { file_.retry_if_due(); }

  private:
    void log_change(const Status& status, bool failed_before) const;

    Machine& machine_;
    std::function<std::string()> text_;
    std::string path_;
    FileLock lock_;
    StateFile file_;
};

}  // namespace keel
