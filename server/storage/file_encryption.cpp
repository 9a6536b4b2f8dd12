// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/file_encryption.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "conf/config.h"
#include "conf/settings/aof.h"
#include "conf/settings/process.h"
#include "conf/settings/snapshot.h"
#include "persistence/aof/base_file.h"
#include "persistence/posix_file_system.h"
#include "persistence/scratch_policy.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "server/core/role.h"
#include "server/process/cpu_list.h"
#include "server/storage/append_log.h"
#include "server/storage/data_files.h"
#include "server/storage/dependencies.h"
#include "server/storage/snapshots.h"

namespace keel {

namespace {

using encryption::key_id_text;

encryption::EncryptedFileSystem& encrypted_files() {
    static auto* const files = new encryption::EncryptedFileSystem{system_files()};
    return *files;
}

// Changes when a file is replaced or modified. Empty if the file is missing.
using FileVersion = std::optional<std::tuple<dev_t, ino_t, off_t, time_t, std::int64_t>>;

FileVersion version_of(const std::string& path) {
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0) return std::nullopt;
    return std::tuple{status.st_dev, status.st_ino, status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec};
}

FileVersion& own_snapshot() {
    static FileVersion version;
    return version;
}

bool has_encrypted_file(const std::vector<DataFile>& files) {
    return std::ranges::any_of(files, [](const DataFile& file) { return file.key.has_value(); });
}

bool lacks_key_of(const encryption::KeyRing& ring, const DataFile& file) {
    return file.key && ring.find(*file.key) == nullptr;
}

// An empty incremental file looks the same after an interrupted copy as after a crash with no write since the last
// rewrite. An interrupted conversion, which must resume, has added a second file or has replaced the base.
bool may_have_emptied_file(const aof::Folder& folder, const aof::Manifest& manifest) {
    // Redis leaves empty files at a clean shutdown too.
    if (!manifest.base() || (!manifest.sealed() && !manifest.is_base_marked())) return false;
    if (aof::may_have_emptied_base(data_files(), folder.path(), manifest)) return true;
    const std::vector<aof::LogFile>& later = manifest.incremental();
    return later.size() == 1 && system_files().size(folder.path_of(later.front().name)).value_or(1) == 0 &&
           is_stale_at_startup(folder.path_of(manifest.base()->name));
}

void warn_of_exposed_key_file(const Process& settings) {
    const std::string& path = settings.encryption_key_file;
    if (struct stat status{}; ::stat(path.c_str(), &status) == 0 && (status.st_mode & S_IROTH) != 0)
        log_warning("The key file {} is readable by all users. Restrict it with `chmod o-r`", path);
    if (path.starts_with(settings.directory + '/') && path.find("/../") == std::string::npos)
        log_warning("The key file {} is in `dir`, so a copy of the data includes it. Move it to another volume", path);
}

void warn_of_stale_file(const DataFile& file) {
    if (!file.error.empty()) return log_warning("Can't determine the encryption key of {}: {}", file.path, file.error);
    std::string state = file.key ? "is encrypted with the key " + key_id_text(*file.key) : "is not encrypted";
    if (lacks_key_of(encrypted_files().keys(), file)) state += ", which this server does not have";
    Bytes remedy = "Delete it when it is no longer needed";
    if (file.use == DataFile::Use::snapshot) remedy = "Unless you need its data, run BGSAVE or delete it";
    if (file.use == DataFile::Use::aof) remedy = "Copy the AOF, and then run BGREWRITEAOF";
    log_warning("{} {}. It is not converted automatically. {}", file.path, state, remedy);
}

}  // namespace

FileSystem& data_files() { return encrypted_files(); }

void note_own_snapshot(const std::string& path) { own_snapshot() = version_of(path); }

