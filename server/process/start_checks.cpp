// SPDX-License-Identifier: BSD-3-Clause
#include "server/process/start_checks.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "conf/settings/cluster.h"
#include "conf/settings/foreign.h"
#include "conf/settings/process.h"
#include "conf/settings/snapshot.h"
#include "conf/settings/tls.h"
#include "protocol/base/log.h"

namespace keel {

namespace {

Error not_in_this_build(Bytes directive, Bytes what) {
    return Error{fmt::format("'{}' is set, but this version of keel does not support {}. Remove the directive.",
                             directive, what)};
}

}  // namespace

Status refuse_unsafe(const SettingsView& settings) {
    if (!settings.foreign.preload_file.empty()) return not_in_this_build("preload-file", "loading of backups");
    if (settings.cluster.enabled && settings.cluster.bus_protected_mode && !settings.tls.cluster)
        return Error{"'cluster-bus-port-protected-mode yes' requires 'tls-cluster yes' to authenticate the bus"};
    return {};
}

Status check_log_file(const std::string& path) {
    const std::string directory = path.substr(0, path.rfind('/') + 1) + ".";  // npos + 1 is 0
    if (path.empty() || ::faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS) == 0) return {};
    if (errno == ENOENT && ::faccessat(AT_FDCWD, directory.c_str(), W_OK | X_OK, AT_EACCESS) == 0) return {};
    return Error{fmt::format("Can't open the log file '{}': {}", path, std::strerror(errno))};
}

void warn_of_directory(const SettingsView& settings) {
    if (settings.snapshot.save.empty() || ::faccessat(AT_FDCWD, ".", W_OK | X_OK, AT_EACCESS) == 0) return;
    const int failure = errno;
    log_warning(
        "WARNING: the directory '{}' is not writable ({}), so saving will fail. {}, or choose another directory with "
        "'dir'.",
        settings.process.directory, std::strerror(failure),
        failure == EROFS ? "Under systemd, add it to ReadWritePaths= of the service (systemctl edit)"
                         : "Give the server's user write permission");
}

}  // namespace keel
