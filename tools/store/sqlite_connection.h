// SPDX-License-Identifier: BSD-3-Clause
//
// An open SQLite file, with time limits and fair locking.
//
// SQLite has no queue for its locks: a blocked connection polls, and would rarely hit the gap between two batches. So
// the process counts the blocked connections of each file, and a writer lets them finish before its next transaction.
#pragma once

#define SQLITE_ENABLE_PREUPDATE_HOOK  // otherwise sqlite3.h does not declare it
#include <sqlite3.h>
#include <sys/types.h>

#include <atomic>

#include "tools/store/backend.h"
#include "tools/store/deadline.h"

namespace keel::connector {

struct SqliteFinalizer {
    void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};
using SqliteStatement = std::unique_ptr<sqlite3_stmt, SqliteFinalizer>;

// `bytes` must stay valid while the statement runs. Returns SQLite's result code.
int bind_bytes(sqlite3_stmt* statement, int number, Bytes bytes, bool as_blob);

class SqliteConnection {
  public:
    using FileId = std::pair<dev_t, ino_t>;

    SqliteConnection() = default;
    SqliteConnection(const SqliteConnection&) = delete;
    SqliteConnection& operator=(const SqliteConnection&) = delete;
    ~SqliteConnection() { end_job(); }

    // Never creates the file. Opening counts as the beginning of a job.
    [[nodiscard]] Status open(const std::string& path, const StoreDescription& description);

    [[nodiscard]] Status begin_job();
    void end_job();
    void restart_timer() { deadline_ = Deadline{timeout_ms_}; }
    void yield_to_blocked() const;

    [[nodiscard]] sqlite3* get() const { return db_.get(); }
    [[nodiscard]] Error last_error() const;
    // `sql` must be exactly one statement.
    [[nodiscard]] Result<SqliteStatement> compile(const char* sql) const;
    [[nodiscard]] Status execute(const char* sql) const;

  private:
    [[nodiscard]] Status open_file(bool is_writable);
    static int wait_for_lock(void* context, int attempts);

    std::string path_;
    FileId file_;
    std::int64_t timeout_ms_ = 0;
    Deadline deadline_{0};
    std::shared_ptr<std::atomic<int>> blocked_;  // connections whose current job has had to wait for a lock
    bool is_blocked_ = false;
    std::unique_ptr<sqlite3, int (*)(sqlite3*)> db_{nullptr, sqlite3_close};
};

}  // namespace keel::connector
