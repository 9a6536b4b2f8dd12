// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/postgres_layout.h"

#include <algorithm>

#include "protocol/base/number.h"
#include "tools/store/clauses.h"

namespace keel::connector {

namespace {

// $1 is the name as it is written, and $2 in lower case. ON CONFLICT accepts neither a deferrable key nor rules,
// and does not see the rows of child tables.
constexpr char kPostgresColumnsSql[] = R"(SELECT format('%I.%I', nspname, relname), relkind IN ('v', 'm'),
    indimmediate AND NOT relhasrules AND (relkind = 'p' OR NOT relhassubclass),
    attname, format_type(atttypid, atttypmod),
    array_position((indkey::int2[])[0:indnkeyatts - 1], attnum), attgenerated <> '' OR attidentity = 'a',
    attnotnull OR (SELECT typnotnull FROM pg_type WHERE oid = atttypid), atthasdef OR attidentity <> '',
    has_column_privilege(c.oid, attnum, 'SELECT'), is_writable AND has_column_privilege(c.oid, attnum, 'INSERT'),
    is_writable AND has_column_privilege(c.oid, attnum, 'UPDATE')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
LEFT JOIN pg_index ON indrelid = c.oid AND indisprimary,
LATERAL (SELECT CASE WHEN relkind IN ('r', 'p') THEN true ELSE pg_column_is_updatable(c.oid, attnum, true) END)
    AS w (is_writable)
WHERE c.oid = coalesce(to_regclass($1), to_regclass($2)) AND relkind IN ('r', 'p', 'v', 'm', 'f') ORDER BY attnum)";

void read_catalog_rows(const PGresult* rows, Table& table) {
    for (int row = 0; row < PQntuples(rows); ++row) {
        int column = 0;
        const auto text = [&] { return std::string{PQgetvalue(rows, row, column++)}; };
        const auto flag = [&] { return text() == "t"; };
        table.name = text();
        table.is_view = flag();
        table.allows_upsert = flag();
        table.columns.push_back({.name = text(),
                                 .type = text(),
                                 .key_position = parse_unsigned(text()).value_or(0),
                                 .is_generated = flag(),
                                 .is_nullable = !flag(),
                                 .default_sql = flag() ? "DEFAULT" : "",
                                 .may_select = flag(),
                                 .may_insert = flag(),
                                 .may_update = flag()});
    }
}

Result<RowLayout::Id> postgres_id_of(Oid type, PostgresConnection& db, PostgresPipeline& pipeline) {
    RowLayout::Id id{.type = id_type_of(type)};
    if (id.type != IdType::text) return id;
    id.is_exact = type == kText || type == kVarchar;
    if (!id.is_exact || PQserverVersion(db.get()) < 120000) return id;
    pipeline.add_sql("SELECT 1 FROM pg_collation WHERE NOT collisdeterministic LIMIT 1");
    KEEL_TRY(const auto row, pipeline.fetch());
    id.is_exact = row.empty();
    return id;
}

Result<PostgresLoad> prepare_table_load(PostgresConnection& db, PostgresPipeline& pipeline, const char* name,
                                        const TableLine& line, bool is_hash) {
    KEEL_TRY(Table table, read_postgres_table(db, pipeline, line, is_hash));
    std::vector<RowLayout::Id> ids(table.key.size());
    KEEL_TRY(const StatementShape plain, pipeline.prepare("", RowLayout::of_table(table, ids, Driver::postgres).sql));
    for (std::size_t i = 0; i < ids.size(); ++i) {
        KEEL_TRY(ids[i], postgres_id_of(plain.parameters[i], db, pipeline));
        if (plain.parameters[i] == kNumeric) ids[i] = {.type = IdType::text, .is_exact = false};  // it may have a scale
    }
    PostgresLoad load{RowLayout::of_table(std::move(table), ids, Driver::postgres), {}};
    KEEL_TRY(load.shape, pipeline.prepare(name, load.layout.sql));
    return load;
}

Result<PostgresLoad> prepare_statement_load(PostgresConnection& db, PostgresPipeline& pipeline, const char* name,
                                            const std::string& sql, bool is_hash) {
    KEEL_TRY(StatementShape plain, pipeline.prepare_load(name, sql, is_hash));
    const Oid type = plain.parameters[0];
    KEEL_TRY(const RowLayout::Id id, postgres_id_of(type, db, pipeline));
    const LoadForm form{sql};
    RowLayout layout = RowLayout::of_statement(form, plain.columns, id, Driver::postgres, is_hash);
    for (const auto& column : db.statements()[name].columns) layout.signature += fmt::format(" {}", column.second);
    // The cast of these types to text differs from their usual spelling.
    if (!layout.spellings.empty() && type != kInet && type != kBool) {
        auto extended = pipeline.prepare(name, layout.sql);
        if (extended && extended->parameters == plain.parameters)
            return PostgresLoad{std::move(layout), std::move(*extended)};
        if (PQtransactionStatus(db.get()) != PQTRANS_IDLE) return db.last_error();
        KEEL_TRY(pipeline.prepare(name, sql));
    }
    layout.drop_spellings(form);
    return PostgresLoad{std::move(layout), std::move(plain)};
}

Result<std::string> decode_bytea(const char* text) {
    std::size_t size = 0;
    const std::unique_ptr<void, void (*)(void*)> bytes{
        PQunescapeBytea(reinterpret_cast<const unsigned char*>(text), &size), PQfreemem};
    if (!bytes) return Error{"out of memory"};
    return std::string{static_cast<const char*>(bytes.get()), size};
}

}  // namespace

Result<PostgresLoad> prepare_postgres_load(PostgresConnection& db, PostgresPipeline& pipeline, const char* name,
                                           const StoreConfig& store, bool is_hash) {
    return store.load.place.locate(store.has_table()
                                       ? prepare_table_load(db, pipeline, name, store.table, is_hash)
                                       : prepare_statement_load(db, pipeline, name, store.load.sql, is_hash));
}

Result<Table> read_postgres_table(PostgresConnection& db, PostgresPipeline& pipeline, const TableLine& line,
                                  bool is_hash) {
    std::string name;
    for (const std::string& part : line.name) name.append(name.empty() ? "" : ".").append(quote_name(part));
    pipeline.add_sql(kPostgresColumnsSql, {name, lower(name)});
    Table table;
    const auto read = [&table](std::size_t, const PGresult* rows) { read_catalog_rows(rows, table); };
    KEEL_TRY(const auto failure, pipeline.finish(read));
    if (failure) return db.error_of(failure->result.get());
    if (table.columns.empty()) return Error{fmt::format("the database has no table or view {}", name)};
    KEEL_TRY(table.choose_columns(line, is_hash));
    return table;
}

Result<Table> inspect_postgres_table(const StoreConfig& store, const StoreDescription& description) {
    KEEL_TRY(auto db, store.place.locate(PostgresConnection::open(store, description, PostgresConnection::Use::read)));
    PostgresPipeline pipeline{db};
    return store.load.place.locate(read_postgres_table(db, pipeline, store.table, description.is_hash));
}

Result<Row> first_row(const PGresult* result) {
    Row row;
    for (int i = 0; i < PQnfields(result); ++i) {
        Column& column = row.emplace_back(Column{PQfname(result, i), std::nullopt});
        if (PQgetisnull(result, 0, i) == 1) continue;
        const char* const text = PQgetvalue(result, 0, i);
        KEEL_TRY(column.value, PQftype(result, i) == kBytea ? decode_bytea(text) : std::string{text});
    }
    return row;
}

}  // namespace keel::connector
