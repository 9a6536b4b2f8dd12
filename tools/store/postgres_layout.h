// SPDX-License-Identifier: BSD-3-Clause
//
// The RowLayout of a PostgreSQL store, from its load statement or from the catalog, and reading a row.
#pragma once

#include "tools/store/postgres_pipeline.h"
#include "tools/store/row_layout.h"

namespace keel::connector {

struct PostgresLoad {
    RowLayout layout;
    StatementShape shape;  // of layout.sql
};

// Prepares the layout's query under this name. An error names the line of the configuration.
[[nodiscard]] Result<PostgresLoad> prepare_postgres_load(PostgresConnection& db, PostgresPipeline& pipeline,
                                                         const char* name, const StoreConfig& store, bool is_hash);
// Takes no lock on a table, so it does not wait for ALTER TABLE.
[[nodiscard]] Result<Table> read_postgres_table(PostgresConnection& db, PostgresPipeline& pipeline,
                                                const TableLine& line, bool is_hash);
[[nodiscard]] Result<Row> first_row(const PGresult* result);

}  // namespace keel::connector
