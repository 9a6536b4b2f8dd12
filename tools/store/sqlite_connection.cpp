// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_connection.h"

#include <sys/stat.h>

#include <map>
#include <mutex>
#include <thread>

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
    // Loads also need write access, to roll back the journal of a connector that was killed.
    const int access = description.is_writable ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY;
    sqlite3* db = nullptr;
    int code = sqlite3_open_v2(path_.c_str(), &db, access | SQLITE_OPEN_NOMUTEX, nullptr);
    db_.reset(db);
    if (code == SQLITE_OK) {
        sqlite3_busy_handler(db, wait_for_lock, this);
        const auto is_late = [](void* deadline) { return static_cast<Deadline*>(deadline)->has_passed() ? 1 : 0; };
        sqlite3_progress_handler(db, 10'000, is_late, &deadline_);
        code = sqlite3_exec(db, "PRAGMA schema_version", nullptr, nullptr, nullptr);
    }
    if (code == SQLITE_OK) return {};
    const int cause = code == SQLITE_CANTOPEN ? sqlite3_system_errno(db) : 0;
    return Error{fmt::format("cannot open {}: {}", path, cause != 0 ? std::strerror(cause) : sqlite3_errmsg(db))};
}

Status SqliteConnection::begin_job() {
    restart_timer();
    return file_identity(path_) == file_ ? Status{} : Error{"the database file was replaced or deleted"};
}

void SqliteConnection::end_job() {
    if (std::exchange(is_blocked_, false)) --*blocked_;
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
