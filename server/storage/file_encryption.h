// SPDX-License-Identifier: BSD-3-Clause
//
// encryption-key-file: gives data_files() its keys, and converts stale files: those that do not use the current key,
// or are encrypted although encryption is off.
//
//     startup, CONFIG SET ─> scan ─> stale AOF: rewrite ─> scan ─> stale snapshot: save ─> scan ─> done
//
// The file headers are the only persistent state, so a restart resumes a conversion. While any key is in use, a thread
// repeats the scan for INFO, and checks that the key file still has the keys that a restart needs.
//
// Invariants:
//   1. A key file is accepted only if it opens every file that startup reads, and those that are being written.
//   2. Disabling encryption keeps the keys in memory, for reading.
//   3. Only startup and CONFIG SET begin a conversion. It leaves a snapshot that was copied in since startup.
//   4. A conversion replaces only files that the server replaces anyway: an open AOF, and a snapshot with save points.
//
// Not here: the format (persistence/encryption), and scratch files (persistence/scratch_policy.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/base/background.h"
#include "server/storage/key_file_check.h"
#include "server/storage/key_usage.h"

namespace keel {

struct StorageDependencies;

// Records the snapshot that this process has just loaded or saved (invariant 3). Like the keys, it is process-wide.
void note_own_snapshot(const std::string& path);
// At startup: whether appends to this file would not be encrypted with the configured key.
[[nodiscard]] bool is_stale_at_startup(const std::string& path);

class FileEncryption {
  public:
    // `is_receiving`: whether this replica is storing or loading a primary's snapshot.
    FileEncryption(const StorageDependencies& deps, std::function<bool()> is_receiving, StartCommand command);

    // At startup, before any data file is opened.
    [[nodiscard]] Status start();
    // Reads the key file, and checks invariant 1. It has no effect until apply_keys(), which cannot be undone and so
    // follows a CONFIG SET that has succeeded as a whole.
    [[nodiscard]] Status prepare_keys();
    void apply_keys();
    // For CONFIG REWRITE: fails while encryption is off, but a restart would still need a key.
    [[nodiscard]] Status check_restart() const;
    // Several times a second, except during loading.
    void cron();

    // Why a restart would lack a key.
    enum class KeyFileStatus : std::uint8_t {
        ok,
        unreadable,
        key_missing,
        not_configured,  // the key file is fine, but the configuration does not name it
    };
    struct Report {
        Bytes status;
        KeyFileStatus key_file = KeyFileStatus::ok;
        std::string key_id{};          // empty if encryption is off
        std::string needed_key_ids{};  // separated by commas
        std::int64_t stale_files = 0;
        std::int64_t plain_files = 0;  // those of stale_files that are not encrypted
    };
    [[nodiscard]] Report report() const;

  private:
    using OptionalKey = std::optional<encryption::KeyId>;  // none: plain

    struct Prepared {
        encryption::KeyRing ring;
        std::vector<DataFile> files;
    };
    struct KeyFile {
        std::string path;  // empty: none is set
        Result<encryption::KeyRing> ring;
    };
    struct Scan {
        std::optional<KeyFile> in_use;
        std::optional<KeyFile> configured;
        std::vector<DataFile> files;
    };
    struct KeyFileState {
        KeyFileStatus status = KeyFileStatus::ok;
        std::string warning{};
    };
    struct Conversion {
        bool is_from_startup = false;
        std::optional<DataFile::Use> step{};
        std::int64_t retry_delay_us = 0;
        std::int64_t retry_at_us = 0;
    };

    [[nodiscard]] DataPaths paths() const;
    [[nodiscard]] bool has_writer() const;
    [[nodiscard]] bool is_stale(const DataFile& file) const { return !file.error.empty() || file.key != current_key_; }
    [[nodiscard]] bool is_convertible(const DataFile& file) const;
    [[nodiscard]] bool uses_keys() const;
    [[nodiscard]] std::string needed_key_ids() const;
    [[nodiscard]] Status check_files(const Prepared& next) const;
    [[nodiscard]] Status check_removed_keys(const Prepared& next) const;
    [[nodiscard]] Status start_scanner();
    void install_keys();
    void begin_scan();
    void end_scan(Scan scan, bool had_writer);
    [[nodiscard]] std::string why_restart_fails(const KeyFile& key_file) const;
    [[nodiscard]] KeyFileState key_file_state_of(const Scan& scan) const;
    void set_key_file_state(KeyFileState state);
    void continue_conversion();
    void end_conversion();
    void log_new_stale_files();

    const StorageDependencies& deps_;
    std::function<bool()> is_receiving_;
    const StartCommand command_;
    std::string key_file_;  // the last one that was set: a restart needs it until disabling has finished
    KeyFileState key_file_state_;
    std::optional<Prepared> prepared_;
    OptionalKey current_key_;
    std::set<OptionalKey> writer_keys_;  // earlier keys, which a running save, rewrite or full sync may be using
    std::vector<DataFile> files_;        // from the last scan
    std::vector<DataFile> logged_;       // files_ at the last log_new_stale_files()
    std::optional<Conversion> conversion_;
    std::uint64_t generation_ = 0;  // counts changes of the keys, which invalidate a running scan
    std::int64_t next_scan_us_ = 0;
    bool started_with_empty_base_ = false;
    bool started_with_empty_file_ = false;  // of the AOF, which may have had the data of the snapshot
    std::unique_ptr<Background> scanner_;   // null until a key is used
};

}  // namespace keel
