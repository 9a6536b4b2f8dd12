// SPDX-License-Identifier: BSD-3-Clause
//
// What AOF and snapshot know of each other. File times decide nothing: a backup that was copied looks new. So the
// manifest of the AOF knows the snapshots that this server saved, by their fingerprints:
//
//     AOF off, or without a base yet, a save -> "has more", before the file gets its name
//                                                                         a start with appendonly yes loads it
//     ... of data that did not come from this AOF -> nothing              that start loads the AOF
//     AOF on, a save     -> "has less", before the file gets its name     it may be written over
//     AOF closed behind a save, with no change between them -> "has the same"
//     anything else that lies there was not made here, or not noted       named at the start, and kept
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/aof.h"
#include "conf/settings/process.h"
#include "persistence/kept_files.h"
#include "protocol/base/log.h"
#include "server/metrics/stats.h"
#include "server/storage/append_log_parts.h"
#include "server/storage/dependencies.h"
#include "server/storage/snapshots.h"

namespace keel {

using Has = aof::KnownSnapshot::Has;

// As the settings are now: a log that is on may lie elsewhere.
aof::Folder AppendLog::folder() {
    return {files_, deps_.settings.process.directory, deps_.settings.aof.directory, deps_.settings.aof.file};
}

// The fingerprint of the snapshot under dir/dbfilename; none if it is not there, or can't be read.
std::optional<std::uint64_t> AppendLog::snapshot_there() {
    const std::string path = deps_.snapshots.path();
    if (!files_.exists(path).value_or(false)) return std::nullopt;
    const auto fingerprint = rdb::fingerprint(files_, path);
    return fingerprint ? std::optional{*fingerprint} : std::nullopt;
}

// ---- The start

// False: the snapshot that lies there has more than the log.
bool AppendLog::prefers_log(aof::Manifest& manifest) {
    const auto there = snapshot_there();
    const std::string path = deps_.snapshots.path();
    if (!there && !files_.exists(path).value_or(false)) return true;
    auto has = there ? manifest.snapshot_has(*there) : std::nullopt;
    if (!has && there && folder().covers_snapshot(*there)) has = Has::less;
    if (has == Has::more) {
        log_notice("The AOF was disabled when {} was saved: loading the snapshot and creating a new AOF from it", path);
        return false;
    }
    if (!has) {
        log_warning(
            "{} is not loaded: the data comes from the AOF, whose manifest does not record this snapshot as newer. The "
            "next save will keep it as {}.unread. To load it instead, start with `appendonly no`, then run CONFIG SET "
            "appendonly yes.",
            path, path);
        deps_.snapshots.set_unread();
    }
    if (has == Has::same) {  // until the first write: the next start may come after a crash
        last_saved_ = there;
        const aof::KnownSnapshot now{.fingerprint = *there, .has = Has::less};
        manifest.add_snapshot(now);
        if (!folder().note_snapshot(now)) to_note_ = now;  // later
    }
    return true;
}

// `appendfilename` or `appenddirname` may have been changed.
void AppendLog::name_other_logs() {
    const std::string& dir = deps_.settings.process.directory;
    std::vector<std::string> found;
    for (const std::string& name : files_.list(dir).value_or({})) {
        const std::string path = join_path(dir, name);
        if (name.ends_with(".aof")) found.push_back(path);
        for (const std::string& inside : files_.list(path).value_or({})) {
            if (inside.ends_with(".manifest") && !inside.starts_with("temp-")) found.push_back(join_path(path, inside));
        }
    }
    std::erase(found, folder().manifest_path());  // which lists nothing
    std::sort(found.begin(), found.end());
    for (const std::string& path : found) {
        log_warning("The AOF {} is not loaded: `appenddirname` and `appendfilename` select {}", path,
                    folder().manifest_path());
    }
}

void AppendLog::name_unread_log() {
    const aof::Folder there = folder();
    if (!files_.exists(there.manifest_path()).value_or(false)) return;
    if (FolderLock lock; lock.take(there.path(), Patience::none)) there.remove_temporaries();
    const auto manifest = there.load();
    if (!manifest || manifest->empty()) return;
    const auto snapshot = snapshot_there();
    const auto has = snapshot ? manifest->snapshot_has(*snapshot) : std::nullopt;
    if (has == Has::more || has == Has::same) return;
    log_warning("The AOF {} is not loaded because `appendonly` is no. It may contain writes that the snapshot lacks",
                there.manifest_path());
    unread_ = true;
}

// A new log is about to replace one that was not read at the start. The error: a file of that could not be kept.
Status AppendLog::keep_unread_log() {
    if (!unread_) return {};
    const aof::Folder& there = parts_->log.folder();
    std::vector<std::string> names;
    for (const aof::LogFile& file : parts_->log.manifest().files()) {
        const std::string path = there.path_of(file.name);
        KEEL_TRY(const bool is_there, files_.exists(path));
        if (!is_there) continue;
        const auto kept = add_name(files_, path, "unread");
        if (!kept) {
            for (const std::string& name : names) static_cast<void>(files_.remove(name));
            return Error{
                fmt::format("The AOF in {} was not loaded at startup, and a new one would replace it. It can't be kept "
                            "under another name, so move it away first: {}",
                            there.path(), kept.error().text())};
        }
        names.push_back(*kept);
    }
    for (const std::string& name : names)
        log_warning("Creating a new AOF. A file of the old AOF, which was not loaded at startup, is kept as {}", name);
    unread_ = false;
    return {};
}

// ---- Saves

namespace {

void record_newer_snapshot(const aof::Folder& there, bool has_lock, std::uint64_t fingerprint) {
    if (!there.files().exists(there.manifest_path()).value_or(false)) return;
    FolderLock lock;
    Status noted = has_lock ? Status{} : lock.take(there.path(), Patience::none);
    if (noted) noted = there.note_snapshot({.fingerprint = fingerprint, .has = Has::more});
    if (!noted) {
        log_warning(
            "Can't record in the manifest of the disabled AOF that the snapshot is newer. A start with `appendonly "
            "yes` would load the older AOF: {}",
            noted.error().text());
    }
}

}  // namespace

std::function<void(std::uint64_t)> AppendLog::snapshot_recorder() {
    const auto nothing = [](std::uint64_t) {};
    // Somebody forgot `appendonly yes` once, and corrects that: what was saved meanwhile is not the data of the AOF.
    if (unread_) return nothing;
    if (has_all()) {
        // Before it has its name, so that a crash leaves no snapshot that nobody knows.
        return [there = folder()](std::uint64_t fingerprint) {
            if (const Status noted = there.cover_snapshot(fingerprint); !noted)
                log_warning("Can't record the new snapshot in the AOF directory: {}", noted.error().text());
        };
    }
    if (parts_ != nullptr && parts_->rewrite.running() && parts_->log.busy()) return nothing;
    return [there = folder(), has_lock = parts_ != nullptr && parts_->lock.held()](std::uint64_t fingerprint) {
        record_newer_snapshot(there, has_lock, fingerprint);
    };
}

void AppendLog::note_newer_snapshot(std::uint64_t fingerprint) {
    if (!unread_ && !has_all()) {
        last_saved_.reset();
        // Again when the rewrite is over, which writes a manifest of its own.
        if (parts_ != nullptr && parts_->rewrite.running()) to_note_ = {.fingerprint = fingerprint, .has = Has::more};
    }
    snapshot_recorder()(fingerprint);
}

void AppendLog::note_covered_snapshot(std::uint64_t fingerprint) {
    if (!has_all()) return;
    last_saved_ = fingerprint;
    to_note_ = {.fingerprint = fingerprint, .has = Has::less};
}

// When nothing else changes the manifest.
void AppendLog::note_snapshots() {
    if (!to_note_ || parts_ == nullptr || parts_->rewrite.running() || parts_->log.busy()) return;
    if (on_ && parts_->log.mode() != aof::Log::Mode::on) return;
    aof::KnownSnapshot snapshot = *std::exchange(to_note_, std::nullopt);
    if (on_) {
        snapshot.has = Has::less;
        parts_->log.note_snapshot(snapshot);
    } else if (const Status noted = parts_->log.folder().note_snapshot(snapshot); !noted) {
        log_warning("{}", noted.error().text());
    }
}

// The log was closed, or is off: nothing comes behind its end. `had_all`: it has the data of every snapshot so far.
void AppendLog::note_last_snapshot(bool had_all) {
    std::optional<aof::KnownSnapshot> last = std::exchange(to_note_, std::nullopt);
    if (had_all) {
        if (!last_saved_) return;
        last = {.fingerprint = *last_saved_, .has = deps_.stats.dirty == 0 ? Has::same : Has::less};
    }
    last_saved_.reset();
    if (!last) return;
    if (const Status noted = parts_->log.folder().note_snapshot(*last); !noted) log_warning("{}", noted.error().text());
}

}  // namespace keel
