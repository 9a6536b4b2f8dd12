// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/trigger.h"

#include "tools/store/statement.h"

namespace keel::connector {

namespace {

constexpr Bytes kTriggerSql =
    R"(-- Invalidates the keys of backing store '{0}'. The payload is an id, or empty for all keys.
CREATE OR REPLACE FUNCTION "keel_notify_{0}"() RETURNS trigger LANGUAGE plpgsql AS $keel$
BEGIN
    IF TG_OP = 'TRUNCATE' THEN
        PERFORM pg_notify('{1}', '');
    ELSE
        -- A payload of 8000 bytes would fail the transaction.
        PERFORM pg_notify('{1}', CASE WHEN octet_length(id) < 8000 THEN id ELSE '' END)
        FROM (VALUES (OLD.{3}::text), (NEW.{3}::text)) AS changed (id) WHERE id IS NOT NULL;
    END IF;
    RETURN NULL;
END
$keel$;
-- keel has the rows that it saves, but not those that other triggers or foreign keys change as a result.
CREATE OR REPLACE TRIGGER "keel_rows_{0}" AFTER INSERT OR UPDATE OR DELETE ON {2}
    FOR EACH ROW WHEN (current_setting('keel.writer', true) IS DISTINCT FROM '{4}' OR pg_trigger_depth() > 0)
    EXECUTE FUNCTION "keel_notify_{0}"();
CREATE OR REPLACE TRIGGER "keel_truncate_{0}" AFTER TRUNCATE ON {2}
    FOR EACH STATEMENT EXECUTE FUNCTION "keel_notify_{0}"();
)";

// PL/pgSQL resolves columns only when it runs, so a trigger with a wrong one would fail the application's writes.
constexpr Bytes kColumnCheckSql = "DO $keel$ BEGIN PERFORM t.{} FROM {} t LIMIT 0; END $keel$;\n";

}  // namespace

Result<std::string> trigger_sql(const StoreConfig& store) {
    const Statement statement{store.load.sql};
    const std::string table = statement.table();
    const Bytes column = statement.key_column();
    if (table.empty() || column.empty())
        return store.load.place.error(
            "--print-sql needs the form SELECT ... FROM table WHERE column = $key; "
            "otherwise write triggers that call pg_notify(channel, id)");
    return "BEGIN;\n" + fmt::format(kColumnCheckSql, column, table) +
           fmt::format(kTriggerSql, store.name, store.channel, table, column, writer_tag(store)) + "COMMIT;\n";
}

}  // namespace keel::connector