bool is_stale_at_startup(const std::string& path) {
    using Kind = encryption::FileKey::Kind;
    const encryption::KeyRing& ring = encrypted_files().keys();
    if (ring.empty()) return false;
    const auto key = encrypted_files().key_of(path);
    return !key || key->kind == Kind::plain || (key->kind == Kind::encrypted && key->id != ring.ids().front());
}

FileEncryption::FileEncryption(const StorageDependencies& deps, std::function<bool()> is_receiving,
                               StartCommand command)
    : deps_(deps), is_receiving_(std::move(is_receiving)), command_(std::move(command)) {}

DataPaths FileEncryption::paths() const {
    const SettingsView& settings = deps_.settings;
    const aof::Folder* const open = deps_.append_log.figures().open_folder;
    const aof::Folder configured{data_files(), settings.process.directory, settings.aof.directory, settings.aof.file};
    return {.directory = settings.process.directory,
            .snapshot_name = settings.snapshot.file,
            .aof = open != nullptr ? *open : configured,
            .is_aof_enabled = deps_.append_log.is_enabled()};
}

bool FileEncryption::has_writer() const {
    return deps_.snapshots.child().running() || deps_.append_log.child_running() || is_receiving_();
}

bool FileEncryption::uses_keys() const {
    if (current_key_ || !writer_keys_.empty() || has_encrypted_file(files_)) return true;
    const auto is_unreadable = [](const DataFile& file) { return !file.error.empty(); };
    return !encrypted_files().keys().empty() && std::ranges::any_of(files_, is_unreadable);
}

// ---- Changing the keys

Status FileEncryption::start() {
    KEEL_TRY(prepare_keys());
    install_keys();
    note_own_snapshot(deps_.snapshots.path());  // startup loads it, finds that the AOF covers it, or marks it unread
    if (!conversion_) return {};
    conversion_->is_from_startup = true;
    const DataPaths data = paths();
    const auto manifest = data.aof.load();
    if (!data.is_aof_enabled || !manifest || !manifest->base()) return {};
    started_with_empty_base_ = aof::is_empty_rdb_base(data_files(), data.aof.path_of(manifest->base()->name));
    started_with_empty_file_ = may_have_emptied_file(data.aof, *manifest);
    if (started_with_empty_file_ && version_of(deps_.snapshots.path())) {
        log_warning("The AOF in {} has an empty file. If data is missing, copy {} before the next save replaces it",
                    data.aof.path(), deps_.snapshots.path());
    }
    return {};
}

Status FileEncryption::prepare_keys() {
    const std::string& path = deps_.settings.process.encryption_key_file;
    Prepared next;
    if (!path.empty()) {
        auto loaded = load_key_file(path);
        if (!loaded) return Error{fmt::format("Can't load encryption-key-file: {}", loaded.error().text())};
        next.ring = *std::move(loaded);
    } else {
        next.ring = encrypted_files().keys();  // invariant 2
    }
    next.files = scan_key_usage(encrypted_files(), paths());
    KEEL_TRY(check_files(next));
    KEEL_TRY(check_removed_keys(next));
    if (!scanner_ && (!next.ring.empty() || has_encrypted_file(next.files))) {
        KEEL_TRY(start_scanner());
    }
    prepared_ = std::move(next);
    return {};
}

// Startup reads the snapshot even with an AOF, to determine which of them is newer.
Status FileEncryption::check_files(const Prepared& next) const {
    const std::string& path = deps_.settings.process.encryption_key_file;
    for (const DataFile& file : next.files) {
        if (file.use == DataFile::Use::other || !lacks_key_of(next.ring, file)) continue;
        const std::string remedy = path.empty() ? "Set encryption-key-file to a file with that key"
                                                : fmt::format("Add that key to {}, after its first key", path);
        return Error{fmt::format("{} is encrypted with the key {}, which is missing. {}", file.path,
                                 key_id_text(*file.key), remedy)};
    }
    return {};
}

