// SPDX-License-Identifier: BSD-3-Clause
//
// The baseline of tools/bench store: writes rows with the bare SQLite or PostgreSQL driver, and prints the seconds.
//
//     store_driver URL STATEMENT ROWS BATCH
//
// The statement is prepared. $1 is the row's number in 12 digits, and $2 is a value of 100 bytes. Each batch is one
// durable transaction, and with PostgreSQL one round trip. No code is shared with keel-store.
#include <libpq-fe.h>
#include <sqlite3.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

namespace {

constexpr int kKeyBytes = 12;
constexpr int kValueBytes = 100;

[[noreturn]] void fail(const char* message) {
    std::fprintf(stderr, "store_driver: %s\n", message);
    std::_Exit(1);
}

class Sqlite {
  public:
    Sqlite(const char* path, const char* sql) {
        check(sqlite3_open_v2(path, &db_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, nullptr));
        execute("PRAGMA synchronous = EXTRA");
        check(sqlite3_prepare_v2(db_, sql, -1, &save_, nullptr));
    }

    void begin() { execute("BEGIN IMMEDIATE"); }

    void save(const char* key, const char* value) {
        check(sqlite3_bind_text(save_, 1, key, kKeyBytes, SQLITE_STATIC));
        check(sqlite3_bind_blob(save_, 2, value, kValueBytes, SQLITE_STATIC));
        check(sqlite3_step(save_));
        check(sqlite3_reset(save_));
    }

    void commit() { execute("COMMIT"); }

  private:
    void execute(const char* sql) { check(sqlite3_exec(db_, sql, nullptr, nullptr, nullptr)); }

    void check(int code) {
        if (code != SQLITE_OK && code != SQLITE_DONE) fail(sqlite3_errmsg(db_));
    }

    sqlite3* db_ = nullptr;
    sqlite3_stmt* save_ = nullptr;
};

class Postgres {
  public:
    Postgres(const char* url, const char* sql) : db_(PQconnectdb(url)) {
        check(PQenterPipelineMode(db_));
        check(PQsendPrepare(db_, "save", sql, 0, nullptr));
        commit();
    }

    void begin() {}  // a pipeline is a transaction up to its synchronization point

    void save(const char* key, const char* value) {
        const char* const values[] = {key, value};
        const int sizes[] = {kKeyBytes, kValueBytes};
        const int formats[] = {0, 1};
        check(PQsendQueryPrepared(db_, "save", 2, values, sizes, formats, 0));
    }

    void commit() {
        check(PQpipelineSync(db_));
        while (true) {
            PGresult* const result = PQgetResult(db_);
            const ExecStatusType status = PQresultStatus(result);
            PQclear(result);
            if (status == PGRES_PIPELINE_SYNC) return;
            if (status != PGRES_COMMAND_OK || PQgetResult(db_) != nullptr) fail(PQerrorMessage(db_));
        }
    }

  private:
    void check(int code) {
        if (code != 1) fail(PQerrorMessage(db_));
    }

    PGconn* db_;
};

void measure(auto database, long rows, long batch) {
    const std::string value(kValueBytes, 'x');
    const auto start = std::chrono::steady_clock::now();
    for (long first = 0; first < rows; first += batch) {
        database.begin();
        for (long row = first; row < std::min(rows, first + batch); ++row) {
            char key[24];
            std::snprintf(key, sizeof key, "%0*ld", kKeyBytes, row);
            database.save(key, value.c_str());
        }
        database.commit();
    }
    std::printf("%f\n", std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count());
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 5) fail("expected URL STATEMENT ROWS BATCH");
    const long rows = std::strtol(argv[3], nullptr, 10);
    const long batch = std::strtol(argv[4], nullptr, 10);
    if (rows < 1 || batch < 1) fail("ROWS and BATCH must be positive");
    constexpr std::string_view kSqlite = "sqlite:";
    if (std::string_view{argv[1]}.starts_with(kSqlite)) {
        measure(Sqlite{argv[1] + kSqlite.size(), argv[2]}, rows, batch);
    } else {
        measure(Postgres{argv[1], argv[2]}, rows, batch);
    }
}
