// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/sqlite_values.h"

#include <algorithm>
#include <cstdlib>

#include "protocol/base/number.h"
#include "protocol/base/utf8.h"
#include "tools/store/sqlite_connection.h"

namespace keel::connector {

namespace {

// Other bytes are bound as a BLOB: SQL functions stop at a NUL, and drivers fail to decode invalid UTF-8.
bool is_sqlite_text(Bytes bytes) {
    constexpr std::uint64_t kOnes = 0x0101010101010101;
    for (std::uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
        std::memcpy(&word, bytes.data(), sizeof word);
        if (((word | (word - kOnes)) & kOnes * 0x80) != 0) break;  // a byte is 0, or not ASCII
    }
    while (!bytes.empty()) {
        const auto first = static_cast<unsigned char>(bytes.front());
        const std::size_t size = first < 0x80 ? 1 : utf8_character_size(bytes);
        if (first == 0 || size == 0) return false;
        bytes.remove_prefix(size);
    }
    return true;
}

// The number that SQLite would read from this text, or infinity as a load spells it.
std::optional<double> number_in(Bytes text) {
    if (text != "inf" && text != "-inf" && text.find_first_not_of("0123456789+-.eE \t\n\v\f\r") != Bytes::npos)
        return std::nullopt;
    const std::string trimmed{text.substr(0, text.find_last_not_of(" \t\n\v\f\r") + 1)};
    char* end = nullptr;
    const double number = std::strtod(trimmed.c_str(), &end);
    return !trimmed.empty() && *end == '\0' ? std::optional{number} : std::nullopt;
}

// The class in which a load would return the same bytes.
std::optional<Storage> exact_number_storage(Bytes text, Storage present) {
    const bool is_integer = parse_integer(text).has_value();
    if (is_integer && present != Storage::real) return Storage::integer;
    if (const auto number = number_in(text); number && fmt::format("{}", *number) == text) return Storage::real;
    return is_integer ? std::optional{Storage::integer} : std::nullopt;
}

}  // namespace

DeclaredType classify_declared_type(Bytes declared) {
    const std::string name = upper(declared);
    const auto has = [&name](std::initializer_list<Bytes> parts) {
        return std::ranges::any_of(parts, [&name](Bytes part) { return name.find(part) != std::string::npos; });
    };
    if (name.empty() || name == "ANY") return DeclaredType::none;
    if (has({"INT"})) return DeclaredType::number;
    if (has({"CHAR", "CLOB", "TEXT"})) return DeclaredType::text;
    if (has({"BLOB"})) return DeclaredType::blob;
    if (has({"REAL", "FLOA", "DOUB", "NUMERIC", "NUMBER", "DEC", "MONEY", "BOOL", "DATE", "TIME"}))
        return DeclaredType::number;
    return has({"BINARY", "BYTEA"}) ? DeclaredType::binary : DeclaredType::other;
}

Result<Storage> choose_storage(DeclaredType type, Storage present, Bytes value) {
    const bool holds_bytes = type == DeclaredType::blob || type == DeclaredType::binary;
    if (present == Storage::none && holds_bytes) return Storage::blob;
    if (!is_sqlite_text(value)) return Storage::blob;
    if (type == DeclaredType::text) return Storage::text;
    if (type == DeclaredType::number) return exact_number_storage(value, Storage::none).value_or(Storage::text);
    if (present == Storage::blob) return Storage::blob;

    const bool was_number = present == Storage::integer || present == Storage::real;
    if (const auto number = exact_number_storage(value, present); number && was_number) return *number;
    if (type == DeclaredType::none || type == DeclaredType::blob || !number_in(value)) return Storage::text;
    if (type == DeclaredType::binary) return Storage::blob;
    if (exact_number_storage(value, present)) return Storage::text;
    return Error{fmt::format("SQLite would store '{}' as a number; declare its column as TEXT", value.substr(0, 100))};
}

int bind_value(sqlite3_stmt* statement, int number, Storage storage, Bytes value) {
    if (storage == Storage::integer) return sqlite3_bind_int64(statement, number, parse_integer(value).value_or(0));
    if (storage == Storage::real) return sqlite3_bind_double(statement, number, number_in(value).value_or(0));
    return bind_bytes(statement, number, value, storage == Storage::blob);
}

Result<Row> read_sqlite_row(sqlite3_stmt* query) {
    Row row;
    for (int i = 0; i < sqlite3_column_count(query); ++i) {
        Column& column = row.emplace_back(Column{sqlite3_column_name(query, i), std::nullopt});
        const int type = sqlite3_column_type(query, i);
        if (type == SQLITE_FLOAT) {
            column.value = fmt::format("{}", sqlite3_column_double(query, i));  // SQLite would round to 15 digits
            column.storage = Storage::real;
        } else if (type != SQLITE_NULL) {
            const void* const data =
                type == SQLITE_BLOB ? sqlite3_column_blob(query, i) : sqlite3_column_text(query, i);
            if (sqlite3_errcode(sqlite3_db_handle(query)) == SQLITE_NOMEM) return Error{"out of memory"};
            const auto size = static_cast<std::size_t>(sqlite3_column_bytes(query, i));
            column.value = size == 0 ? "" : std::string{static_cast<const char*>(data), size};
            column.storage = type == SQLITE_BLOB ? Storage::blob : Storage::text;
            if (type == SQLITE_INTEGER) column.storage = Storage::integer;
        }
    }
    return row;
}

}  // namespace keel::connector