// Covers the files whose keys the scan cannot determine.
Status FileEncryption::check_removed_keys(const Prepared& next) const {
    for (const encryption::KeyId id : encrypted_files().keys().ids()) {
        if (next.ring.find(id) != nullptr) continue;
        if (has_writer() && (id == current_key_ || writer_keys_.contains(id))) {
            return Error{fmt::format("A running save, rewrite or full sync may be using the key {}. Keep it in {}",
                                     key_id_text(id), deps_.settings.process.encryption_key_file)};
        }
        for (const DataFile& file : next.files) {
            if (file.use == DataFile::Use::other || file.error.empty()) continue;
            return Error{fmt::format("Can't check whether the key {} is needed: {}", key_id_text(id), file.error)};
        }
    }
    return {};
}

Status FileEncryption::start_scanner() {
    auto scanner = std::make_unique<Background>([] {}, "bio_key_usage");  // cron() polls it
    if (!scanner->started()) return Error{scanner->started().error()};
    scanner->submit([cpus = deps_.settings.process.background_cpus] { bind_thread("bio-cpulist", cpus); });
    scanner_ = std::move(scanner);
    return {};
}

void FileEncryption::install_keys() {
    using NewFiles = encryption::EncryptedFileSystem::NewFiles;
    KEEL_CHECK(prepared_.has_value());
    Prepared next = *std::exchange(prepared_, std::nullopt);
    Process& settings = deps_.config.edit(deps_.settings.process);
    std::string& path = settings.encryption_key_file;
    const OptionalKey key = path.empty() ? OptionalKey{} : next.ring.ids().front();
    if (key != current_key_) writer_keys_.insert(current_key_);
    if (!has_writer()) writer_keys_.clear();
    current_key_ = key;
    encrypted_files().set_keys(std::move(next.ring), key ? NewFiles::encrypted : NewFiles::plain);
    ScratchPolicy::set_encrypted(key.has_value());
    files_ = std::move(next.files);
    logged_.clear();
    ++generation_;
    conversion_.reset();
    const bool has_stale_file = std::ranges::any_of(files_, [this](const DataFile& file) { return is_stale(file); });
    if (uses_keys() && (has_stale_file || !writer_keys_.empty())) conversion_ = Conversion{};
    next_scan_us_ = 0;
    if (!uses_keys()) set_key_file_state({});  // no scan follows
    if (!key) return;
    // A relative path would name another file after CONFIG SET dir.
    if (!path.starts_with('/')) path = join_path(settings.directory, path);
    key_file_ = path;
    log_notice("New data files are encrypted with the key {} of {}", key_id_text(*key), path);
    warn_of_exposed_key_file(settings);
}

void FileEncryption::apply_keys() {
    const bool was_enabled = current_key_.has_value();
    const std::string old_key_file = key_file_;
    install_keys();
    if (current_key_ && !was_enabled)
        log_warning("Encryption is enabled. A restart needs encryption-key-file: run CONFIG REWRITE, or configure it");
    if (was_enabled && key_file_ != old_key_file)
        log_warning("The key file is now {}. A restart needs it: run CONFIG REWRITE, or configure it", key_file_);
    if (!current_key_ && was_enabled) {
        log_warning(
            "Encryption is disabled. Keep encryption-key-file in the configuration file until INFO shows "
            "encryption_status:off, because a restart needs it until then");
    }
    if (conversion_ && !has_writer()) continue_conversion();
}

// ---- Conversion

void FileEncryption::cron() {
    if (!scanner_) return;
    scanner_->run_completions();
    if (scanner_->pending() > 0) return;
    if (conversion_ || (uses_keys() && deps_.clock.steady_us() >= next_scan_us_)) begin_scan();
}

