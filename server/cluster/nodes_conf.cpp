// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/nodes_conf.h"

#include <fmt/format.h>
#include <unistd.h>

#include <fstream>
#include <utility>

#include "conf/machine.h"
#include "protocol/base/log.h"

namespace keel {

NodesConf::NodesConf(Machine& machine, Poller& poller, const Clock& clock, std::function<std::string()> text)
    : machine_(machine),
      text_(std::move(text)),
      file_(poller, clock,
            {.render = [this](Bytes) -> Result<std::string> { return text_(); },
             .replace = [&machine](const std::string& path, Bytes bytes) { return machine.replace(path, bytes); },
             .on_done = [this](const Status& status, bool failed_before) { log_change(status, failed_before); }}) {}

Result<std::optional<std::string>> NodesConf::open(const std::string& path, const std::string& cpu_list) {
    path_ = path;
    KEEL_TRY(file_.open(path, "bio_cluster", cpu_list));
    const std::string lock_path = path + ".lock";
    const LockOutcome outcome = lock_.take(lock_path, Patience::a_second);
    if (outcome == LockOutcome::in_use) {
        const auto holder = machine_.read(lock_path);
        return Error{fmt::format("'{}' is used by another node{}. Each node needs its own file (`cluster-config-file`)",
                                 path, holder && !holder->empty() ? fmt::format(" ({})", *holder) : "")};
    }
    if (outcome == LockOutcome::no_file)
        return Error{fmt::format("Cannot create '{}', so the cluster configuration could not be saved: {}", lock_path,
                                 lock_.reason())};
    if (outcome == LockOutcome::unsupported)
        log_warning("Cannot lock '{}' ({}). Make sure that no other node uses the same file", path, lock_.reason());
    char host[256] = {};
    ::gethostname(host, sizeof(host) - 1);
    std::ofstream{lock_path} << fmt::format("process {} on {}", ::getpid(), host);
    if (!machine_.exists(path)) return std::optional<std::string>{};
    Result<std::string> text = machine_.read(path);
    if (!text) return Error{fmt::format("Cannot read '{}': {}", path, text.error().text())};
    return std::optional{*std::move(text)};
}

void NodesConf::log_change(const Status& status, bool failed_before) const {
    if (!status && !failed_before)
        log_warning("Cannot save the cluster configuration to '{}': {}. This node keeps running but cannot vote", path_,
                    status.error().text());
    if (status && failed_before) log_notice("The cluster configuration was saved to '{}' again", path_);
}

cluster::Saved NodesConf::saved(std::uint64_t save) const {
    if (!file_.is_open()) return cluster::Saved::yes;
    if (save > file_.done()) return cluster::Saved::not_yet;
    return file_.has_failed(save) ? cluster::Saved::no : cluster::Saved::yes;
}

}  // namespace keel
