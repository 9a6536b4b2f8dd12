// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_connection.h"

#include <sys/stat.h>

#include <map>
#include <mutex>
#include <thread>

#include "protocol/base/check.h"
#include "tools/store/sqlite_permissions.h"

namespace keel::connector {

namespace {

constexpr std::chrono::microseconds kLockPollInterval{200};

SqliteConnection::FileId file_identity(const std::string& path) {
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0) return {};
    return {status.st_dev, status.st_ino};
}

std::shared_ptr<std::atomic<int>> blocked_counter_of(SqliteConnection::FileId file) {
    static std::mutex mutex;
    static std::map<SqliteConnection::FileId, std::shared_ptr<std::atomic<int>>> counters;
    const std::lock_guard lock{mutex};
    std::erase_if(counters, [](const auto& entry) { return entry.second.use_count() == 1; });
    return counters.try_emplace(file, std::make_shared<std::atomic<int>>(0)).first->second;
}

// A query would create the -wal file, and closing a second descriptor would release all locks of this process.
bool is_in_wal_mode(sqlite3* db) {
    constexpr int kReadVersionOffset = 19;
    sqlite3_file* file = nullptr;
    sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    unsigned char version = 0;
    if (file != nullptr && file->pMethods != nullptr) file->pMethods->xRead(file, &version, 1, kReadVersionOffset);
    return version == 2;
}

Error open_error(sqlite3* db) {
    const int cause = sqlite3_errcode(db) == SQLITE_CANTOPEN ? sqlite3_system_errno(db) : 0;
    return Error{cause != 0 ? std::strerror(cause) : sqlite3_errmsg(db)};
}

}  // namespace

int bind_bytes(sqlite3_stmt* statement, int number, Bytes bytes, bool as_blob) {
    return as_blob ? sqlite3_bind_blob64(statement, number, bytes.data(), bytes.size(), SQLITE_STATIC)
                   : sqlite3_bind_text64(statement, number, bytes.data(), bytes.size(), SQLITE_STATIC, SQLITE_UTF8);
}

Status SqliteConnection::open(const std::string& path, const StoreDescription& description) {
    // The statistics take a global mutex for each allocation.
    [[maybe_unused]] static const int configured = sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    path_ = path.starts_with('/') ? path : "./" + path;  // never a URI or ":memory:"
    file_ = file_identity(path_);
    blocked_ = blocked_counter_of(file_);
    timeout_ms_ = description.timeout_ms;
    restart_timer();
    const Status opened = open_file(description.is_writable);
    return opened ? opened : Error{fmt::format("cannot open {}: {}", path, opened.error().text())};
}

Status SqliteConnection::open_file(bool is_writable) {
    // Loads also need write access, to roll back the journal of a connector that was killed.
    const int access = is_writable ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY;
    sqlite3* db = nullptr;
    const int code = sqlite3_open_v2(path_.c_str(), &db, access | SQLITE_OPEN_NOMUTEX, nullptr);
    db_.reset(db);
    if (code != SQLITE_OK) return open_error(db);
    sqlite3_busy_handler(db, wait_for_lock, this);
    const auto is_late = [](void* deadline) { return static_cast<Deadline*>(deadline)->has_passed() ? 1 : 0; };
    sqlite3_progress_handler(db, 10'000, is_late, &deadline_);

    Status directory;
    if (is_writable || is_in_wal_mode(db)) {
        const char* const real_path = sqlite3_db_filename(db, "main");
        KEEL_TRY(check_journal_sharing(real_path));
        directory = check_journal_directory(real_path);
    }
    // A reader can do without the directory while another process has the WAL open.
    if (execute("PRAGMA schema_version")) return is_writable ? directory : Status{};
    return directory ? open_error(db) : directory;
}

Status SqliteConnection::begin_job() {
    restart_timer();
    return file_identity(path_) == file_ ? Status{} : Error{"the database file was replaced or deleted"};
}

void SqliteConnection::end_job() {
    if (!std::exchange(is_blocked_, false)) return;
    const int others = --*blocked_;
    KEEL_CHECK(others >= 0);
}

void SqliteConnection::yield_to_blocked() const {
    for (const Deadline limit{timeout_ms_ / 4}; *blocked_ > 0 && !limit.has_passed();)
        std::this_thread::sleep_for(kLockPollInterval);
}

int SqliteConnection::wait_for_lock(void* context, int attempts) {
    auto& self = *static_cast<SqliteConnection*>(context);
    if (self.deadline_.has_passed()) return 0;
    if (!std::exchange(self.is_blocked_, true)) ++*self.blocked_;
    std::this_thread::sleep_for(kLockPollInterval * (attempts < 50 ? 1 : 5));
    return 1;
}

Error SqliteConnection::last_error() const {
    return Error{sqlite3_errcode(get()) == SQLITE_INTERRUPT ? "the query timed out" : sqlite3_errmsg(get())};
}

Result<SqliteStatement> SqliteConnection::compile(const char* sql) const {
    SqliteStatement statements[2];
    for (SqliteStatement& statement : statements) {
        sqlite3_stmt* next = nullptr;
        if (sqlite3_prepare_v2(get(), sql, -1, &next, &sql) != SQLITE_OK) return last_error();
        statement.reset(next);
    }
    if (!statements[0] || statements[1]) return Error{"expected exactly one statement"};
    return std::move(statements[0]);
}

Status SqliteConnection::execute(const char* sql) const {
    return sqlite3_exec(get(), sql, nullptr, nullptr, nullptr) == SQLITE_OK ? Status{} : last_error();
}

}  // namespace keel::connector
