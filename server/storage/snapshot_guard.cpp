// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/snapshot_guard.h"

#include <fmt/core.h>

#include <utility>

#include "conf/config.h"
#include "conf/settings/aof.h"
#include "conf/settings/snapshot.h"
#include "persistence/kept_files.h"
#include "protocol/base/log.h"
#include "server/storage/append_log.h"
#include "server/storage/dependencies.h"

namespace keel {

Status SnapshotGuard::claim(const std::string& path) {
    KEEL_TRY(deps_.settings.snapshot.save.empty() ? Status{} : lock(path, Patience::a_second));
    rdb::remove_left_over_snapshots(files_, path);
    return {};
}

Status SnapshotGuard::lock(const std::string& path, Patience patience) {
    const std::string name = path + ".lock";
    const Sharing sharing = deps_.settings.aof.enabled ? Sharing::shared : Sharing::alone;
    if (lock_.held() && lock_.path() == name && lock_.sharing() == sharing) return {};
    if (!deps_.config.names_directory()) patience = Patience::none;
    switch (lock_.take(name, patience, sharing)) {
        case LockOutcome::taken:
        case LockOutcome::no_file: return {};
        case LockOutcome::unsupported:
            if (!std::exchange(warned_, true)) {
                log_warning("{} can't be locked ({}): make sure that no other server saves to this file", path,
                            lock_.reason());
            }
            return {};
        case LockOutcome::in_use: break;
    }
    return refuse(path);
}

Status SnapshotGuard::refuse(const std::string& path) {
    const std::string why =
        fmt::format("Another server saves its data to {}, and the two would overwrite each other's snapshots", path);
    if (deps_.config.names_directory())
        return Error{fmt::format("{}: give this server a `dir` or `dbfilename` of its own", why)};
    if (!std::exchange(warned_, true)) log_warning("{}. Give each a `dir` of its own, or set `save \"\"`.", why);
    return {};
}

Status SnapshotGuard::begin(const std::string& path) {
    if (!deps_.settings.snapshot.save.empty()) return lock(path, Patience::none);
    return FileLock::held_alone(path + ".lock") && !lock_.held() ? refuse(path) : Status{};
}

void SnapshotGuard::cron() {
    if (deps_.settings.snapshot.save.empty()) lock_.release();
}

rdb::BeforeName SnapshotGuard::before_name(const std::string& path, bool in_background) const {
    AppendLog& log = deps_.append_log;
    std::function<void(std::uint64_t)> record = [&log](std::uint64_t saved) { log.note_newer_snapshot(saved); };
    if (in_background) record = log.snapshot_recorder();
    return [&files = files_, path, record, unread = unread_ == path](const std::string& temporary) -> Status {
        KEEL_TRY(const bool there, files.exists(path));
        if (unread && there) {
            KEEL_TRY(const std::string kept, set_aside(files, path, "unread"));
            log_warning("Saving a new {}. The previous file, which was not loaded at startup, is kept as {}", path,
                        kept);
        }
        KEEL_TRY(const std::uint64_t fingerprint, rdb::fingerprint(files, temporary));
        record(fingerprint);
        return {};
    };
}

}  // namespace keel
