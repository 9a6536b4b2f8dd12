// SPDX-License-Identifier: BSD-3-Clause
//
// What a BatchWriter needs from an SQL driver. The driver begins and ends the transaction.
//
// An Error from a session is the reason to reject the batch, unless the driver has noted a failure of the database.
#pragma once

#include "tools/store/row.h"

namespace keel::connector {

// The value of a parameter.
struct Argument {
    enum class Role : std::uint8_t {
        key,      // a part of the key
        written,  // a field from the client
        kept,     // a field as it was just read
    };

    Role role = Role::key;
    std::size_t index = 0;            // of the part or field
    const Bytes* value = nullptr;     // null for NULL; followed by a NUL
    Storage present = Storage::none;  // of the field in the database, if the row was read
};

struct SqlResult {
    std::size_t count = 0;  // of the rows that were changed, or returned by a query
    Row row{};              // the first one of a query
};

class SqlSession {
  public:
    using Handle = std::size_t;

    virtual ~SqlSession() = default;

    // ---- Not between add() and flush().

    [[nodiscard]] virtual Result<Handle> prepare(const std::string& sql) = 0;
    // The query, changed to lock its row until the transaction ends. None if that is not possible.
    [[nodiscard]] virtual std::optional<Handle> prepare_locking(const std::string& query) = 0;
    // As SaveForm::ColumnsOf.
    [[nodiscard]] virtual std::vector<std::string> inserted_columns(const std::string& table, std::size_t count) = 0;

    // Whether a written value depends on Argument::present.
    [[nodiscard]] virtual bool needs_present_value(std::size_t field) const = 0;
    // Runs the statement now or later, in order.
    [[nodiscard]] virtual Status add(Handle statement, std::span<const Argument> arguments, bool is_query) = 0;
    // The results of the statements since the last call.
    [[nodiscard]] virtual Result<std::vector<SqlResult>> flush() = 0;
};

}  // namespace keel::connector
