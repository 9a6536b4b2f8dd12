// SPDX-License-Identifier: BSD-3-Clause
//
// Where the data comes from: the start, and DEBUG LOADAOF.
//
//     appendonly yes   there is an AOF            -> it is loaded
//                      ... which was off when the snapshot beside it was saved   -> the snapshot, base of a new AOF
//                      there is none              -> the snapshot, if there is one, base of a new AOF
//     appendonly no                               -> the snapshot (server/storage/snapshots.h)
//
// What lies there and is not read is named in the server's log.
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <utility>

#include "conf/settings/aof.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/snapshot.h"
#include "datatypes/keyspace/keyspace.h"
#include "persistence/aof/base_file.h"
#include "persistence/aof/replay.h"
#include "protocol/base/log.h"
#include "server/core/loading.h"
#include "server/metrics/stats.h"
#include "server/session/sessions.h"
#include "server/storage/append_log_parts.h"
#include "server/storage/command_stream.h"
#include "server/storage/dependencies.h"
#include "server/storage/file_encryption.h"
#include "server/storage/log_applier.h"
#include "server/storage/replication_hooks.h"
#include "server/storage/snapshots.h"

namespace keel {

namespace {

constexpr ErrorText kNoLog{"ERR The append only file is disabled and does not exist"};
constexpr ErrorText kCannotLoad{"ERR Error trying to load the append only file, check server logs."};
constexpr ErrorText kBeginning{"ERR The initial rewrite of the append only file has not finished"};
constexpr ErrorText kDiskFails{"ERR The append only file can't be written now"};
constexpr std::uint64_t kMaxLoggedFailures = 100;

// Continues in a new incremental file if the last one has another encryption key, or none.
void leave_stale_file(aof::Log& log, aof::Helper& helper, std::int64_t now_ms) {
    const std::string path = log.folder().path_of(log.manifest().incremental().back().name);
    if (!is_stale_at_startup(path)) return;
    const auto warn_of_failure = [path](const Status& status) {
        if (status) return;
        log_warning("Until the next rewrite, new writes are appended to {}, with its old encryption key or none: {}",
                    path, status.error().text());
    };
    warn_of_failure(log.begin_segment(now_ms, warn_of_failure));
    helper.drain();
}

// With the offset of data that it lacks, a replica would never get that data, and a voter could win an election. A primary
// without voters keeps its offset, because a full resynchronization would delete the data on its replicas too.
void discard_doubtful_offset(const StorageDependencies& deps, const aof::Folder& folder,
                             const aof::Manifest& manifest) {
    const Replication& settings = deps.settings.replication;
    if (settings.consistency_voters == 0 && settings.primary_host.empty()) return;
    // An intact AOF must keep its offset: this may be the only running voter that has an acknowledged write.
    if (!aof::has_emptied_base(folder.files(), folder.path(), manifest)) return;
    log_warning(
        "The AOF base file in {} is empty, so data may be missing: discarding the replication offset. If another "
        "server has the data, do not promote this one before its full resynchronization",
        folder.path());
    deps.replication.forget_loaded();
}

// For a base from keel 0.1.0 or Redis. A manifest that keel has never written stays unchanged.
void mark_loaded_base(const aof::Folder& folder, aof::Manifest& manifest) {
    const std::optional<aof::LogFile>& base = manifest.base();
    if (!base || !manifest.sealed() || manifest.is_base_marked() || !base->name.ends_with(".base.aof")) return;
    if (folder.files().underlying().size(folder.path_of(base->name)).value_or(0) == 0) return;
    manifest.mark_base();
    if (const Status saved = folder.save(manifest); !saved) log_warning("{}", saved.error().text());
}

}  // namespace

// What the log is made of, in the folder that the settings say now; a log that is on stays where it is.
Status AppendLog::prepare() {
    const bool idle = parts_ == nullptr || (!on_ && !parts_->rewrite.running() && !parts_->child.running());
    if (idle && (parts_ == nullptr || parts_->directory != deps_.settings.process.directory)) {
        parts_.reset();
        auto parts = std::make_unique<Parts>(*this, deps_);
        KEEL_TRY(parts->helper.ready());
        parts_ = std::move(parts);
        // Offsets begin anew.
        deps_.held_replies.release_held();
    }
    if (idle) {
        KEEL_TRY(files_.make_folder(parts_->log.folder().path()));
        KEEL_TRY(parts_->lock.take(parts_->log.folder().path()));
        KEEL_TRY(aof::Manifest manifest, parts_->log.folder().load());
        if (manifest.empty()) {
            KEEL_TRY(parts_->log.folder().refuse_orphans());
        }
        parts_->log.set_manifest(std::move(manifest));
    }
    return {};
}

Status AppendLog::load() {
    const std::int64_t started_us = deps_.clock.steady_us();
    KEEL_TRY(deps_.snapshots.claim());
    KEEL_TRY(prepare());
    aof::Log& log = parts_->log;
    log.folder().remove_temporaries();
    aof::Manifest manifest = log.manifest();
    KEEL_TRY(log.folder().upgrade(manifest));
    if (manifest.empty()) name_other_logs();
    if (manifest.empty() || !prefers_log(manifest)) return begin_with_data(std::move(manifest));
    KEEL_TRY(aof::refuse_emptied_base(files_, log.folder().manifest_path(), manifest));
    std::uint64_t bytes = 0;  // a file that is missing is the replay's to tell
    for (const aof::LogFile& file : manifest.files()) bytes += files_.size(log.folder().path_of(file.name)).value_or(0);
    const LoadingScope loading{deps_.loading, bytes};
    KEEL_TRY(const aof::Chain chain, replay(log.folder(), manifest));
    if (manifest.base() && aof::is_empty_rdb_base(files_, log.folder().path_of(manifest.base()->name))) {
        log_warning(
            "The AOF base file {} is empty. Data may be missing. Stop the server and restore the file, or run "
            "BGREWRITEAOF if the data is complete",
            log.folder().path_of(manifest.base()->name));
        // The snapshot may be the only copy of that data, also after a restart.
        deps_.snapshots.set_unread();
        last_saved_.reset();
        to_note_.reset();
        static_cast<void>(manifest.forget_snapshots());
        if (const Status saved = log.folder().forget_snapshots(); !saved) log_warning("{}", saved.error().text());
    }
    discard_doubtful_offset(deps_, log.folder(), manifest);
    mark_loaded_base(log.folder(), manifest);
    KEEL_TRY(go_on(std::move(manifest), chain));
    leave_stale_file(log, parts_->helper, deps_.clock.wall_ms());
    log_notice("DB loaded from append only file: {:.3f} seconds",
               static_cast<double>(deps_.clock.steady_us() - started_us) / 1e6);
    return {};
}

Result<aof::Chain> AppendLog::replay(const aof::Folder& folder, const aof::Manifest& manifest) {
    const auto preamble = [this](ReadFile& file) { return deps_.snapshots.load_part(file); };
    LoadRoom room = deps_.snapshots.make_load_room();
    LogApplier applier{deps_.replay, &room};
    aof::Replay replay{folder, manifest, deps_.settings.aof.load_truncated, applier, preamble, deps_.clock};
    replay.set_load_room(room, [&applier] { applier.close_holes(); });
    failed_commands_ = 0;
    replay.set_failure_handler([this](Bytes file, std::uint64_t offset, Bytes text) {
        if (++failed_commands_ <= kMaxLoggedFailures)
            log_warning("Skipped a command in the AOF {} at offset {}: {}", file, offset, text);
    });
    for (bool done = false; !done;) {
        auto stepped = replay.step(static_cast<std::uint64_t>(deps_.settings.snapshot.load_events_interval_bytes));
        if (!stepped && room.has_refused()) {
            return Error{fmt::format("Can't load the AOF in {}: {}", folder.path(),
                                     room.explain(replay.loaded_bytes(), replay.total_bytes()).text())};
        }
        KEEL_TRY(done, std::move(stepped));
        KEEL_TRY(deps_.loading.go_on(replay.loaded_bytes()));
    }
    if (failed_commands_ > 0) {
        log_warning(
            "Commands that failed while the AOF was loaded: {} (the first {} are logged). Data may be missing. Copy {} "
            "before a rewrite replaces it; keel-check-aof lists all failed commands",
            failed_commands_, std::min(failed_commands_, kMaxLoggedFailures), folder.path());
    }
    deps_.stats.dirty = 0;
    parts_->ends_in_foreign_file = replay.ends_in_foreign_file();
    if (const auto place = replay.place())
        deps_.replication.note_loaded(*place, applier.database());
    else if (!replay.ends_at_base())
        deps_.replication.forget_loaded();
    return replay.chain();
}

// All that the manifest lists was loaded: what comes is written behind it.
Status AppendLog::go_on(aof::Manifest manifest, const aof::Chain& chain) {
    KEEL_TRY(parts_->log.open(std::move(manifest), chain, deps_.clock.wall_ms(), parts_->ends_in_foreign_file));
    on_durable(parts_->log.durable_offset());
    set_on(true);
    return {};
}

// No log yet, or one that has less than the snapshot. Data that a snapshot holds becomes its base, now: from here on
// only the log is read at a start.
Status AppendLog::begin_with_data(aof::Manifest manifest) {
    KEEL_TRY(deps_.snapshots.load());
    if (const auto loaded = snapshot_there())
        manifest.add_snapshot({.fingerprint = *loaded, .has = aof::KnownSnapshot::Has::same});
    const aof::Folder& folder = parts_->log.folder();
    const std::string temporary = folder.temporary_base(getpid());
    KEEL_TRY(files_.make_folder(folder.path()));
    const auto write = [&]() -> Status {
        KEEL_TRY(const auto file, files_.create(temporary));
        rdb::SnapshotContent content = deps_.snapshots.content(true);
        content.as_payloads = !deps_.settings.aof.rdb_preamble;
        rdb::KeyspaceStream stream{content};
        KEEL_TRY(aof::write_base(*file, stream, deps_.settings.aof, deps_.clock.wall_ms() / 1000));
        return file->sync();
    };
    Status begun = write();
    if (begun) begun = begin_with_base(std::move(manifest), temporary, deps_.settings.aof.rdb_preamble);
    if (!begun) {
        static_cast<void>(files_.remove(temporary));
        return begun;
    }
    log_notice("Creating AOF base file {} on server start", parts_->log.manifest().base()->name);
    return {};
}

// `temporary` has all data: it becomes the base of a log that goes on behind it.
Status AppendLog::begin_with_base(aof::Manifest manifest, const std::string& temporary, bool rdb) {
    aof::Log& log = parts_->log;
    Status begun;
    log.set_manifest(std::move(manifest));
    log.install_base(temporary, rdb, std::numeric_limits<std::int64_t>::max(), false,
                     [&begun](Status installed) { begun = std::move(installed); });
    parts_->helper.drain();
    KEEL_TRY(std::move(begun));
    KEEL_TRY(log.open(log.manifest(), aof::Chain{}, deps_.clock.wall_ms()));
    on_durable(log.durable_offset());
    set_on(true);
    return {};
}

Status AppendLog::begin_with_file(const std::string& snapshot) {
    KEEL_TRY(prepare());
    end_rewrite();
    if (const Status closed = parts_->log.close(); !closed)
        log_verbose("Could not flush the old AOF, which is being replaced: {}", closed.error().text());
    set_on(false);
    deps_.held_replies.release_held();  // offsets begin anew
    const std::string temporary = parts_->log.folder().temporary_base(getpid());
    KEEL_TRY(files_.rename(snapshot, temporary));
    KEEL_TRY(begin_with_base(parts_->log.manifest(), temporary, true));
    // The snapshot keeps the data durable until the base of commands replaces it.
    if (!deps_.settings.aof.rdb_preamble) schedule_rewrite();
    return {};
}

Status AppendLog::reload() {
    if (!on_ && !deps_.settings.aof.enabled) return reload_files();
    if (!on_) return kBeginning;
    if (parts_->log.mode() != aof::Log::Mode::on) return kBeginning;
    if (refusal() != nullptr || parts_->log.needs_rewrite()) return kDiskFails;
    end_rewrite();
    deps_.stream.hand_over();
    const Status closed = parts_->log.close();
    set_on(false);
    if (!closed) {  // closed it is all the same: cron() begins it anew
        log_warning("Could not flush the AOF; it will be rewritten: {}", closed.error().text());
        deps_.held_replies.refuse_held(closed.error());
        return kDiskFails;
    }
    deps_.held_replies.release_held();  // offsets begin anew
    load_anew(true);
    return {};
}

// The log is off: what lies in its folder. Redis loses the data, and ends, if there is nothing.
Status AppendLog::reload_files() {
    if (parts_ != nullptr) end_rewrite();
    if (const Status prepared = prepare(); !prepared) {
        log_warning("{}", prepared.error().text());
        return kCannotLoad;
    }
    const bool there = !parts_->log.manifest().empty();
    if (there) load_anew(false);
    parts_->lock.release();
    return there ? Status{} : Status{kNoLog};
}

// All data goes, and what the files hold comes; the log goes on behind it, or stays off.
void AppendLog::load_anew(bool goes_on) {
    deps_.replication.apply_queued();
    deps_.keyspace.clear_with_parts(false);
    const auto load = [this, goes_on]() -> Status {
        const aof::Manifest manifest = parts_->log.manifest();
        KEEL_TRY(const aof::Chain chain, replay(parts_->log.folder(), manifest));
        return goes_on ? go_on(manifest, chain) : Status{};
    };
    const Status loaded = load();
    unread_ = false;
    if (loaded) return;
    // The data is gone, and the log must not be written over with less.
    log_warning("{}", loaded.error().text());
    std::_Exit(1);
}

}  // namespace keel