void FileEncryption::begin_scan() {
    constexpr std::int64_t kPeriodUs = 1'000'000;
    next_scan_us_ = deps_.clock.steady_us() + kPeriodUs;
    // The key files come first: the operator may remove a key as soon as no data file needs it.
    auto job = [scanned = paths(), key_file = key_file_, command = command_] {
        Scan scan;
        if (!key_file.empty()) scan.in_use = KeyFile{key_file, load_key_file(key_file)};
        if (const std::optional<std::string> path = configured_key_file(command))
            scan.configured = KeyFile{*path, path->empty() ? encryption::KeyRing{} : load_key_file(*path)};
        scan.files = scan_key_usage(encrypted_files(), scanned);
        return scan;
    };
    scanner_->submit(std::move(job), [this, generation = generation_, had_writer = has_writer()](Scan scan) {
        if (generation == generation_) end_scan(std::move(scan), had_writer);
    });
}

void FileEncryption::end_scan(Scan scan, bool had_writer) {
    files_ = std::move(scan.files);
    if (!had_writer) writer_keys_.clear();  // the scan has seen all that they wrote
    set_key_file_state(key_file_state_of(scan));
    if (had_writer) return;
    if (conversion_) return continue_conversion();
    log_new_stale_files();
}

bool FileEncryption::is_convertible(const DataFile& file) const {
    if (!is_stale(file) || !file.error.empty() || lacks_key_of(encrypted_files().keys(), file)) return false;
    // The operator needs the old files to recover the data that was not loaded.
    const bool may_lack_data = started_with_empty_base_ || deps_.append_log.figures().failed_commands > 0;
    if (conversion_->is_from_startup && may_lack_data) return false;
    if (file.use == DataFile::Use::aof) return deps_.append_log.is_enabled();
    if (file.use != DataFile::Use::snapshot || deps_.settings.snapshot.save.empty()) return false;
    if (conversion_->is_from_startup && started_with_empty_file_) return false;
    // A running save may have replaced the file already. The conversion waits for it, and checks again.
    return has_writer() || version_of(file.path) == own_snapshot();
}

// The scan lists the AOF first. It is the more urgent, because new writes may be appended to its stale file.
void FileEncryption::continue_conversion() {
    constexpr std::int64_t kMinRetryUs = 1'000'000;
    constexpr std::int64_t kMaxRetryUs = 600'000'000;  // each failed rewrite adds a file to the AOF
    const auto next = std::ranges::find_if(files_, [this](const DataFile& file) { return is_convertible(file); });
    if (next == files_.end()) {
        // An error may be temporary, such as a lack of file descriptors.
        const auto is_unknown = [](const DataFile& f) { return f.use == DataFile::Use::aof && !f.error.empty(); };
        if (std::ranges::none_of(files_, is_unknown)) end_conversion();
        return;
    }
    if (has_writer() || !deps_.role.has_data || deps_.append_log.refusal() != nullptr) return;
    Conversion& conversion = *conversion_;
    if (conversion.step != next->use) conversion = {.is_from_startup = conversion.is_from_startup, .step = next->use};
    const std::int64_t now_us = deps_.clock.steady_us();
    if (now_us < conversion.retry_at_us) return;
    conversion.retry_delay_us = std::clamp(2 * conversion.retry_delay_us, kMinRetryUs, kMaxRetryUs);
    conversion.retry_at_us = now_us + conversion.retry_delay_us;
    const bool is_aof = next->use == DataFile::Use::aof;
    log_notice("{} does not match encryption-key-file. Scheduling {}", next->path, is_aof ? "a rewrite" : "a save");
    if (is_aof)
        deps_.append_log.schedule_rewrite();
    else
        deps_.snapshots.schedule();
}

void FileEncryption::log_new_stale_files() {
    for (const DataFile& file : files_) {
        if (is_stale(file) && std::ranges::find(logged_, file) == logged_.end()) warn_of_stale_file(file);
    }
    logged_ = files_;
}

void FileEncryption::end_conversion() {
    conversion_.reset();
    log_new_stale_files();
    const std::string needed = needed_key_ids();
    log_notice("The conversion of data files has ended. Encryption keys needed: {}", needed.empty() ? "none" : needed);
}

