// SPDX-License-Identifier: BSD-3-Clause
//
// A connection that runs a store's fence and save jobs (docs/reference/connector-protocol.md).
//
// Invariants:
//   1. After an Error, the transaction may have committed, or may still commit. The writer must be discarded.
//   2. A batch commits as a whole, together with its fence row. SAVED means that the commit is durable.
//   3. FENCED and REJECTED mean that nothing was written. Only the data of a row causes a rejection.
#pragma once

#include <variant>

#include "tools/store/backend.h"

namespace keel::connector {

struct FenceJob {
    std::string shard;
    std::string expected;
    std::string token;

    [[nodiscard]] bool only_reads() const { return expected == token; }
};

// Views of the server's reply. Each text is followed by a NUL.
struct Change {
    enum class Kind : std::uint8_t {
        replace,  // the whole row, or a delete
        update,   // the changed fields of a row that was loaded
        create,   // likewise, but the server knew of no row
    };

    Bytes key{};                      // without its prefix
    std::span<const Bytes> values{};  // a string, or fields and values
    Kind kind = Kind::replace;
    std::span<const Bytes> changed{};  // names of fields. Those that `values` lacks were deleted

    [[nodiscard]] bool is_delete() const { return kind == Kind::replace && values.empty(); }
};

struct SaveJob {
    std::string shard;
    std::string token;
    std::string batch;  // in decimal
    std::string state;
    std::vector<Change> changes;
};

using WriteJob = std::variant<FenceJob, SaveJob>;

class Writer {
  public:
    enum class Purpose : std::uint8_t { work, check };

    virtual ~Writer() = default;
    [[nodiscard]] virtual Result<Outcome> run(const FenceJob& job) = 0;
    [[nodiscard]] virtual Result<Outcome> run(const SaveJob& job) = 0;
    // As in Backend.
    [[nodiscard]] virtual Bytes server_identity() const { return {}; }
};

using WriterPtr = std::unique_ptr<Writer>;

// These connect, prepare the statements, and create the fence table. An error names the responsible line of the
// configuration. For a check, they also test permissions and change nothing; that writer must not run jobs.
[[nodiscard]] Result<WriterPtr> open_sqlite_writer(const StoreConfig&, const StoreDescription&, Writer::Purpose);
[[nodiscard]] Result<WriterPtr> open_postgres_writer(const StoreConfig&, const StoreDescription&, Writer::Purpose);
[[nodiscard]] Result<WriterPtr> open_redis_writer(const StoreConfig&, const StoreDescription&, Writer::Purpose);

[[nodiscard]] inline Result<WriterPtr> open_writer(const StoreConfig& store, const StoreDescription& description,
                                                   Writer::Purpose purpose) {
    KEEL_TRY(store.check_mode(description.is_writable));
    if (store.driver == Driver::sqlite) return open_sqlite_writer(store, description, purpose);
    if (store.driver == Driver::postgres) return open_postgres_writer(store, description, purpose);
    return open_redis_writer(store, description, purpose);
}

}  // namespace keel::connector