// ---- Watching the key file

// Empty if startup would find the keys of the files that it reads, and of those that are written until then.
std::string FileEncryption::why_restart_fails(const KeyFile& key_file) const {
    std::set<OptionalKey> needed = writer_keys_;
    needed.insert(current_key_);
    for (const DataFile& file : files_) {
        if (file.use != DataFile::Use::other) needed.insert(file.key);
    }
    for (const OptionalKey& key : needed) {
        if (!key) continue;
        if (key_file.path.empty()) return "encryption-key-file is not set";
        if (!key_file.ring) return std::string{key_file.ring.error().text()};
        if (key_file.ring->find(*key) == nullptr)
            return fmt::format("{} lacks the key {}", key_file.path, key_id_text(*key));
    }
    return {};
}

Status FileEncryption::check_restart() const {
    const KeyFile none{{}, encryption::KeyRing{}};
    if (current_key_ || why_restart_fails(none).empty()) return {};
    return Error{
        "a restart needs encryption-key-file until no data file is encrypted. Wait for encryption_status:off in INFO, "
        "or "
        "run SAVE if it shows stale-files"};
}

FileEncryption::KeyFileState FileEncryption::key_file_state_of(const Scan& scan) const {
    if (const std::string cause = scan.in_use ? why_restart_fails(*scan.in_use) : ""; !cause.empty()) {
        return {scan.in_use->ring ? KeyFileStatus::key_missing : KeyFileStatus::unreadable,
                fmt::format("A restart could not decrypt the data files: {}. Do not stop this server. Restore the key "
                            "file, or if the key is lost, copy the data with a replica or `redis-cli --rdb`",
                            cause)};
    }
    if (const std::string cause = scan.configured ? why_restart_fails(*scan.configured) : ""; !cause.empty()) {
        return {KeyFileStatus::not_configured,
                fmt::format("With the configuration file and command line, a restart would lack an encryption key: {}. "
                            "Set encryption-key-file there to {}",
                            cause, key_file_)};
    }
    return {};
}

void FileEncryption::set_key_file_state(KeyFileState state) {
    if (state.warning == key_file_state_.warning) return;
    if (state.status == KeyFileStatus::ok)
        log_notice("A restart no longer lacks an encryption key");
    else
        log_warning("{}", state.warning);
    key_file_state_ = std::move(state);
}

// ---- INFO

// The current key comes first.
std::string FileEncryption::needed_key_ids() const {
    std::set<OptionalKey> keys = writer_keys_;
    for (const DataFile& file : files_) {
        keys.insert(file.key);
        if (file.error.empty()) continue;
        for (const encryption::KeyId id : encrypted_files().keys().ids()) keys.insert(id);  // it may use any of them
    }
    std::string text = current_key_ ? key_id_text(*current_key_) : "";
    for (const OptionalKey& key : keys) {
        if (key && key != current_key_) text += (text.empty() ? "" : ",") + key_id_text(*key);
    }
    return text;
}

FileEncryption::Report FileEncryption::report() const {
    if (!uses_keys() && !conversion_) return {.status = "off"};
    const std::int64_t scratch_files = current_key_ ? ScratchPolicy::plain_files() : 0;
    Report report{.status = "on", .key_file = key_file_state_.status, .needed_key_ids = needed_key_ids()};
    if (current_key_) report.key_id = key_id_text(*current_key_);
    report.stale_files = report.plain_files = scratch_files;
    for (const DataFile& file : files_) {
        if (!is_stale(file)) continue;
        ++report.stale_files;
        if (!file.key && file.error.empty()) ++report.plain_files;
    }
    if (report.stale_files > 0) report.status = "stale-files";
    if (conversion_ || scratch_files > 0) report.status = "converting";
    return report;
}

}  // namespace keel
